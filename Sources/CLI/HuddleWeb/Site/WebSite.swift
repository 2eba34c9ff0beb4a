import Glibc
package import Huddle
import HuddleClient
package import HuddleConsole
import HuddleControl
import MeshNet
package import MeshStore
import MeshWire
import Synchronization

/// The room's web page: a listener for the owner, one for guests, and the node that acts for them.
@MainActor
package final class WebSite {
    /// An invitation for a temporary node, and the interfaces that it must keep to.
    package typealias ProgramInvitation = (link: String, interfaces: Set<String>?)
    private typealias Listener = (endpoint: WebEndpoint, server: HTTPServer)

    private let lifetime: Duration
    private let access: SharedTokens
    private let spool: FileSpool
    private let downloads: GuestDownloads = GuestDownloads()
    private let playback: PlaybackBridge
    private let host: NodeMonitor
    private let feeds: [EventFeed]
    private let gatewaySocket: String
    private let isForFilm: Bool
    private var owner: Listener?
    private var guests: Listener?
    private var gateway: GatewayNode?
    /// Whether guests have lost access with a room, and no other room has been entered since.
    private var isBetweenRooms: Bool = false
    private var supervisor: Task<Void, Never>?

    /// Starts to listen.
    ///
    /// `socket` is the control socket of the host's node, which the owner's page shows; the site of a film has none.
    /// Uploads are saved in `downloads`, and `onUpload` gets a sentence about each.
    package init(
        socket: String?,
        owner: WebEndpoint?,
        guests: WebEndpoint?,
        places: Places,
        downloads: FilePath,
        lifetime: Duration = .seconds(12 * 3600),
        onUpload: @escaping @Sendable (String) -> Void
    ) throws(Failure) {
        (self.lifetime, access, spool) = (
            lifetime, SharedTokens(lifetime: lifetime), FileSpool(in: places, downloads: downloads)
        )
        gatewaySocket = "\(places.runtime)/web-\(getpid()).sock"
        isForFilm = socket == nil
        host = NodeMonitor(socket: socket ?? "", isForOwner: true)
        let guestMonitor: NodeMonitor = NodeMonitor(socket: gatewaySocket, isForOwner: false)
        feeds = [host.feed, guestMonitor.feed]
        playback = PlaybackBridge(feeds: feeds)
        self.owner = try listen(at: owner, host, log: onUpload)
        self.guests = try listen(at: guests, guestMonitor, log: onUpload)
        if socket != nil { host.start() }
        if guests != nil { guestMonitor.start() }
    }

    package var ownerURL: String? { url(of: owner, token: access.tokens.withLock(\.owner)) }
    package var guestURL: String? { url(of: guests, token: access.tokens.withLock(\.link)) }
    package var fingerprint: String? { guests?.endpoint.certificate?.fingerprint }
    package var secondsLeft: Int64 {
        (access.tokens.withLock(\.expiry) - SystemClock.now()).components.seconds
    }

    package func revokeGuests() { access.tokens.withLock { $0.revoke(guest: nil) } }

    /// Keeps the gateway in the room until ``stop()``.
    ///
    /// Calls `onNewLinks` at first, and when a link is replaced.
    package func start(
        name: String,
        onNewLinks: @escaping () -> Void,
        log: @escaping (String) -> Void,
        invite: @escaping () async throws -> ProgramInvitation
    ) {
        supervisor = Task {
            var (link, failure): (String?, String?) = (nil, nil)
            repeat {
                do {
                    try await updateGateway(name: name, log: log, invite: invite)
                    failure = nil
                } catch {
                    let message: String = (error as? Failure)?.message ?? "\(error)"
                    if exchange(&failure, with: message) != message, !Task.isCancelled {
                        log("cannot enter the room for browsers: \(message); retrying")
                    }
                }
                let current: String = access.tokens.withLock {
                    if SystemClock.now() >= $0.expiry { $0 = AccessTokens(lifetime: lifetime) }
                    return $0.link
                }
                if link != current {
                    if link != nil { log("the previous link has expired or was revoked") }
                    link = current
                    onNewLinks()
                }
                publishAccess()
            } while (try? await Task.sleep(for: .milliseconds(failure == nil ? 250 : 1000))) != nil
        }
    }

    /// Revokes the guests' links for good, and gives their pages the time to show that.
    package func dismissGuests() async {
        supervisor?.cancel()
        revokeGuests()
        await supervisor?.value
        await gateway.take()?.stop()
        try? await Task.sleep(for: .seconds(2))
    }

    /// Tells the pages that the host has quit, and leaves the room.
    package func stop() async {
        for feed in feeds { feed.publish("isOver", true) }
        let delivery: Task<Void, Never> = Task { try? await Task.sleep(for: .milliseconds(200)) }
        supervisor?.cancel()
        await supervisor?.value
        await gateway.take()?.stop()
        spool.folder.remove()
        await delivery.value
    }

    private func listen(
        at endpoint: WebEndpoint?,
        _ monitor: NodeMonitor,
        log: @escaping @Sendable (String) -> Void
    ) throws(Failure) -> Listener? {
        guard let endpoint else { return nil }
        let actions: Actions = Actions(
            monitor: monitor,
            access: access,
            spool: spool,
            downloads: downloads,
            playback: playback,
            log: log
        )
        let router: Router = Router(endpoint, actions: actions)
        let server: HTTPServer = try endpoint.listen { router.handle($0) }
        return (endpoint, server)
    }

    private func url(of listener: Listener?, token: String) -> String? {
        listener.map { $0.endpoint.url(port: $0.server.port, token: token) }
    }

    /// Without guests, the gateway would only clutter the mesh, unless there is a film to stream.
    private func updateGateway(
        name: String,
        log: (String) -> Void,
        invite: () async throws -> ProgramInvitation
    ) async throws {
        let isNeeded: Bool = guests != nil || host.isFilmPlaying
        let hasLeft: Bool = await gateway?.hasLeft == true || host.takeDeparture()
        // Guests were invited to one room only.
        if hasLeft, guests != nil, !exchange(&isBetweenRooms, with: true) {
            log("guests have lost access: this machine is no longer in the room that they joined")
            revokeGuests()
        }
        if hasLeft || !isNeeded { await gateway.take()?.stop() }
        if gateway == nil, isNeeded {
            gateway = try await GatewayNode(
                name: name,
                invitation: invite(),
                isForFilm: isForFilm,
                folder: spool.folder,
                socket: gatewaySocket,
                playback: playback
            )
            downloads.attach(to: gateway?.control.daemon)
            isBetweenRooms = false
        }
        gateway?.guests = access.tokens.withLock { $0.guestNames(onlyPresent: true) }
    }

    private func publishAccess() {
        guard let guestURL else { return }
        let names: [String] = access.tokens.withLock { $0.guestNames(onlyPresent: false) }
        host.feed.publish(
            "access",
            .record([
                "url": .string(guestURL),
                "qr": JSON(encoding: QRCode(encoding: guestURL)?.rows ?? []),
                "fingerprint": fingerprint.map(JSON.string), "guests": JSON(encoding: names),
            ])
        )
    }
}
