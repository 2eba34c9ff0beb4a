package import Huddle
package import HuddleClient
package import MeshNet
import MeshWire

/// Tells from outside how far players are apart: the judge of what the followers achieve.
///
/// It has a connection of its own to each mpv (`PlayerOptions/outsideSocket`), and nothing in common with what
/// controls them. mpv tells of a new frame within a frame's time, so one position is worth little; the median of
/// `position − instant` over a second is good to a millisecond or two (`50-journal-and-playback.md` B11). Measure
/// one player twice beside it, to know the meter's own error. It blocks: give it a thread.
package final class PlayerMeter {
    /// What a player was seen to do.
    package struct Reading: Hashable, Sendable {
        /// The median of the position less the time passed, which only differences of have a meaning.
        package var offset: Duration
        /// How many frames that is made of.
        package var frameCount: Int
    }

    /// A player cannot be asked any more.
    package struct Silent: Error, Hashable, Sendable {
        /// Which one, as an index of the paths.
        package var player: Int

        package init(player: Int) { self.player = player }
    }

    private let players: [UnixConnection]
    private let origin = SystemClock.now()
    private var lastRequest: Int64 = 0
    /// How often each player was told something that its viewer could notice.
    private var touches: [(moves: Int, speeds: Int)]

    /// Connects to the players at these paths, at most 128.
    package init(paths: [String]) throws(SystemError) {
        var players: [UnixConnection] = []
        for path in paths {
            let player = try UnixConnection(path: path)
            for (number, property) in ["time-pos", "pause", "speed"].enumerated() {
                let request: JSON = [
                    "command": ["observe_property", .count(number + 1), .string(property)]
                ]
                player.send(line: request.description.utf8)
            }
            players.append(player)
        }
        self.players = players
        touches = Array(repeating: (0, 0), count: players.count)
    }

    /// Watches for a while.
    ///
    /// - Parameters:
    ///   - duration: A second for the accuracy above.
    ///   - rate: How fast the players run.
    /// - Returns: A reading for each player; `nil` where fewer than five frames came, as from one that stands.
    /// - Throws: ``Silent``.
    package func read(
        for duration: Duration = .seconds(1),
        rate: Double = 1
    ) throws(Silent) -> [Reading?] {
        var offsets = [[Double]](repeating: [], count: players.count)
        // What waits already came at a time that nobody knows.
        for index in players.indices { _ = try lines(index) }
        let deadline = SystemClock.now() + duration
        while SystemClock.now() < deadline {
            let ready = waitReadable(players.map(\.descriptor), until: deadline)
            let now = SystemClock.now()
            let passed = Double((now - origin).wholeNanoseconds) / 1e9
            for index in players.indices where ready[index] {
                // Of several that came at once only the last is news.
                let positions = try lines(index).compactMap { line in
                    line["name"]?.text == "time-pos" ? line["data"]?.double : nil
                }
                if let position = positions.last { offsets[index].append(position - passed * rate) }
            }
        }
        return offsets.map { offsets in
            guard offsets.count >= 5 else { return nil }
            let median = offsets.sorted()[offsets.count / 2]
            return Reading(offset: .seconds(median), frameCount: offsets.count)
        }
    }

    /// How far the players are apart, the foremost from the last; `nil` unless all run.
    package func skew(
        for duration: Duration = .seconds(1),
        rate: Double = 1
    ) throws(Silent) -> Duration? {
        let offsets = try read(for: duration, rate: rate).compactMap { $0?.offset }
        guard offsets.count == players.count, let first = offsets.min(), let last = offsets.max()
        else { return nil }
        return last - first
    }

    /// How often each player was paused, resumed, moved or had its speed changed since this was asked last.
    package func takeTouches(countingSpeeds: Bool = true) throws(Silent) -> [Int] {
        for index in players.indices { _ = try lines(index) }
        defer { touches = Array(repeating: (0, 0), count: players.count) }
        return touches.map { $0.moves + (countingSpeeds ? $0.speeds : 0) }
    }

    /// When a player stood or ran as it shall, by its own word; `nil` if that took longer than `timeout`.
    package func awaitPause(
        _ isPaused: Bool,
        of index: Int,
        within timeout: Duration
    ) throws(Silent) -> Instant? {
        try awaitLine(from: index, within: timeout) {
            $0["name"]?.text == "pause" && $0["data"]?.flag == isPaused
        }
    }

    /// When a player began to move to another place.
    package func awaitSeek(of index: Int, within timeout: Duration) throws(Silent) -> Instant? {
        try awaitLine(from: index, within: timeout) { $0["event"]?.text == "seek" }
    }

    private func awaitLine(
        from index: Int,
        within timeout: Duration,
        _ isMeant: (JSON) -> Bool
    ) throws(Silent) -> Instant? {
        let deadline = SystemClock.now() + timeout
        while SystemClock.now() < deadline {
            _ = waitReadable([players[index].descriptor], until: deadline)
            let now = SystemClock.now()
            if try lines(index).contains(where: isMeant) { return now }
        }
        return nil
    }

    /// The numbers of the frames that players show, for those that stand; `nil` where there is none.
    package func frames() throws(Silent) -> [Int64?] {
        try values(of: "estimated-frame-number").map { $0?.whole }
    }

    /// What a property is in each player, within a second.
    package func values(of property: String) throws(Silent) -> [JSON?] {
        lastRequest += 1
        let request: JSON = [
            "command": ["get_property", .string(property)], "request_id": .integer(lastRequest),
        ]
        for player in players { player.send(line: request.description.utf8) }
        var values: [JSON?] = []
        for index in players.indices { values.append(try answer(from: index)) }
        return values
    }

    private func answer(from index: Int) throws(Silent) -> JSON? {
        let deadline = SystemClock.now() + .seconds(1)
        while SystemClock.now() < deadline {
            _ = waitReadable([players[index].descriptor], until: deadline)
            let answer = try lines(index).first { $0["request_id"]?.whole == lastRequest }
            if let answer { return answer["data"] }
        }
        throw Silent(player: index)
    }

    private func lines(_ index: Int) throws(Silent) -> [JSON] {
        let received = players[index].receive()
        guard !received.isClosed else { throw Silent(player: index) }
        // A name that is no UTF-8 spoils its line, and says nothing here.
        let lines = received.lines.compactMap { try? JSON(parsing: $0) }
        touches[index].moves += lines.count {
            $0["event"]?.text == "seek" || $0["name"]?.text == "pause"
        }
        touches[index].speeds += lines.count { $0["name"]?.text == "speed" }
        return lines
    }
}
