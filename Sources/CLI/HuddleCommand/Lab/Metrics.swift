import Huddle
import HuddleControl

/// A node's figures in the OpenMetrics text format, or in the older one of Prometheus.
struct Metrics {
    private typealias Sample = (labels: KeyValuePairs<String, String>, value: Double?)

    private(set) var text: String = ""
    private let isOpenMetrics: Bool

    init(_ snapshot: NodeSnapshot, isOpenMetrics: Bool) {
        self.isOpenMetrics = isOpenMetrics
        addRoom(snapshot.status)
        if let usage = snapshot.status.room?.usage { addUsage(usage) }
        addPeers(snapshot.peers)
        addMessages(snapshot.status.messages)
        addFaults(snapshot.status.faults?.active ?? [])
        text += "# EOF\n"
    }

    private mutating func addRoom(_ status: Status) {
        func gauge(_ name: String, _ help: String, _ value: Int) {
            add(name, help, [([:], Double(value))])
        }
        let members: [Status.Member] = status.room?.members ?? []
        gauge("uptime_seconds", "Time since the node started.", Int(status.node.uptime))
        gauge("members", "Members of the room, including absent ones.", members.count)
        gauge("members_present", "Members that are present.", members.count(where: \.isPresent))
        gauge("leader", "1 if this node leads.", members.count { $0.isLocal && $0.isLeader })
        gauge(
            "suspended",
            "1 if writes wait for the primary side.",
            status.room?.suspended == nil ? 0 : 1
        )
        gauge(
            "primary",
            "1 if this node is on the primary side.",
            status.room?.isPrimary == true ? 1 : 0
        )
        gauge(
            "catching_up",
            "1 while a large state is on its way to or from this node.",
            status.room?.transfer == nil ? 0 : 1
        )
        gauge(
            "store_failing",
            "1 if this node cannot store the room.",
            status.storeFailure == nil ? 0 : 1
        )
        gauge(
            "stale",
            "1 if this node's stored state may be outdated.",
            status.isStale == true ? 1 : 0
        )
        gauge("conflicts", "Conflicts that are not acknowledged.", status.room?.conflicts ?? 0)
        gauge("sessions", "Active sessions.", status.sessions.count)
    }

    private mutating func addUsage(_ usage: StateUsage) {
        let gauges: [(name: String, help: String, value: Double)] = [
            (
                "state_full_ratio", "Largest share of a limit of the state that is used.",
                usage.fullness
            ),
            ("state_bytes", "Size of the room's state.", Double(usage.bytes)),
            ("state_limit_bytes", "Limit of the room's state.", Double(usage.byteLimit)),
            ("values_limit_keys", "Limit of a session's keys.", Double(usage.sessionKeyLimit)),
            ("values_limit_bytes", "Limit of a session's values.", Double(usage.sessionByteLimit)),
        ]
        for gauge in gauges { add(gauge.name, gauge.help, [([:], gauge.value)]) }
        func each(_ name: String, _ help: String, _ value: KeyPath<StateUsage.Session, Int>) {
            add(
                name,
                help,
                usage.sessions.map {
                    (["session": $0.name, "id": $0.id], Double($0[keyPath: value]))
                }
            )
        }
        each("values_keys", "Keys of a session.", \.keys)
        each("values_bytes", "Size of a session's values.", \.bytes)
    }

    private mutating func addPeers(_ peers: [PeerInfo]) {
        func each(_ name: String, _ help: String, _ value: (PeerInfo) -> Double?) {
            add(
                name,
                help,
                peers.map { (["peer": $0.name, "fingerprint": $0.fingerprint], value($0)) }
            )
        }
        each("peer_connected", "1 if the peer answers directly.") {
            $0.state == "connected" ? 1 : 0
        }
        each("peer_rtt_seconds", "Recent mean round-trip time.") {
            $0.rttMilliseconds.map { $0 / 1000 }
        }
        each("peer_jitter_seconds", "Recent variation between round-trip times.") {
            $0.jitterMilliseconds.map { $0 / 1000 }
        }
        each("peer_loss_ratio", "Share of recent packets to the peer that were lost.") {
            $0.lossPercent.map { $0 / 100 }
        }
        let counters: [(String, String, KeyPath<PeerInfo, UInt64?>)] = [
            ("sent_packets", "Packets sent", \.datagramsSent),
            ("received_packets", "Packets received", \.datagramsReceived),
            ("lost_packets", "Packets declared lost", \.datagramsLost),
            ("sent_bytes", "Bytes sent", \.bytesSent),
            ("received_bytes", "Bytes received", \.bytesReceived),
            ("retransmitted_bytes", "Bytes sent again", \.retransmittedBytes),
        ]
        for (name, help, counter) in counters {
            each("peer_\(name)_total", "\(help) on the current connection.") {
                $0[keyPath: counter].map { Double($0) }
            }
        }
    }

    private mutating func addMessages(_ counts: MessageStatistics?) {
        guard let counts else { return }
        let outcomes: KeyValuePairs<String, UInt64> = [
            "admitted": counts.admitted, "refused": counts.refused,
            "undelivered": counts.undelivered, "malformed": counts.malformed,
            "unclaimed": counts.unclaimed, "undecodable": counts.undecodable,
            "overrun": counts.overrun,
        ]
        add(
            "messages_total",
            "Session messages by outcome.",
            outcomes.map { (["outcome": $0.key], Double($0.value)) }
        )
        add("inbox_bytes", "Size of the unread messages.", [([:], Double(counts.bufferedBytes))])
    }

    private mutating func addFaults(_ rules: [FaultList.Active]) {
        add("fault_rules", "Fault rules in force.", [([:], Double(rules.count))])
        add(
            "fault_packets_total",
            "Packets that a fault rule applied to.",
            rules.map {
                (
                    ["rule": "\($0.number)", "conditions": $0.conditions ?? "cut"],
                    Double($0.packets)
                )
            }
        )
    }

    /// Appends a metric, which is a counter if its name ends in `_total`.
    private mutating func add(_ name: String, _ help: String, _ samples: [Sample]) {
        let isCounter: Bool = name.hasSuffix("_total")
        let family: String = "huddle_" + name.dropLast(isCounter && isOpenMetrics ? 6 : 0)
        text += "# HELP \(family) \(help)\n# TYPE \(family) \(isCounter ? "counter" : "gauge")\n"
        for case (let labels, let value?) in samples {
            let pairs: String = labels.map { "\($0)=\"\(Self.escaped($1))\"" }.joined(
                separator: ","
            )
            text += "huddle_\(name)\(pairs.isEmpty ? "" : "{\(pairs)}") \(value)\n"
        }
    }

    private static func escaped(_ label: String) -> String {
        label.unicodeScalars.map { ["\\": #"\\"#, "\"": #"\""#, "\n": #"\n"#][$0] ?? String($0) }
            .joined()
    }
}
