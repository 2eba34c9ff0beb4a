import Foundation
import MeshStore

/// Parses M3U and PLS playlists.
struct PlaylistParser {
    /// The folder of the playlist, where relative paths begin.
    let folder: FilePath
    let isPLS: Bool

    /// Returns `nil` for HLS, whose entries are segments of one film.
    ///
    /// `text` is the decoded form of `bytes`. A few accents are too little to detect a character
    /// set reliably, and names on a disk can be any bytes. So a file that is not found is also
    /// looked up by its stored name, unchanged and as Latin-1.
    func entries(of text: String, storedAs bytes: [UInt8]) -> [MediaTarget]? {
        guard !text.contains("#EXT-X-") else { return nil }
        let names: [[UInt8]] = locations(in: Array(text.utf8))
        // A path cannot hold the zero bytes of UTF-16.
        let stored: [[UInt8]] = bytes.contains(0) ? [] : locations(in: bytes)
        return zip(names, stored.count == names.count ? stored : names).map(target)
    }

    private func locations(in bytes: [UInt8]) -> [[UInt8]] {
        bytes.split { $0 == 0x0a || $0 == 0x0d }.compactMap { row in
            var line: ArraySlice<UInt8> = row.drop { $0 <= 0x20 }
            while let last = line.last, last <= 0x20 { line.removeLast() }
            if isPLS {
                guard line.map({ $0 | 0x20 }).starts(with: "file".utf8) else { return nil }
                line = line.drop { $0 != 0x3d }.dropFirst().drop { $0 <= 0x20 }
            }
            return line.isEmpty || line.first == 0x23 ? nil : Array(line)
        }
    }

    private func target(_ name: [UInt8], stored: [UInt8]) -> MediaTarget {
        let text: String = String(decoding: name, as: UTF8.self)
        if text.hasPrefix("file://") {
            return .file(FilePath(percentEncoded: String(text.dropFirst(7))))
        }
        if text.contains("://") { return .address(text) }
        let latin: [UInt8] = Array((String(bytes: stored, encoding: .isoLatin1) ?? text).utf8)
        // Lists from Windows have backslashes.
        let paths: [FilePath] = [name, stored, latin]
            .flatMap { spelling in [spelling, spelling.map { $0 == 0x5c ? 0x2f : $0 }] }
            .map { folder / FilePath($0) }
        return .file(paths.first { (try? $0.kind()) != nil } ?? paths[0])
    }
}
