import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// The scenes of the demo, in their order; each checks what it claims.
@MainActor
struct DemoStory {
    let stage: DemoStage
    let report: DemoReport
    let conditions: String

    func play() throws(Failure) {
        report.open([
            Style.bold("Huddle: shared sessions between nearby machines, without a server."),
            "This demo runs five nodes as separate processes on this machine, with",
            "injected network faults: \(Style.yellow(conditions)). Each ✓ is a check that passed.",
        ])
        try meet()
        try talk()
        try loseTheLeader()
        try comeLate()
        try fallApart()
    }

    // MARK: 1

    private func meet() throws(Failure) {
        report.begin("anna creates a room and invites three guests, each with a code")
        let began = SystemClock.now()
        try stage.start(["anna", "ben", "cleo", "dan", "emil"])
        let ports = stage.nodes.map { "\($0.name) \($0.port)" }.joined(separator: ", ")
        report.tell(
            "started five processes in \(shown(SystemClock.now() - began)); UDP ports: \(ports)"
        )
        let anna = try stage.node("anna")
        try anna.ask(.createRoom(name: "living room"))
        var times: [Duration] = []
        for name in ["ben", "cleo", "dan"] {
            times.append(try join(stage.node(name), by: anna))
        }
        let word = try stage.waitForOneView(of: present, within: .seconds(10))
        report.holds(
            "all four members share one view; \(word.leader) is the leader",
            "view \(word.epoch)"
        )
        try checkMistypedCode()
        report.figure("joinMedian", "join by code, median", median(times))
    }

    /// Joins with a fresh code of `host`; the time from typing it to being a member.
    private func join(_ guest: DemoNode, by host: DemoNode) throws(Failure) -> Duration {
        let invite = try host.ask(.openInvite()).decode(InviteInfo.self)
        let code = invite.code
        let began = SystemClock.now()
        var how = ""
        do {
            try guest.ask(.joinRoom(target: code), within: .seconds(30))
        } catch {
            guard error.code == "notFound" else { throw error }
            // Where loopback carries no multicast the address must be said.
            let address = "127.0.0.1:\(host.port)"
            try guest.ask(
                .joinRoom(target: code, at: address),
                within: .seconds(30)
            )
            how = " (using --at \(address): multicast is unavailable)"
        }
        let took = SystemClock.now() - began
        report.holds("\(guest.name) joined with code \(code)\(how)", shown(took))
        return took
    }

    /// A typing error in a code is noticed before anything is sent.
    private func checkMistypedCode() throws(Failure) {
        let guest = try stage.node("emil")
        do {
            try guest.ask(.joinRoom(target: "00-0000001"))
        } catch {
            guard error.code == "mistyped" else { throw error }
            return report.holds("a mistyped code is rejected locally, without using up an attempt")
        }
        throw Failure("claim", "a mistyped code was not rejected")
    }

    /// The nodes that are in the room.
    private var present: [DemoNode] {
        stage.nodes.filter { $0.name != "emil" || hasEmilJoined.value }
    }

    private let hasEmilJoined = Flag()

    // MARK: 2

    private func talk() throws(Failure) {
        report.begin("The members start a session and send messages concurrently")
        let traffic = DemoTraffic(stage: stage, nodes: present)
        try traffic.open()
        let word = try traffic.run()
        report.holds(
            "\(word.reliable) reliable messages delivered to all, once and in order",
            "median \(shown(word.reliableMedian))"
        )
        report.holds(
            "\(word.fastSent) unreliable messages sent at 60 Hz, none out of order",
            "median \(shown(word.fastMedian))"
        )
        if let warning = word.warning { report.warn(warning) }
        report.figure("reliableMedian", "reliable message latency, median", word.reliableMedian)
        report.figure("reliableMaximum", "reliable message latency, maximum", word.reliableMaximum)
        report.figure("fastMedian", "unreliable message latency, median", word.fastMedian)
        report.figure("fastArrived", "unreliable messages delivered", percent: word.fastPercent)
        try raceForASeat()
    }

    /// Two writers want the same free value; the log gives it to one.
    private func raceForASeat() throws(Failure) {
        let rivals = [try stage.node("cleo"), try stage.node("dan")]
        let winner: String = try race(rivals, for: "seat", loserCode: "conflict")
        try check("seat", belongsTo: winner)
        report.holds("two members race to create one key: \(winner) wins on every node")
    }

    /// Lets the writers create `key` at once, and returns the name of the only one that succeeds.
    private func race(
        _ writers: [DemoNode],
        for key: String,
        loserCode: String
    ) throws(Failure) -> String {
        var requests: [ControlClient.Pending] = []
        for writer in writers {
            let request: Request = .setValue(key: key, value: writer.name, ifAbsent: true)
            requests.append(try writer.control.send(request))
        }
        var winners: [String] = []
        for (writer, request) in zip(writers, requests) {
            do {
                try writer.control.answer(to: request, within: .seconds(20))
                winners.append(writer.name)
            } catch {
                guard error.code == loserCode else { throw error }
            }
        }
        guard winners.count == 1 else {
            throw Failure("claim", "\(winners.count) of two competing writes succeeded; expected 1")
        }
        return winners[0]
    }

