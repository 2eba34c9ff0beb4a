import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// `huddle top`: the room, its links and the active faults, refreshed in place.
enum TopCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let count: Int = try invocation.number("--count", in: 1...Int.max) ?? .max
        let client: ControlClient = try invocation.connect()
        var previous: (peers: [PeerInfo], time: Instant) = ([], .zero)
        for frame in 0..<count {
            if frame > 0, let signal = Signals.take(within: .seconds(1)) {
                return Signals.exitCode(signal)
            }
            let snapshot: NodeSnapshot = try NodeSnapshot(client)
            let now: Instant = SystemClock.now()
            let seconds: Double = (now - previous.time).milliseconds / 1000
            let lines: [String] =
                [heading(snapshot.status), "", table(snapshot.peers, previous.peers, seconds)]
                + faults(snapshot.status)
            previous = (snapshot.peers, now)
            let clear: String = Terminal.isScreen ? "\u{1b}[H\u{1b}[J" : frame > 0 ? "\n" : ""
            Terminal.print(clear + lines.joined(separator: "\n"))
        }
        return ExitCode.success
    }

    private static func heading(_ status: Status) -> String {
        let name: String = Style.bold(status.node.name.printable)
        guard let room = status.room, let members = room.members else {
            return "\(name) is not in a room"
                + (status.room?.reason.map { ": \($0.printable)" } ?? "")
        }
        let leader: String = members.first(where: \.isLeader)?.name.printable ?? "none"
        return "\(name) in \(room.name.shown): \(members.count(where: \.isPresent)) of "
            + "\(members.count) members present, leader \(leader)"
            + (room.suspended == nil ? "" : ", \(Style.red("writes wait"))")
    }

    private static func table(_ peers: [PeerInfo], _ old: [PeerInfo], _ seconds: Double) -> String {
        var grid: Grid = Grid(["peer", "state", "rtt", "jitter", "loss", "sending", "receiving"])
        for peer in peers {
            func rate(_ counter: KeyPath<PeerInfo, UInt64?>) -> String {
                guard
                    let before = old.first(where: { $0.fingerprint == peer.fingerprint })?[
                        keyPath: counter
                    ],
                    let bytes = peer[keyPath: counter], bytes >= before
                else { return "-" }
                let kilobits: Double = Double(bytes - before) * 8 / 1000 / seconds
                return kilobits < 1000
                    ? "\(significant(kilobits)) kbit/s" : "\(significant(kilobits / 1000)) Mbit/s"
            }
            grid.add([
                peer.name.printable,
                peer.via.map { "via \($0.printable)" } ?? peer.state.printable,
                peer.rttMilliseconds.map { "\(decimals($0, 1)) ms" } ?? "-",
                peer.jitterMilliseconds.map { "\(decimals($0, 1)) ms" } ?? "-",
                peer.lossPercent.map { "\(decimals($0, 1)) %" } ?? "-",
                rate(\.bytesSent), rate(\.bytesReceived),
            ])
        }
        return peers.isEmpty ? "no peers" : grid.text
    }

    private static func faults(_ status: Status) -> [String] {
        (status.faults?.active ?? []).flatMap {
            [
                "\n\(Style.red("fault \($0.number)".padded(9))) \(FaultCommand.summary($0))",
                "".padded(10) + FaultCommand.realized($0),
            ]
        }
    }
}

/// A node's status, and its peers if it is in a room.
struct NodeSnapshot {
    let status: Status
    let peers: [PeerInfo]

    init(_ client: ControlClient) throws(Failure) {
        status = try client.ask(.status).decode()
        do {
            peers = try client.ask(.peers).decode(PeerList.self).peers
        } catch {
            // The node may have left its room between the two requests.
            guard error.code == "noRoom" else { throw error }
            peers = []
        }
    }
}
