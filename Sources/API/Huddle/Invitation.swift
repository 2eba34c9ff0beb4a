import MeshCrypto
package import MeshEngine
public import MeshWire

/// What opens a room to a guest: a short code or a link.
public struct Invitation: Sendable {
    package let target: JoinTarget
    /// Where to look for the inviter, besides discovery and the link's own addresses.
    package var addresses: [SocketAddress] = []

    package init(_ target: JoinTarget) {
        self.target = target
    }

    /// The invitation that `text` writes: `07-4K9QXMC` or `huddle:?v=1&…`.
    ///
    /// Throws ``JoinError/mistyped`` if it is none of these; a code with a typing error dies here, sends
    /// nothing and costs no guess. `near` is an address to ask besides what discovery finds.
    /// Quotation marks, spaces, any kind of dash and a surrounding `huddle` command are ignored.
    public init(_ text: String, near: SocketAddress? = nil) throws(JoinError) {
        guard text.utf8.count <= 4096 else { throw .mistyped }
        addresses = [near].compactMap(\.self)
        if let start = text.firstRange(of: /huddle:\?/.ignoresCase()) {
            let fields: Substring = text[start.upperBound...].prefix {
                $0.isASCII && !$0.isWhitespace && !"'\"`>)".contains($0)
            }
            let clean: Substring = fields.replacing("&amp;", with: "&").replacing(
                /[.,;]+$/,
                with: ""
            )
            guard let link = InviteLink("huddle:?" + clean) else { throw .mistyped }
            target = .link(link)
        } else {
            let word: Substring =
                text.firstRange(of: "join ").map { text[$0.upperBound...] } ?? text[...]
            // Full-width forms lie at a fixed distance from ASCII.
            let symbols: [Unicode.Scalar] = word.unicodeScalars.compactMap {
                (0xff01...0xff5e).contains($0.value) ? Unicode.Scalar($0.value - 0xfee0) : $0
            }.filter { $0.properties.isAlphabetic || $0.properties.numericType != nil }
            guard let code = InviteCode(String(String.UnicodeScalarView(symbols))) else {
                throw .mistyped
            }
            target = .code(code, near: nil)
        }
    }
}

/// An open invitation: a code and a link that admit guests together.
public struct Invite: Hashable, Sendable {
    /// The short code, `SS-XXXXXXC`.
    public let code: String
    /// The same as a link, with address hints.
    public let link: String
    /// The code's public slot, 0 to 99.
    public let slot: Int
    /// How long it stays open unless it is used.
    public let lifetime: Duration
    /// How many guests it still admits.
    public let uses: Int
    /// Whether the link outlasts the node's process.
    package var isLasting: Bool = false

    package static let useLimits: ClosedRange<Int> = 1...1000
    package static let lifetimeLimits: ClosedRange<Duration> = .seconds(1)...(.seconds(30 * 86_400))
}
