import AVFoundation
import GroupActivities

// The samples are small programs for a museum, written against Apple's API in the styles that apps
// use. Each folder of Tests/Samples builds them in one language mode; the files are in Swift5, and
// the other folders link to them. Isolation annotations, imports and the choice of overloads are
// part of what is tested, so the samples deliberately do the same things in different ways.

/// A program that reads one command per line and prints one event per line.
protocol Sample {
    @MainActor func perform(_ command: String, _ argument: String) async throws
}

struct UnknownCommand: Error {
    let name: String
}

/// Starts the sample that the first argument names, and runs it until standard input closes.
@MainActor
func run(_ samples: [String: @MainActor () -> any Sample]) async throws {
    let name = CommandLine.arguments.dropFirst().first ?? ""
    guard let sample = samples[name]?() else { throw UnknownCommand(name: name) }

    let room = GroupStateObserver()
    for await isEligible in room.$isEligibleForGroupSession.values where isEligible { break }
    report("ready")

    let (lines, input) = AsyncStream.makeStream(of: String.self)
    Thread.detachNewThread {
        while let line = readLine() { input.yield(line) }
        input.finish()
    }
    for await line in lines {
        let command = line.prefix { $0 != " " }
        try await sample.perform(String(command), String(line.dropFirst(command.count + 1)))
    }
}

/// Prints an event without buffering.
nonisolated func report(_ event: String) {
    FileHandle.standardOutput.write(Data("\(event)\n".utf8))
}

/// Prints a session state in words that do not depend on the library's messages.
func report<Activity>(state: GroupSession<Activity>.State) {
    switch state {
    case .invalidated(GroupSessionError.left): report("session left")
    case .invalidated(GroupSessionError.ended): report("session ended")
    case .invalidated(let error): report("session failed: \(error)")
    case .joined: report("session joined")
    case .waiting: report("session waiting")
    @unknown default: report("session unknown")
    }
}

/// Prints what a player does for as long as the returned subscriptions are retained.
func reportEvents(of player: AVPlayer) -> Set<AnyCancellable> {
    let center = NotificationCenter.default
    let status = player.publisher(for: \.timeControlStatus).sink {
        if $0 == .playing { report("playing") }
    }
    let waits = player.publisher(for: \.reasonForWaitingToPlay).sink {
        if $0 == .waitingForCoordinatedPlayback { report("waiting for the group") }
    }
    let rates = center.publisher(for: AVPlayer.rateDidChangeNotification, object: player)
        .sink { [weak player] in
            let origin = $0.userInfo?[AVPlayer.rateDidChangeOriginatingParticipantKey] as? UUID
            report("rate \(origin == nil ? "local" : "remote") \(player?.rate ?? 0)")
        }
    let jumps = center.publisher(for: AVPlayerItem.timeJumpedNotification).sink {
        let origin = $0.userInfo?[AVPlayerItem.timeJumpedOriginatingParticipantKey] as? UUID
        report("jump \(origin == nil ? "local" : "remote") \(player.currentTime().seconds)")
    }
    return [status, waits, rates, jumps]
}
