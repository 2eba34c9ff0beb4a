import Foundation
import MeshFaults
import MeshPlayback
import MeshSimulator
import MeshTimeline
import MeshWire
import PlaybackHarness
import Testing

@Suite("People who watch together, on whole engines — 50 B11") struct PlaybackTests {
    /// Whether to take the time that the design asks for.
    private static let isLong = ProcessInfo.processInfo.environment["HUDDLE_LONG"] == "1"
    private static let seeds: ClosedRange<UInt64> = 1...(isLong ? 1000 : 3)

    /// What P19 asks for.
    private static var shaky: LinkConditions {
        var conditions = LinkConditions()
        conditions.delay = .milliseconds(20)
        conditions.jitter = .milliseconds(5)
        conditions.loss = .independent(0.05)
        return conditions
    }

    private func percentile(_ values: [Double], _ part: Double) -> Double {
        let sorted = values.sorted()
        return sorted.isEmpty ? .infinity : sorted[Int(Double(sorted.count - 1) * part)]
    }

    @Test("P19: with 20 ± 5 ms delay and 5 % loss 95 in 100 times they are within 5 ms")
    func shakyLinks() throws {
        var starts: [Double] = []
        var steady: [Double] = []
        for seed in 1...(Self.isLong ? 8 : 1) as ClosedRange<UInt64> {
            let room = try PlaybackRoom(3, seed: seed)
            room.world.faults.setAll(Self.shaky)
            room.run(.seconds(5))
            for round in 0..<7 {
                room.perform(.play, on: round % 3)
                try room.wait("all run") { room.places.count == 3 }
                room.run(.seconds(1))
                starts.append(room.skew ?? .infinity)
                for _ in 0..<15 {
                    room.run(.milliseconds(200))
                    steady.append(room.skew ?? .infinity)
                }
                room.perform(.pause, on: (round + 1) % 3)
                room.run(.milliseconds(500))
                #expect(room.places.isEmpty && Set(room.frames).count == 1)
            }
        }
        #expect(percentile(starts, 0.95) <= 5)
        #expect(percentile(steady, 0.95) <= 5)
    }

    @Test(
        "P3: an interstitial of 15 s is waited for if the lead says so; else its viewer comes back alone",
        arguments: [true, false]
    )
    func interstitial(isWaitedFor: Bool) throws {
        let room = try PlaybackRoom(3, seed: 3)
        let wait = PlaybackRules.Wait(.playingInterstitial, milliseconds: 60_000)
        if isWaitedFor { room.perform(.wait(for: [wait]), on: 0) }
        room.perform(.play, on: 0)
        try room.wait("all run") { room.places.count == 3 }
        room.run(.seconds(2))
        room.perform(.suspend(true, for: .playingInterstitial), on: 2)
        room.perform(.pause, on: 2)
        room.run(.seconds(15))
        #expect(room.places.count == (isWaitedFor ? 0 : 2))
        room.perform(.suspend(false), on: 2)
        room.run(.seconds(2))
        try #require(room.places.count == 3)
        #expect(room.skew ?? .infinity < 3)
        #expect(abs(Double(room.places[0]) / 1e9 - (isWaitedFor ? 4 : 19)) < 0.5)
    }

    @Test("P7: the leader dies while all are held, and the wait still ends when it is due")
    func leaderDiesHeld() throws {
        let room = try PlaybackRoom(4, seed: 7)
        room.perform(.wait(for: [.init(.userActionRequired, milliseconds: 5000)]), on: 0)
        room.perform(.play, on: 0)
        try room.wait("all run") { room.places.count == 4 }
        let leader = try #require(room.leader)
        room.perform(.suspend(true), on: (leader + 1) % 4)
        room.perform(.pause, on: (leader + 1) % 4)
        room.run(.seconds(1))
        room.crash(leader)
        room.run(.milliseconds(3800))
        #expect(room.places.isEmpty)
        room.run(.milliseconds(700))
        #expect(room.places.count == 2)
        #expect(room.skew ?? .infinity < 3)
    }

    @Test("P17: behind a transfer that fills the link players start as soon and stay as near")
    func behindTransfer() throws {
        let room = try PlaybackRoom(2, seed: 17)
        var link = LinkConditions()
        (link.rateBitsPerSecond, link.delay) = (20_000_000, .milliseconds(1))
        room.world.faults.setAll(link)
        room.run(.seconds(5))
        for round in 0..<6 {
            // More than the link takes until the round is over.
            let (before, begin) = (room.transferred, room.world.time)
            room.transfer(7 << 20, from: 0, to: 1)
            room.run(.milliseconds(500))
            room.perform(.play, on: round % 2)
            try room.wait("both run", within: .milliseconds(40)) { room.places.count == 2 }
            room.run(.seconds(2))
            #expect(room.skew ?? .infinity <= 3, "round \(round)")
            room.perform(.pause, on: 1 - round % 2)
            room.run(.milliseconds(300))
            #expect(room.places.isEmpty && Set(room.frames).count == 1)
            let rate = Double(room.transferred - before) / (room.world.time - begin).milliseconds
            #expect(rate > 0.75 * 2500, "bytes a millisecond, round \(round)")
        }
    }

