import Foundation
import Huddle
package import MeshStore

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
    /// Subtitle files to load with it.
    package var subtitles: [PlayerSource] = []
    /// Whether the bytes come from a peer, so that mpv must open nothing that they refer to.
    package var isUntrusted: Bool = false

    /// A file that the user named; a relative path begins in the working directory.
    ///
    /// An absolute path is never taken for an address, whatever its names look like.
    package init(file path: String) {
        self.init(file: FilePath(FileManager.default.currentDirectoryPath) / FilePath(path))
    }

    /// A file by its absolute path; JSON cannot carry a name that is not UTF-8, but a URL can.
    package init(file path: FilePath) {
        location = String(validating: path.bytes, as: UTF8.self) ?? "file://" + path.percentEncoded
        isRemote = false
    }

    /// An address that anybody may have named.
    ///
    /// - Throws: ``PlayerError/sourceRefused(_:)`` unless it is `http` or `https`, with a host and without a
    ///   character that an address cannot have.
    package init(address: String) throws(PlayerError) {
        let scheme = address.prefix { $0 != ":" }.lowercased()
        let rest = address.dropFirst(scheme.count)
        var authority: String = String(rest.dropFirst(3).prefix { !"/?#".contains($0) })
        let path: [UInt8] = Array(rest.dropFirst(3 + authority.count).utf8)
        if !authority.allSatisfy(\.isASCII), let url = URL(string: "http://\(authority)") {
            authority = String(url.absoluteString.dropFirst(7))
        }
        guard scheme == "http" || scheme == "https", rest.hasPrefix("://"), !authority.isEmpty,
            address.utf8.count <= 8192, path.allSatisfy({ $0 >= 0x20 && $0 != 0x7f }),
            authority.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f && $0 != UInt8(ascii: "\\") })
        else { throw .sourceRefused(SafeText.clean(RedactedURL(address).text, toBytes: 80)) }
        location =
            "\(scheme)://\(authority)"
            + FilePath.percentEncode(path, keeping: "%-._~:/?#[]@!$&'()*+,;=")
        isRemote = true
    }
}
