import Huddle
import HuddleConsole
import HuddleControl
import HuddleMedia
import MeshFaults
import MeshPlayback
import MeshTimeline
import MeshWire

/// What the command line of `huddle watch` asks for; every mistake in it shows before anything begins.
struct WatchPlan {
    /// What is to be played: files that are there, and addresses.
    let targets: [String]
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

    init(_ invocation: Invocation) throws(Failure) {
        targets = invocation.operands
        for target in targets { try Self.check(target) }
        wantsJSON = invocation.wantsJSON
        isOnLoopback = invocation.has("--loopback")
        port = try invocation.number("--port", in: 0...UInt16.max) ?? 0
        interfaces = try invocation.interfaces()
        isPrivate = invocation.has("--private")
        isLeadOnly = invocation.has("--lead")
        name = try RememberedName.chosen(invocation, try ControlSocketPath.places())
        invitation = try Self.invitation(invocation)
        player.isHeadless = invocation.has("--headless")
        if invocation.has("--insecure") { player.verifiesCertificates = false }
        player.outsideSocket = invocation.value("--player-socket")
        settings.offset = try Self.seconds("--offset", invocation, upTo: 86_400)
        settings.outputLatency = try Self.seconds("--delay", invocation, upTo: 2)
        for word in invocation.all("--wait-for") { waits.append(try Self.wait(word)) }
        faults = try invocation.faultConditions()
    }

    /// Whether this is an address of the web and no file.
    static func isAddress(_ target: String) -> Bool { target.contains("://") }

    private static func check(_ target: String) throws(Failure) {
        do throws(MediaItemError) {
            if isAddress(target) {
                try MediaItem.check(address: target)
            } else {
                try MediaItem.check(file: target)
            }
        } catch {
            throw Failure(error)
        }
    }

    private static func invitation(_ invocation: Invocation) throws(Failure) -> Invitation? {
        guard let text = invocation.value("--join") else {
            if invocation.has("--at") { throw .usage("--at requires --join", command: "watch") }
            return nil
        }
        let addresses: [SocketAddress] = try invocation.peerAddresses()
        try JoinCommand.refuseReusableLink(text, command: "watch")
        overwriteArguments()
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
        case .directory(let path):
            self.init(
                "file",
                "\(path.printable) is a directory",
                hint: "to play the files in it, run: huddle watch \(path.printable)/*",
                exit: ExitCode.usage
            )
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
        self.init("player", error.description, exit: ExitCode.unsupported)
    }
}
