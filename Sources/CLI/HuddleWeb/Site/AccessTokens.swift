import HuddleConsole
import HuddleControl
import MeshNet
import MeshWire

/// 128 bits from the system's secure generator, in hexadecimal.
func randomToken() -> String { hexadecimal((0..<16).map { _ in UInt8.random(in: 0...255) }) }

/// Who may use the site.
///
/// All tokens expire together.
struct AccessTokens {
    enum Role: Equatable {
        case owner
        /// The holder of the guest link, who may only load the page and join.
        case visitor
        case guest(String)

        var guest: String? { if case .guest(let name) = self { name } else { nil } }
    }

    /// An open page is active at least every two seconds.
    private static let absence: Duration = .seconds(5)

    let owner: String = randomToken()
    let expiry: Instant
    private(set) var link: String = randomToken()
    private var guests: [String: (name: String, lastActive: Instant)] = [:]

    init(lifetime: Duration) { expiry = SystemClock.now() + lifetime }

    func guestNames(onlyPresent: Bool) -> [String] {
        guests.values.filter { !onlyPresent || SystemClock.now() - $0.lastActive < Self.absence }
            .map(\.name).sorted()
    }

    /// Returns a valid token's role, and notes that its holder is active.
    mutating func authenticate(_ token: String) -> Role? {
        guard SystemClock.now() < expiry else { return nil }
        guests[token]?.lastActive = SystemClock.now()
        // Hashing keeps the time of the comparison independent of a guess's prefix.
        return [owner: .owner, link: .visitor][token] ?? guests[token].map { .guest($0.name) }
    }

    /// Issues a personal token.
    ///
    /// An absent guest gives way if the name is needed or the list is full.
    mutating func admit(_ name: String) throws(HTTPError) -> String {
        guard (1...GuestList.nameBytes).contains(name.utf8.count), name == name.printable,
            !name.allSatisfy(\.isWhitespace)
        else {
            throw HTTPError(400, "enter a name of at most 64 bytes, without control characters")
        }
        let present: [String] = guestNames(onlyPresent: true)
        guard !present.contains(name) else { throw HTTPError(409, "that name is taken") }
        guard present.count < GuestList.limit else {
            throw HTTPError(503, "there are already \(GuestList.limit) guests")
        }
        guests = guests.filter { $0.value.name != name }
        if guests.count >= GuestList.limit,
            let oldest = guests.min(by: { $0.value.lastActive < $1.value.lastActive })
        {
            guests[oldest.key] = nil
        }
        let token: String = randomToken()
        guests[token] = (name, SystemClock.now())
        return token
    }

    /// Removes one guest, or all for `nil`, and replaces the link so that they cannot return.
    mutating func revoke(guest name: String?) {
        guests = guests.filter { name != nil && $0.value.name != name }
        link = randomToken()
    }
}
