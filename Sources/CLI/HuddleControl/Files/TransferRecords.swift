import Foundation
import Huddle
import MeshStore

/// What this node has decided about each transfer, kept in a JSON file so that a restart resumes it.
struct TransferRecords {
    struct Record: Codable {
        var state: FileState
        /// Percent-encoded: the file once it is complete, and before that its folder.
        var path: String?
        /// The partial download, percent-encoded.
        var part: String?
        var failure: String?
        var date: Date = Date()
    }

    /// How long the record and partial download of a transfer outlast its disappearance from the room.
    private static let lifetime: TimeInterval = 7 * 86_400

    private let file: URL
    private var records: [String: Record]

    init(folder: String) {
        file = URL(filePath: folder + "/transfers.json")
        records =
            (try? JSONDecoder().decode([String: Record].self, from: Data(contentsOf: file))) ?? [:]
    }

    subscript(id: String) -> Record? { records[id] }

    /// Deletes a partial download that no record names any more.
    mutating func set(_ record: Record?, for id: String) throws {
        let part: String? = exchange(&records[id], with: record)?.part
        if let part, !records.values.contains(where: { $0.part == part }) {
            FilePath(percentEncoded: part).remove()
        }
        try JSONEncoder().encode(records).write(to: file, options: .atomic)
    }

    func expired(keeping listed: Set<String>) -> [String] {
        records.filter {
            !listed.contains($0.key) && -$0.value.date.timeIntervalSinceNow > Self.lifetime
        }
        .map(\.key)
    }
}

/// A node's progress with its transfers, as it tells the senders: lines of `ID STATE BYTES`.
struct TransferReport {
    var entries: [String: (state: FileState, bytes: UInt64)] = [:]

    init() {}

    init(decoding bytes: [UInt8]) {
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            let words: [String] = line.split(separator: " ").map(String.init)
            guard words.count == 3, let bytes = UInt64(words[2]),
                let state = FileState.allCases.first(where: { $0.rawValue.prefix(1) == words[1] })
            else { continue }
            entries[words[0]] = (state, bytes)
        }
    }

    var encoded: [UInt8] {
        entries.sorted { $0.key < $1.key }.flatMap {
            "\($0.key) \($0.value.state.rawValue.prefix(1)) \($0.value.bytes)\n".utf8
        }
    }
}
