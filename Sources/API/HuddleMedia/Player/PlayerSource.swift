import Foundation
import Huddle

/// Something that a player may be told to open.
///
/// mpv opens more than media: `lavfi`, `edl`, `memory`, `av`, `fd` and `ytdl` addresses run filters, join files
/// or start programs, and `file:` reads what is here. So there are two kinds only, and no way to write another
/// one: a file that the user of this machine named, and an address of the web, which may come from a peer. What is
/// opened may name more in its turn; a list from the web may name nothing of this machine.
package struct PlayerSource: Hashable, Sendable {
    /// What is handed to the player: an absolute path, or an address.
    package let location: String
    /// Whether it is an address.
    package let isRemote: Bool

    /// A file that the user named; a relative path begins in the working directory.
    ///
    /// An absolute path is never taken for an address, whatever its names look like.
    package init(file path: String) {
        location =
            path.hasPrefix("/") ? path : FileManager.default.currentDirectoryPath + "/" + path
        isRemote = false
    }

    /// An address that anybody may have named.
    ///
    /// - Throws: ``PlayerError/sourceRefused(_:)`` unless it is `http` or `https`, with a host and without a
    ///   character that an address cannot have.
    package init(address: String) throws(PlayerError) {
        let scheme = address.prefix { $0 != ":" }.lowercased()
        let rest = address.dropFirst(scheme.count)
        guard scheme == "http" || scheme == "https", rest.hasPrefix("://"),
            let first = rest.dropFirst(3).first, first != "/", address.utf8.count <= 8192,
            address.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: "\\") })
        else { throw .sourceRefused(SafeText.clean(RedactedURL(address).text, toBytes: 80)) }
        location = address
        isRemote = true
    }
}
