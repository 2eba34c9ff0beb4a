import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleMedia
import MeshNet
import MeshWire

/// What happens to people who watch films, and what the others must not notice of it.
///
/// One comes late, a player freezes, a laptop sleeps, the leader's machine dies.
@MainActor
struct Mishaps {
    let audience: Audience
    let show: (String, Double, String, String, Int) -> Void

    /// How near a player is that nobody notices, in milliseconds.
    private static let near = 20.0

    func run() throws(Failure) {
        do throws(PlayerMeter.Silent) {
            try late()
            try freeze(
                "a player froze for 3 s: beside the others after",
                .seconds(3),
                false,
                "≤ 2.5"
            )
            try freeze("node and player slept for 20 s: after", .seconds(20), true, "≤ 3")
            try succession()
        } catch {
            throw Failure(error)
        }
    }

    /// A player that was started a moment ago cannot be watched at once.
    private func meter(_ viewers: [Viewer]) throws(PlayerMeter.Silent) -> PlayerMeter {
        let deadline = SystemClock.now() + .seconds(5)
        while true {
            do {
                return try PlayerMeter(paths: viewers.map(\.playerSocket))
            } catch {
                guard SystemClock.now() < deadline else { throw PlayerMeter.Silent(player: 0) }
                rest(.milliseconds(5))
            }
        }
    }

    /// Forgets what a player tells to whoever begins to watch it, and what still follows from the last mishap.
    private func settle(_ meter: PlayerMeter) throws(PlayerMeter.Silent) {
        rest(.seconds(3))
        _ = try meter.takeTouches()
    }

    private func late() throws(PlayerMeter.Silent) {
        let start = SystemClock.now()
        let viewer: Viewer
        do {
            viewer = try audience.add()
        } catch {
            throw PlayerMeter.Silent(player: audience.viewers.count)
        }
        let joined = SystemClock.now()
        let meter = try meter([audience.viewers[0], viewer])
        let near = try meter.secondsUntilNear(50, since: start)
        let close = try meter.secondsUntilNear(5, since: start)
        show("latecomer: in the room after", (joined - start).milliseconds / 1000, "s", "", 2)
        show("latecomer: within 50 ms after", near, "s", "≤ 1.5", 2)
        show("latecomer: within 5 ms after", close, "s", "≤ 3", 2)
    }

    private func freeze(
        _ name: String,
        _ time: Duration,
        _ isWhole: Bool,
        _ goal: String
    ) throws(PlayerMeter.Silent) {
        let (first, victim) = (audience.viewers[0], audience.viewers[1])
        let both = try meter([first, victim])
        guard let id = try both.values(of: "pid")[1]?.whole else { throw .init(player: 1) }
        let participant = victim.status["participant"]
        let others = try meter(audience.viewers.filter { $0 !== victim })
        try settle(others)
        if isWhole { victim.signal(SIGSTOP) }
        kill(pid_t(id), SIGSTOP)
        rest(time)
        kill(pid_t(id), SIGCONT)
        if isWhole { victim.signal(SIGCONT) }
        let seconds = try both.secondsUntilNear(Self.near, since: SystemClock.now())
        show(name, seconds, "s", goal, 2)
        let touches = try others.takeTouches().max() ?? 0
        show("  commands to the others' players", Double(touches), "", "0", 0)
        guard isWhole else { return }
        do {
            for _ in 0..<30 { try victim.read(within: .milliseconds(100)) }
        } catch {
            throw PlayerMeter.Silent(player: 1)
        }
        let isSame = victim.status["participant"] == participant
        show("  the same participant", isSame ? 1 : 0, "", "1", 0)
    }

    private func succession() throws(PlayerMeter.Silent) {
        let leader = audience.viewers.first { $0.status["isLeader"]?.flag == true }
        guard let leader else { return show("the leader was not found", 1, "", "0", 0) }
        let survivors = audience.viewers.filter { $0 !== leader }
        let meter = try meter(survivors)
        let before = try meter.skew(for: .seconds(2))
        try settle(meter)
        leader.signal(SIGKILL)
        audience.remove(leader)
        rest(.seconds(3))
        let after = try meter.skew(for: .seconds(2))
        let touches = try meter.takeTouches().max() ?? 0
        let change = after.flatMap { after in before.map { abs((after - $0).milliseconds) } }
        show("leader killed: the survivors moved by", change ?? .infinity, "ms", "≤ 2", 1)
        show("  commands to their players", Double(touches), "", "0", 0)
    }
}
