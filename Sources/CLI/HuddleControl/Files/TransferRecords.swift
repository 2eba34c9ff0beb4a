import Foundation
package import Huddle
import MeshCrypto
package import MeshStore

extension Places {
    /// Where `huddle send -` keeps its input, in a folder each, for as long as it is on offer.
    package var outgoing: FilePath { FilePath(cache + "/outgoing") }

    fileprivate var transfers: FilePath { FilePath(state + "/transfers.json") }

    /// Whether any transfer is on record.
    package var hasTransfers: Bool { (try? transfers.read(3))?.count == 3 }
}

/// What this node has decided about each transfer, kept in a JSON file so that a restart resumes it.
struct TransferRecords {
    struct Record: Codable {
        var state: FileState
        /// Percent-encoded: the file once it is complete, and before that its folder.
        var path: String?
        /// The partial download or the copy of a pipe, percent-encoded; it is deleted with the record.
        var part: String?
        var failure: String?
        var date: Date = Date()
        /// What the disk could not store as it was sent.
        var notes: [String]?
        /// The name of the file that holds a folder's index.
        var index: String?

        /// Whether it is dropped, with its partial download, when its offer is not listed.
        var isOld: Bool { -date.timeIntervalSinceNow > 7 * 86_400 }
    }

    private let file: URL
    private let indexes: FilePath
    private var records: [String: Record]
    /// The records as members of a JSON object, so that a change encodes only its own.
    private var encoded: [String: Data] = [:]
    private var hasChanges: Bool = false

    /// Also deletes the input that interrupted runs of `huddle send -` have left.
    init(in places: Places) {
        file = URL(filePath: "\(places.transfers)")
        indexes = FilePath(places.state + "/transfers")
        records =
            (try? JSONDecoder().decode([String: Record].self, from: Data(contentsOf: file))) ?? [:]
        let used: Set<String?> = Set(records.values.map(\.part))
        for path in ((try? places.outgoing.names()) ?? []).map({ places.outgoing / $0 }) {
            guard !used.contains(path.percentEncoded), let made = try? FileAttributes(of: path),
                Date().timeIntervalSince1970 - Double(made.seconds) > 86_400
            else { continue }
            path.remove()
        }
    }

    subscript(offer: Offer) -> Record? { records[offer.key] }

    /// Deletes the files that no record names any more.
    mutating func set(_ record: Record?, for key: String) {
        let old: Record? = exchange(&records[key], with: record)
        (encoded[key], hasChanges) = (nil, hasChanges || old != nil || record != nil)
        if let part = old?.part, !records.values.contains(where: { $0.part == part }) {
            FilePath(percentEncoded: part).remove()
        }
        if let index = old?.index, index != record?.index { (indexes / FilePath(index)).remove() }
    }

    /// Forgets the old transfers that are not listed.
    mutating func expire(keeping listed: [Offer]) {
        let keys: Set<String> = Set(listed.map(\.key))
        for (key, record) in records where !keys.contains(key) && record.isOld {
            set(nil, for: key)
        }
    }

    /// Writes the changes.
    mutating func flush() throws {
        guard exchange(&hasChanges, with: false) else { return }
        for (key, record) in records where encoded[key] == nil {
            encoded[key] = try JSONEncoder().encode([key: record]).dropFirst().dropLast()
        }
        var text: Data = Data("{".utf8)
        for member in encoded.values {
            if text.count > 1 { text.append(0x2c) }
            text.append(member)
        }
        text.append(0x7d)
        try text.write(to: file, options: .atomic)
    }

    /// Stores the index of a folder, and returns its name for a record.
    func storeIndex(of source: FileSource) throws -> String? {
        guard let index = source.index else { return nil }
        let name: String = UUID().uuidString
        try FileManager.default.createDirectory(
            atPath: "\(indexes)",
            withIntermediateDirectories: true,
            attributes: [.posixPermissions: 0o700]
        )
        try Data(index).write(to: URL(filePath: "\(indexes)/\(name)"), options: .atomic)
        return name
    }

    /// Opens a complete file or folder in order to serve it again.
    @concurrent
    func source(at path: FilePath, index: String?) async throws -> FileSource {
        guard let index else { return try FileSource(path, isPlain: true) }
        let bytes: Data = try Data(contentsOf: URL(filePath: "\(indexes)/\(index)"))
        return try FileSource(path, index: Array(bytes))
    }
}
