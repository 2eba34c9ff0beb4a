public import Foundation

/// A program's own player, as ``AVDelegatingPlaybackCoordinator`` tells it what to do.
///
/// Each command has two spellings, of which a player implements one: `async`, or with a completion handler that
/// it calls when the command is done. The others wait for that, up to the command's due date.
public protocol AVPlaybackCoordinatorPlaybackControlDelegate: NSObjectProtocol, Sendable {
    /// Run from the command's position at the command's instant.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue playCommand: AVDelegatingPlaybackCoordinatorPlayCommand,
        completionHandler: @escaping () -> Void
    )
    /// Run from the command's position at the command's instant.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue playCommand: AVDelegatingPlaybackCoordinatorPlayCommand
    ) async

    /// Stand.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue pauseCommand: AVDelegatingPlaybackCoordinatorPauseCommand,
        completionHandler: @escaping () -> Void
    )
    /// Stand.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue pauseCommand: AVDelegatingPlaybackCoordinatorPauseCommand
    ) async

    /// Stand at a position.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue seekCommand: AVDelegatingPlaybackCoordinatorSeekCommand,
        completionHandler: @escaping () -> Void
    )
    /// Stand at a position.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue seekCommand: AVDelegatingPlaybackCoordinatorSeekCommand
    ) async

    /// Load for what comes.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue bufferingCommand: AVDelegatingPlaybackCoordinatorBufferingCommand,
        completionHandler: @escaping () -> Void
    )
    /// Load for what comes.
    func playbackCoordinator(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue bufferingCommand: AVDelegatingPlaybackCoordinatorBufferingCommand
    ) async
}

// Each spelling's default calls the other one, which must not go on for ever where neither is written.
extension AVPlaybackCoordinatorPlaybackControlDelegate {
    /// Calls the `async` spelling.
    public func playbackCoordinator<
        Command: AVDelegatingPlaybackCoordinatorPlaybackControlCommand
    >(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue command: Command,
        completionHandler: @escaping () -> Void
    ) {
        Spelling.asynchronous(command, completionHandler) {
            await self.obey(command, of: coordinator)
        }
    }

    /// Calls the spelling with a completion handler.
    public func playbackCoordinator<
        Command: AVDelegatingPlaybackCoordinatorPlaybackControlCommand
    >(
        _ coordinator: AVDelegatingPlaybackCoordinator,
        didIssue command: Command
    ) async {
        await Spelling.callback(command) {
            self.obey(command, of: coordinator, completionHandler: $0)
        }
    }

    /// Calls the `async` spelling for the command's kind, as the program wrote it.
    func obey(
        _ command: AVDelegatingPlaybackCoordinatorPlaybackControlCommand,
        of coordinator: AVDelegatingPlaybackCoordinator
    ) async {
        switch command {
        case let command as AVDelegatingPlaybackCoordinatorPlayCommand:
            await playbackCoordinator(coordinator, didIssue: command)
        case let command as AVDelegatingPlaybackCoordinatorPauseCommand:
            await playbackCoordinator(coordinator, didIssue: command)
        case let command as AVDelegatingPlaybackCoordinatorSeekCommand:
            await playbackCoordinator(coordinator, didIssue: command)
        case let command as AVDelegatingPlaybackCoordinatorBufferingCommand:
            await playbackCoordinator(coordinator, didIssue: command)
        default: break
        }
    }

    /// Calls the spelling with a completion handler for the command's kind, as the program wrote it.
    private func obey(
        _ command: AVDelegatingPlaybackCoordinatorPlaybackControlCommand,
        of coordinator: AVDelegatingPlaybackCoordinator,
        completionHandler: @escaping () -> Void
    ) {
        switch command {
        case let command as AVDelegatingPlaybackCoordinatorPlayCommand:
            playbackCoordinator(
                coordinator,
                didIssue: command,
                completionHandler: completionHandler
            )
        case let command as AVDelegatingPlaybackCoordinatorPauseCommand:
            playbackCoordinator(
                coordinator,
                didIssue: command,
                completionHandler: completionHandler
            )
        case let command as AVDelegatingPlaybackCoordinatorSeekCommand:
            playbackCoordinator(
                coordinator,
                didIssue: command,
                completionHandler: completionHandler
            )
        case let command as AVDelegatingPlaybackCoordinatorBufferingCommand:
            playbackCoordinator(
                coordinator,
                didIssue: command,
                completionHandler: completionHandler
            )
        default: completionHandler()
        }
    }
}

/// From one spelling of a command to the other.
private enum Spelling {
    typealias Command = AVDelegatingPlaybackCoordinatorPlaybackControlCommand

    /// The command that was handed on from its callback spelling because that was not written.
    @TaskLocal static var handedOn: ObjectIdentifier?

    /// Calls the `async` spelling for somebody who gave a completion handler.
    static func asynchronous(
        _ command: Command,
        _ completionHandler: @escaping () -> Void,
        _ body: @escaping @Sendable () async -> Void
    ) {
        // Called once, by the task alone.
        let completion = Completion(completionHandler)
        $handedOn.withValue(ObjectIdentifier(command)) {
            _ = Task {
                await body()
                completion.call()
            }
        }
    }

    /// Calls the spelling with a completion handler for somebody who waits.
    static func callback(_ command: Command, _ body: (@escaping () -> Void) -> Void) async {
        guard handedOn != ObjectIdentifier(command) else {
            complain(
                "the playback control delegate does not handle \(type(of: command)); "
                    + "implement the method for this command"
            )
            return
        }
        await withCheckedContinuation { continuation in
            let completion = Completion { continuation.resume() }
            body { completion.call() }
        }
    }
}

/// Says on stderr what a program's author has to know.
func complain(_ text: String) {
    FileHandle.standardError.write(Data("huddle: \(text)\n".utf8))
}