    @Test("P7: the leader dies while all play, and no survivor's player is told anything")
    func leaderDies() throws {
        for seed in 1...4 as ClosedRange<UInt64> {
            let room = try PlaybackRoom(4, seed: seed)
            var calm = LinkConditions()
            calm.delay = .milliseconds(1)
            room.world.faults.setAll(calm)
            room.perform(.play, on: 1)
            try room.wait("all run") { room.places.count == 4 }
            room.run(.seconds(3))
            let leader = try #require(room.leader)
            let survivors = (0..<4).filter { $0 != leader }
            let commands = {
                survivors.map { room.world.nodes[$0].process?.seat.player.commands.count }
            }
            room.crash(leader)
            let (before, skew) = (commands(), room.skew ?? .infinity)
            var worst = 0.0
            for _ in 0..<60 {
                room.run(.milliseconds(50))
                worst = max(worst, (room.skew ?? .infinity) - skew)
            }
            #expect(commands() == before, "seed \(seed)")
            #expect(worst <= 2, "seed \(seed): \(worst)")
        }
    }

    @Test("P7: the leader dies while all prepare, and the others start without it")
    func leaderDiesEarly() throws {
        for seed in 1...4 as ClosedRange<UInt64> {
            let room = try PlaybackRoom(3, seed: seed)
            room.run(.seconds(1))
            let leader = try #require(room.leader)
            room.perform(.play, on: (leader + 1) % 3)
            room.run(room.draw.duration(in: .zero ... .milliseconds(5)))
            room.crash(leader)
            try room.wait("the others run", within: .seconds(3)) { room.places.count == 2 }
            room.run(.seconds(1))
            #expect(room.skew ?? .infinity < 5, "seed \(seed)")
        }
    }

    @Test(
        "P8: a way of 20 ms and 2 ms back costs half the difference, and a player is seldom corrected"
    )
    func unevenWays() throws {
        let room = try PlaybackRoom(2, seed: 7)
        let leader = try #require(room.leader)
        let other = 1 - leader
        func set(to radio: Duration, from: Duration) {
            var conditions = LinkConditions()
            conditions.loss = .independent(0.01)
            conditions.delay = from
            room.world.faults.set(conditions, from: other, to: leader)
            // What comes while a radio sleeps waits until it wakes.
            (conditions.delay, conditions.reorder) = (radio, 0.3)
            conditions.reorderBy = .milliseconds(60)
            room.world.faults.set(conditions, from: leader, to: other)
        }
        let corrections = {
            room.world.nodes.reduce(0) { sum, node in
                sum
                    + (node.process?.seat.player.commands ?? []).count {
                        switch $0.command {
                        case .rate(let rate): rate != Timeline.normalRate
                        case .seek: true
                        case .pause, .resume: false
                        }
                    }
            }
        }
        set(to: .milliseconds(20), from: .milliseconds(2))
        // The room was made on better ways, which the clock remembers for half a minute.
        room.run(.seconds(60))
        room.perform(.play, on: other)
        try room.wait("all run") { room.places.count == 2 }
        room.run(.seconds(3))
        /// The worst of a minute.
        func minute() -> Double {
            (0..<300).reduce(0) { worst, _ in
                room.run(.milliseconds(200))
                return max(worst, room.skew ?? .infinity)
            }
        }
        // The film has twenty minutes.
        let minutes = Self.isLong ? 8 : 1
        for _ in 0..<minutes {
            let before = corrections()
            #expect(minute() <= 10)
            #expect(corrections() - before <= 1)
        }
        set(to: .milliseconds(220), from: .milliseconds(2))
        for index in 0..<minutes {
            let before = corrections()
            #expect(minute() <= 110)
            // The clock's step costs a jump, and what the jump leaves is made good.
            #expect(corrections() - before <= (index == 0 ? 2 : 1))
        }
    }

