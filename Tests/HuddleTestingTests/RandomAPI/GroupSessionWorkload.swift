import GroupActivities
import Huddle
import HuddleTesting
import MeshWire

/// Makes random runs of the `GroupSession` calls that have no result, and checks what another participant sees.
///
/// Most calls follow each other without a pause. They must have the effect that they have one by one.
@MainActor
final class GroupSessionWorkload {
    private enum Call: CaseIterable { case join, leave, end, showNotice, setActivity }

    private let seed: UInt64
    private let model: APIModel
    private var random: SeededGenerator
    private var calls: [String] = []
    private var (hasJoined, hasLeft, hasEnded) = (false, false, false)
    private var title = Canvas().title
    private var (notices, shownNotices) = ([String](), [String]())

    init(seed: UInt64, model: APIModel) {
        (self.seed, self.model, random) = (seed, model, SeededGenerator(seed: seed))
    }

    func run() async throws {
        let party = try await Party(seed: seed, ["observer", "caller"], joinsAtOnce: false)
        try await party.gather()
        guard let observer = party.programs[0].session, let caller = party.programs[1].session
        else {
            return model.check(.callOrder, false, "the session was not offered")
        }
        try await party.participants[0].run { @MainActor in
            observer.join()
            guard let shown = await party.participants[0].node.room?.notices() else { return }
            Task { for await notice in shown { self.shownNotices.append(notice.text) } }
        }
        try await party.simulation.settle(within: .seconds(10))
        party.simulation.network.set(delay: .milliseconds(Int.random(in: 1...40, using: &random)))
        for _ in 0..<3 {
            try await party.participants[1].run { @MainActor in
                for _ in 0..<Int.random(in: 1...4, using: &self.random) { self.call(caller) }
            }
            let pause = [0, 5, 1500, 1500].randomElement(using: &random) ?? 0
            calls.append("\(pause) ms")
            await party.simulation.advance(by: .milliseconds(pause))
        }
        await party.simulation.advance(by: .seconds(5))
        check(observer, sees: caller)
    }

    private func call(_ session: GroupSession<Canvas>) {
        // A call after `leave()` must do nothing, and some do nothing until the join is published.
        let isEffective = session.state == .joined && !hasLeft && !hasEnded
        let call = (hasJoined ? Call.allCases : [.join, .join, .leave]).randomElement(
            using: &random
        )
        switch call {
        case .join:
            session.join()
            hasJoined = true
        case .leave:
            session.leave()
            hasLeft = true
        case .end:
            session.end()
            hasEnded = hasEnded || !hasLeft
        case .showNotice where notices.count < 4 && !hasEnded:
            let item = "\(calls.count)"
            session.showNotice(
                .init(originator: session.localParticipant, action: .skip(item: item), url: nil)
            )
            if isEffective { notices.append("skipped to \(item)") }
        case .setActivity where !hasEnded:
            session.activity = Canvas(title: "\(calls.count)")
            if isEffective { title = session.activity.title }
        default: return
        }
        calls += call.map { ["\($0)"] } ?? []
    }

    private func check(_ observer: GroupSession<Canvas>, sees caller: GroupSession<Canvas>) {
        func expect<Value: Equatable>(_ name: String, _ found: Value, _ expected: Value) {
            model.check(.callOrder, found == expected, "\(name) is \(found) after \(calls)")
        }
        let isListed = observer.activeParticipants.contains(caller.localParticipant)
        expect("listed", isListed, hasJoined && !hasLeft && !hasEnded)
        expect("ended", observer.state != .joined, hasEnded)
        expect("notices", shownNotices, notices)
        expect("title", observer.activity.title, title)
    }
}
