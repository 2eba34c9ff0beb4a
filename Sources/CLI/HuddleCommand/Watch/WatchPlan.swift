import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleMedia
import HuddleText
import MeshFaults
import MeshPlayback
import MeshStore
import MeshTimeline
import MeshWire

/// What the command line of `huddle watch` asks for; every mistake in it shows before anything begins.
struct WatchPlan {
    /// What is to be played: files that are there, and addresses.
    let targets: [MediaTarget]
    /// The files of `--sub-file`.
    let subtitles: [FilePath]
    let shares: Bool
    var player = PlayerOptions()
    var settings = PlayerFollower.Settings()
    /// What the others shall wait for.
    var waits: [PlaybackRules.Wait] = []
    let invitation: Invitation?
    let name: String
    var faults: LinkConditions?
    let isOnLoopback: Bool
    let port: UInt16
    let interfaces: Set<String>?
    let isPrivate: Bool
    let isLeadOnly: Bool
    let wantsJSON: Bool
    /// The control socket of this user's node.
    let socket: String
    /// How browser guests connect, with `--web`.
    let guests: GuestAccess?

    init(_ invocation: Invocation) throws(Failure) {
        subtitles = try FilePath.arguments(invocation.all("--sub-file")).map {
            path throws(Failure) in
            guard (try? path.resolved()) != nil else {
                throw Failure(.unreadable("\(path)", "no such file"))
            }
            return path
        }
        shares = invocation.has("--share")
        targets = try Self.targets(invocation).map { [subtitles, shares] target in
            guard shares, case .file(let path, let own) = target else { return target }
            return .file(path, subtitles: own + subtitles)
        }
        wantsJSON = invocation.wantsJSON
        isOnLoopback = invocation.has("--loopback")
        port = try invocation.number("--port", in: 0...UInt16.max) ?? 0
        interfaces = try invocation.interfaces()
        isPrivate = invocation.has("--private")
        isLeadOnly = invocation.has("--lead")
        name = try RememberedName.chosen(invocation, try ControlSocketPath.places())
        invitation = try Self.invitation(invocation)
        socket = try ControlSocketPath.path(invocation)
        guests = try GuestAccess(invocation, enabledBy: "--web")
        player.isHeadless = invocation.has("--headless")
        (player.usesConfiguration, player.hasGroupKeys) = (true, true)
        if let command = invocation.value("--player") {
            let isPath: Bool = command.contains("/") && (try? FilePath(command).kind()) != nil
            let words: [String] =
                isPath ? [command] : command.split(separator: " ").map(String.init)
            (player.program, player.leadingArguments) = (
                words.first ?? "", Array(words.dropFirst())
            )
        }
        for option in invocation.all("--mpv-option") {
            guard let parts = option.wholeMatch(of: /(?s)(?:--)?(\w[^=]*)(?:=(.*))?/) else {
                throw .usage(
                    "--mpv-option takes KEY=VALUE, not '\(option.printable)'",
                    command: "watch"
                )
            }
            do {
                try player.set(String(parts.1), to: parts.2.map(String.init))
            } catch {
                throw .usage(error.description, command: "watch")
            }
        }
        if invocation.has("--insecure") { player.verifiesCertificates = false }
        player.outsideSocket = invocation.value("--player-socket")
        settings.offset = try Self.seconds("--offset", invocation, upTo: 86_400)
        settings.outputLatency = try Self.seconds("--delay", invocation, upTo: 2)
        for word in invocation.all("--wait-for") { waits.append(try Self.wait(word)) }
        faults = try invocation.faultConditions()
        // Other users can read a process's arguments, and a URL may have a password or a token.
        if invocation.operands.contains(where: { $0.contains("://") }) { overwriteArguments() }
    }

