import MeshCrypto
import MeshTransport
import MeshWire

/// Looks for the node that has issued an invitation, and keeps the best reason why that has failed.
///
/// Each address is dialed once and the deadline is postponed once, so beacons and slow answers from
/// strangers can neither grow the search nor keep it going.
struct JoinSearch: Sendable {
    private static let addressLimit: Int = 64
    /// How long after a definite refusal another inviter with the same slot may still be found.
    private static let gracePeriod: Duration = .milliseconds(1500)

    private(set) var deadline: Instant
    /// A roster that has overtaken the grant.
    private(set) var earlyRoster: [UInt8]?

    private let target: JoinTarget
    private let storedRooms: [RoomID]
    private let timeout: Duration
    private var isExtended: Bool = false
    /// The dials that have not failed yet.
    private var dials: [DialID] = []
    private var triedAddresses: [SocketAddress] = []
    private var bestFailure: AdmissionFailure = .notFound
    /// The protocol version of an inviter that this node cannot talk to.
    private var otherVersion: UInt8?

    /// Starts a search, and dials `addresses` and those that the invitation names.
    init(
        for target: JoinTarget,
        at addresses: [SocketAddress],
        storedRooms: [RoomID],
        timeout: Duration,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        self.target = target
        self.storedRooms = storedRooms
        self.timeout = timeout
        deadline = now + timeout
        var hints: [SocketAddress] = addresses
        switch target {
        case .code(let code, let near):
            endpoint.allowTries(of: code)
            if let near { hints.append(near) }
        case .link(let link): hints += link.addresses
        }
        for address in hints { dial(address, beacon: nil, endpoint: &endpoint, now: now) }
    }

    /// The slot that discovery asks for; a link names none.
    var slot: UInt8? { if case .code(let code, _) = target { code.slot } else { nil } }

    /// The failure to report; an answer from a compatible inviter takes precedence over a version.
    var failure: AdmissionFailure {
        guard let otherVersion, !isRefused else { return bestFailure }
        return .incompatible(theirs: otherVersion)
    }

    /// Returns whether the node has a room's state, and so must resume it instead of joining as a newcomer.
    func hasStored(_ room: RoomID) -> Bool { storedRooms.contains(room) }

    func isAnswered(_ endpoint: borrowing Endpoint) -> Bool {
        for dial in dials where endpoint.isAnswered(dial) { return true }
        return false
    }

    /// Dials an address, unless its beacon announces another kind of invitation.
    mutating func dial(
        _ address: SocketAddress,
        beacon: InviteBeacon?,
        endpoint: inout Endpoint,
        now: Instant
    ) {
        guard !triedAddresses.contains(address), triedAddresses.count < Self.addressLimit else {
            return
        }
        let inviter: DialTarget
        switch target {
        case .code(let code, _):
            if let beacon, beacon.slot != code.slot || beacon.mode != .code { return }
            inviter = .code(code, inviteID: beacon?.invite, address: address)
        case .link(let link):
            if let beacon, !beacon.offersLink, beacon.mode != .link { return }
            inviter = .link(link, address: address)
        }
        triedAddresses.append(address)
        dials.append(endpoint.dial(inviter, isLimited: beacon != nil, now: now))
        assert(dials.count <= triedAddresses.count, "each dial has an address of its own")
    }

    mutating func recordFailure(of dial: DialID, _ failure: JoinFailure, now: Instant) {
        guard dials.contains(dial) else { return }
        dials.removeAll { $0 == dial }
        switch failure {
        case .unconfirmed, .triesSpent, .wrongPeer:
            // Strangers can use the same slot, so their silence must not hide the inviter's answer.
            if ![.roomFull, .ownInvite].contains(bestFailure) { bestFailure = .unconfirmed }
        case .roomFull: bestFailure = .roomFull
        case .selfDialed: bestFailure = .ownInvite
        case .unreachable, .notFound:
            if bestFailure == .notFound, let address = triedAddresses.first, isAddressed {
                bestFailure = .unreachable(address)
            }
        case .refused, .noRoom, .tooManyDials: break
        }
        if isRefused, dials.isEmpty { deadline = min(deadline, now + Self.gracePeriod) }
    }

    /// Notes a packet of another protocol version, if its sender may be the inviter.
    mutating func record(_ mismatch: VersionMismatch, isInviteBeacon: Bool) {
        guard isInviteBeacon || triedAddresses.contains(mismatch.address) else { return }
        otherVersion = mismatch.version
    }

    mutating func holdRoster(_ bytes: [UInt8]) { earlyRoster = bytes }

    /// Returns whether the time is up; an inviter that has begun to answer gets a second period.
    mutating func expire(_ endpoint: borrowing Endpoint, now: Instant) -> Bool {
        guard deadline <= now else { return false }
        guard !isExtended, isAnswered(endpoint) else { return true }
        // A handshake takes up to four round trips, each of which may be seconds long.
        deadline = now + timeout
        isExtended = true
        return false
    }

    consuming func cancel(_ endpoint: inout Endpoint, now: Instant) {
        for dial in dials { endpoint.cancelDial(dial, now: now) }
    }

    /// Whether somebody has answered, and said no.
    private var isRefused: Bool {
        switch bestFailure {
        case .notFound, .unreachable: false
        default: true
        }
    }

    /// Whether each address was named by a person, or has announced this very invitation.
    private var isAddressed: Bool {
        switch target {
        case .code: true
        case .link(let link): !link.addresses.isEmpty
        }
    }
}