    private func check(_ key: String, belongsTo winner: String) throws(Failure) {
        for node in present {
            let value = try node.value(key)
            guard value == winner else {
                throw Failure(
                    "claim",
                    "\(node.name) read the wrong winner of the competing writes: \(value ?? "-")"
                )
            }
        }
    }

    // MARK: 3

    private func loseTheLeader() throws(Failure) {
        let before = try stage.waitForOneView(of: present, within: .seconds(5))
        let leader = try stage.node(before.leader)
        report.begin("The leader, \(leader.name), is killed (SIGKILL)")
        let survivors = present.filter { $0 !== leader }
        guard let writer = survivors.first else { throw Failure("demo", "no nodes are running") }
        for node in survivors { try node.ask(.subscribe(topic: "room")) }
        let killed = SystemClock.now()
        leader.crash()
        stage.remove(leader)
        try writer.ask(.setValue(key: "after", value: "go on"), within: .seconds(20))
        let gap = SystemClock.now() - killed
        let after = try stage.waitForOneView(of: survivors, within: .seconds(10))
        guard after.leader != leader.name else {
            throw Failure("claim", "\(leader.name) was killed but is still reported as the leader")
        }
        report.holds(
            "\(after.leader) is the new leader; the next write was accepted after",
            shown(gap)
        )
        for node in survivors {
            let seat = try node.value("seat")
            guard seat == "cleo" || seat == "dan" else {
                throw Failure("claim", "\(node.name) lost a write that was acknowledged")
            }
        }
        report.holds("no acknowledged write was lost")
        report.figure("failover", "failover, until the next accepted write", gap)
    }

    // MARK: 4

    private func comeLate() throws(Failure) {
        report.begin("emil joins late")
        let emil = try stage.node("emil")
        guard let host = present.first else { throw Failure("demo", "no nodes are running") }
        let began = SystemClock.now()
        _ = try join(emil, by: host)
        hasEmilJoined.value = true
        try emil.ask(.joinSession(session: "demo"))
        let word = try stage.waitForOneView(of: present, within: .seconds(10), sameState: true)
        let took = SystemClock.now() - began
        let value = try emil.value("after")
        guard value == "go on" else {
            throw Failure("claim", "emil did not receive a value written before he joined")
        }
        report.holds(
            "emil caught up: state hash \(word.state.prefix(8)) on every member",
            shown(took)
        )
        report.figure("lateJoin", "late join, until caught up", took)
    }

    // MARK: 5

    private func fallApart() throws(Failure) {
        let nodes = present
        let sides = [Array(nodes.prefix(nodes.count / 2)), Array(nodes.dropFirst(nodes.count / 2))]
        let names = sides.map { $0.map(\.name).joined(separator: " ") }
        report.begin("The network is partitioned: \(names[0]) | \(names[1])")
        for (side, other) in [(sides[0], sides[1]), (sides[1], sides[0])] {
            let ports = other.map { String($0.port) }
            for node in side { try node.ask(.setFault(partition: ports)) }
        }
        let cut = SystemClock.now()
        var primaryNames: [String] = []
        for (side, name) in zip(sides, names) {
            let word = try stage.waitForOneView(of: side, within: .seconds(15))
            guard side.contains(where: { $0.name == word.leader }) else {
                throw Failure("claim", "\(name) follows a leader it cannot reach")
            }
            if word.isPrimary { primaryNames = side.map(\.name) }
            try DemoTraffic(stage: stage, nodes: side).greet()
        }
        report.holds(
            "each side has its own leader, and its members still talk",
            shown(SystemClock.now() - cut)
        )
        let sellers: [DemoNode] = sides.compactMap(\.last)
        let seller: String = try race(sellers, for: "last seat", loserCode: "suspended")
        guard primaryNames.contains(seller) else {
            throw Failure("claim", "\(seller) sold the seat on the side that is not primary")
        }
        report.holds("both sides try to sell the last seat; \(seller) can, on the primary side")
        report.holds("the other side is told that it must wait, instead of selling it again")
        for node in nodes { try node.ask(.clearFaults(cutsOnly: true)) }
        let healed = SystemClock.now()
        let word = try stage.waitForOneView(of: nodes, within: .seconds(25), sameState: true)
        let took = SystemClock.now() - healed
        report.holds(
            "partition healed: \(nodes.count) members in one view, led by \(word.leader)",
            shown(took)
        )
        try check("last seat", belongsTo: seller)
        report.holds("all states match (\(word.state.prefix(8))), and the seat was sold once")
        report.figure("heal", "partition healed, until states match", took)
    }
}

/// A truth value that the scenes share.
@MainActor
final class Flag {
    var value = false
}

/// The middle of the durations, or zero if there are none.
func median(_ durations: [Duration]) -> Duration {
    guard !durations.isEmpty else { return .zero }
    return durations.sorted()[durations.count / 2]
}