    private static func targets(_ invocation: Invocation) throws(Failure) -> [MediaTarget] {
        let words: [String] = invocation.operands
        if invocation.has("--share"), words.isEmpty || invocation.has("--private") {
            throw .usage(
                "--share needs a file, and cannot be combined with --private",
                command: "watch"
            )
        }
        guard !words.isEmpty else {
            let isInvited: Bool = invocation.has("--join") || invocation.has("--join-file")
            guard !isInvited, !ControlSocketPath.isServed else { return [] }
            throw .usage("'huddle watch' needs a FILE or URL, or --join CODE", command: "watch")
        }
        let named: [MediaTarget] = zip(words, FilePath.arguments(words)).map { word, path in
            word.hasPrefix("file://")
                ? .file(FilePath(percentEncoded: String(word.dropFirst(7))))
                : word.contains("://") ? .address(word) : .file(path)
        }
        do {
            return try MediaTarget.expand(
                named,
                limit: PlaybackState.playlistLimit,
                decode: Charset.decode
            )
        } catch {
            throw Failure(error)
        }
    }

    private static func invitation(_ invocation: Invocation) throws(Failure) -> Invitation? {
        let (word, path): (String?, String?) = (
            invocation.value("--join"), invocation.value("--join-file")
        )
        guard word == nil || path == nil else {
            throw .usage("--join and --join-file cannot be used together", command: "watch")
        }
        guard let text = try path.map(JoinCommand.readFile) ?? word else {
            if invocation.has("--at") { throw .usage("--at requires --join", command: "watch") }
            return nil
        }
        let addresses: [SocketAddress] = try invocation.peerAddresses()
        if let word {
            try JoinCommand.checkArgument(
                word,
                command: "watch",
                alternative: "use --join-file FILE"
            )
        }
        do {
            var invitation: Invitation = try Invitation(text)
            invitation.addresses = addresses
            return invitation
        } catch {
            throw Failure(error)
        }
    }

    private static func seconds(
        _ option: String,
        _ invocation: Invocation,
        upTo limit: Double
    ) throws(Failure) -> Duration {
        guard let text = invocation.value(option) else { return .zero }
        guard let seconds = Double(text), abs(seconds) <= limit else {
            throw .usage(
                "\(option) takes seconds from -\(Int(limit)) to \(Int(limit)), not "
                    + "'\(text.printable)'",
                command: "watch"
            )
        }
        return .nanoseconds(Int64(seconds * 1e9))
    }

    /// The reasons by short names, as a person types them.
    private static let reasons: KeyValuePairs<String, SuspensionReason> = [
        "stall": .stallRecovery, "break": .playingInterstitial, "person": .userActionRequired,
        "sound": .audioSessionInterrupted, "seek": .userIsChangingCurrentTime,
    ]

    private static func wait(_ word: String) throws(Failure) -> PlaybackRules.Wait {
        guard let reason = reasons.first(where: { $0.key == word })?.value else {
            let known = reasons.map(\.key).joined(separator: ", ")
            throw .usage(
                "--wait-for: unknown reason '\(word.printable)'; use one of \(known)",
                command: "watch"
            )
        }
        return PlaybackRules.Wait(reason)
    }
}

extension Failure {
    init(_ error: MediaItemError) {
        switch error {
        case .unreadable(let path, let why):
            self.init("file", "\(path.printable): \(why.printable)", exit: ExitCode.usage)
        case .empty(let path):
            self.init("file", "\(path.printable) is empty", exit: ExitCode.usage)
        case .noMedia(let path):
            self.init(
                "file",
                "there is no video or audio in \(path.printable)",
                exit: ExitCode.usage
            )
        case .tooMany(let limit):
            self.init("file", "a playlist has at most \(limit) items", exit: ExitCode.usage)
        case .refused(let address):
            self.init(
                "address",
                "\(address.printable): only files and http or https URLs are supported",
                exit: ExitCode.usage
            )
        case .noRoom: self.init("noRoom", "this node is no longer in a room")
        }
    }

    init(_ error: PlayerError) {
        self.init("player", error.commandDescription, exit: ExitCode.unsupported)
    }
}

extension PlayerError {
    /// The description, with the remedy that only the command line has.
    var commandDescription: String {
        guard case .untrustedCertificate = self else { return description }
        return description + " or use 'huddle watch --insecure'"
    }
}
