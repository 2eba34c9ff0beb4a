package import Foundation
import MeshWire

/// What released versions have stored, from `Tests/Recordings/VERSION`; it is never edited.
package enum Recording {
    package typealias Item = (name: String, bytes: [UInt8])

    package static let folder = URL(filePath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().appending(path: "Recordings")

    package static var versions: [String] {
        get throws { try FileManager.default.contentsOfDirectory(atPath: folder.path).sorted() }
    }

    /// Whether a version is `first` or a later one.
    package static func isVersion(_ version: String, atLeast first: String) -> Bool {
        version.compare(first, options: .numeric) != .orderedAscending
    }

    /// Returns the items of one file for each version, from the first that has its format.
    ///
    /// With `HUDDLE_RECORD=VERSION`, a file that this version lacks is first written from `record`.
    package static func load(
        _ file: String,
        since first: String = "1.0",
        record: () throws -> [Item]
    ) throws -> [[Item]] {
        if let version = ProcessInfo.processInfo.environment["HUDDLE_RECORD"] {
            let directory = folder.appending(path: version)
            let path = directory.appending(path: file)
            if !FileManager.default.fileExists(atPath: path.path) {
                try FileManager.default.createDirectory(
                    at: directory,
                    withIntermediateDirectories: true
                )
                try record().map { "\($0.name) \(hexadecimal($0.bytes))\n" }.joined()
                    .write(to: path, atomically: true, encoding: .utf8)
            }
        }
        return try versions.filter { isVersion($0, atLeast: first) }.map { version in
            let text = try String(
                contentsOf: folder.appending(path: "\(version)/\(file)"),
                encoding: .utf8
            )
            return try text.split(separator: "\n").map { line in
                let parts = line.split(separator: " ", omittingEmptySubsequences: false)
                guard parts.count == 2, let bytes = bytes(hexadecimal: String(parts[1])) else {
                    throw CocoaError(.fileReadCorruptFile)
                }
                return (String(parts[0]), bytes)
            }
        }
    }
}