    @Test("P18: four press play or pause within 50 ms, and soon agree") func presses() throws {
        let room = try PlaybackRoom(4, seed: 18)
        var calm = LinkConditions()
        calm.delay = .milliseconds(2)
        room.world.faults.setAll(calm)
        for trial in 0..<(Self.isLong ? 200 : 40) {
            let before = room.world.nodes.map { $0.process?.seat.player.commands.count ?? 0 }
            for index in 0..<4 {
                room.perform(room.draw.happens(0.5) ? .play : .pause, on: index)
                room.run(room.draw.duration(in: .zero ... .milliseconds(12)))
            }
            room.run(.milliseconds(300))
            let count = room.places.count
            #expect(count == 0 || count == 4, "trial \(trial)")
            if count == 0 { #expect(Set(room.frames).count == 1, "trial \(trial)") }
            if let skew = room.skew { #expect(skew < 5, "trial \(trial)") }
            let after = room.world.nodes.map { $0.process?.seat.player.commands.count ?? 0 }
            // A press makes a player run, or stand and go to a frame.
            for index in 0..<4 { #expect(after[index] - before[index] <= 12, "trial \(trial)") }
            room.run(room.draw.duration(in: .zero ... .milliseconds(400)))
        }
    }

    @Test(
        "P10: whatever people, machines and links do, those who are left agree in the end",
        arguments: seeds
    )
    func anything(seed: UInt64) throws {
        let count = 2 + Int(seed % 3)
        let room = try PlaybackRoom(count, seed: seed)
        room.world.faults.setAll(Self.shaky)
        for _ in 0..<25 {
            let index = Int.random(in: 0..<count, using: &room.draw)
            guard room.world.nodes[index].process != nil else { continue }
            switch Int.random(in: 0..<16, using: &room.draw) {
            case 0..<4: room.perform(.play, on: index)
            case 4..<6: room.perform(.pause, on: index)
            case 6..<9:
                let place = Int64.random(in: 0..<1_000_000_000_000, using: &room.draw)
                room.perform(.seek(place), on: index)
            case 9: room.perform(.rate(room.draw.happens(0.5) ? 1_500_000 : 1_000_000), on: index)
            case 10: room.perform(.suspend(true), on: index)
            case 11: room.perform(.suspend(false), on: index)
            case 12: room.perform(.freeze(room.draw.duration(in: .zero ... .seconds(3))), on: index)
            case 13:
                // What nobody remembers is gone.
                let others = (0..<count).filter { $0 != index && room.isParticipant($0) }
                if !others.isEmpty { room.crash(index) }
            case 14:
                room.world.faults.partition = Partition(groups: [
                    [index], (0..<count).filter { $0 != index },
                ])
            default: room.world.faults.partition = Partition()
            }
            room.run(room.draw.duration(in: .zero ... .milliseconds(1500)))
        }
        room.world.faults.partition = Partition()
        for index in 0..<count where room.world.nodes[index].process == nil { room.restart(index) }
        try room.wait("all are in one room", within: .seconds(30)) { room.isSettled(count) }
        for index in 0..<count {
            if !room.isParticipant(index) { try room.join(index) }
            room.perform(.suspend(false), on: index)
        }
        try room.wait("all do the same", within: .seconds(15)) {
            let isSame = Set((0..<count).map { room.timeline($0) }).count == 1
            return isSame && (room.places.count == count || room.places.isEmpty)
        }
        // Until then no player stands still any more.
        room.run(.seconds(3))
        room.perform(.seek(5_000_000_000), on: 0)
        room.perform(.play, on: 0)
        try room.wait("all run from there") { room.places.count == count }
        room.run(.seconds(3))
        // The clocks may have found each other a moment ago only.
        #expect(room.skew ?? .infinity < 15)
        // Random loss sets no bound on the number of retries, so only a lossless pause has a tight deadline.
        try pauseTime(in: room, on: count - 1)
        var lossless = Self.shaky
        lossless.loss = LinkConditions().loss
        room.world.faults.setAll(lossless)
        room.perform(.play, on: 0)
        try room.wait("all run again") { room.places.count == count }
        room.run(.seconds(1))
        #expect(try pauseTime(in: room, on: count - 1) <= .milliseconds(250))
    }

    @Test("with 5 % loss, 199 in 200 pauses stop all players within 500 ms")
    func pausesUnderLoss() throws {
        var times: [Duration] = []
        for seed in 1...(Self.isLong ? 40 : 1) as ClosedRange<UInt64> {
            let room = try PlaybackRoom(4, seed: seed)
            room.world.faults.setAll(Self.shaky)
            for round in 0..<50 {
                room.perform(.play, on: 0)
                try room.wait("all run") { room.places.count == 4 }
                room.run(.milliseconds(500))
                times.append(try pauseTime(in: room, on: 1 + round % 3))
            }
        }
        #expect(times.count { $0 > .milliseconds(500) } <= times.count / 200)
    }

    /// Pauses on one node, and returns the time until all players show the same still frame.
    @discardableResult
    private func pauseTime(in room: PlaybackRoom, on index: Int) throws -> Duration {
        let start = room.world.time
        room.perform(.pause, on: index)
        try room.wait("all stop on one frame", within: .seconds(2)) {
            room.places.isEmpty && Set(room.frames).count == 1
        }
        return room.world.time - start
    }
}
