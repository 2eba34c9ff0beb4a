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
///
/// Confined to the actor that owns it.
final class TransferRecords {
    struct Record: Codable {
        var state: FileState
        /// Percent-encoded: the file once it is complete, and before that its folder.
        var path: String?
        /// The partial download or the copy of a pipe, percent-encoded; it is deleted with the record.
        var part: String?
        var failure: String?
        /// When this node first found that its offer is not listed.
        var unlistedSince: Date?
        /// What the disk could not store as it was sent.
        var notes: [String]?
        /// The name of the file that holds a folder's index.
        var index: String?

        var location: FilePath? { path.map(FilePath.init(percentEncoded:)) }
    }

    /// How long a record and its partial download wait for their offer to be listed again.
    private static let retentionPeriod: TimeInterval = 7 * 86_400

    /// A message for the user if the file was damaged.
    let damage: String?
    /// Fires when a record has changed, or a download has progressed.
    let changes: Trigger = Trigger()
    private var file: StateFile
    private let indexes: FilePath
    private let log: @Sendable (String) -> Void
    private var records: [String: Record]
    /// The records as members of a JSON object, so that a change encodes only its own.
    private var encoded: [String: Data] = [:]
    private var hasChanges: Bool = false
    /// Whether the last write failed.
    private var isFailing: Bool = false
    private var hasNews: Bool = false

    /// Also deletes the input that interrupted runs of `huddle send -` have left.
    init(in places: Places, log: @escaping @Sendable (String) -> Void) {
        self.log = log
        file = StateFile("\(places.transfers)")
        indexes = FilePath(places.state + "/transfers")
        var decoded: [String: Record]?
        file.load {
            decoded = try? JSONDecoder().decode([String: Record].self, from: Data($0))
            return decoded != nil
        }
        (records, damage) = (decoded ?? [:], file.setAside())
        let used: Set<String?> = Set(records.values.map(\.part))
        for path in ((try? places.outgoing.names()) ?? []).map({ places.outgoing / $0 }) {
            guard !used.contains(path.percentEncoded), let made = try? FileAttributes(of: path),
                Date().timeIntervalSince1970 - Double(made.seconds) > 86_400
            else { continue }
            path.remove()
        }
    }

    subscript(offer: Offer) -> Record? { records[offer.key] }

    /// Returns whether a record was set since the last call.
    func takeNews() -> Bool { exchange(&hasNews, with: false) }

    func set(_ record: Record?, for offer: Offer) {
        set(record, for: offer.key)
        hasNews = true
        changes.fire()
    }

    /// Records and logs why this node cannot `action` an offer; returns `false` if it has no record.
    @discardableResult
    func fail(_ offer: Offer, toDo action: String, _ error: any Error) -> Bool {
        guard var record = self[offer] else { return false }
        (record.state, record.failure) = (.failed, "\(error)")
        set(record, for: offer)
        log("cannot \(action) \(offer.name): \(error)")
        return true
    }

    /// Deletes the files that no record names any more.
    private func set(_ record: Record?, for key: String) {
        let old: Record? = exchange(&records[key], with: record)
        (encoded[key], hasChanges) = (nil, hasChanges || old != nil || record != nil)
        if let part = old?.part, !records.values.contains(where: { $0.part == part }) {
            FilePath(percentEncoded: part).remove()
        }
        if let index = old?.index, index != record?.index { (indexes / FilePath(index)).remove() }
    }

    /// Forgets the transfers whose offers have been missing for too long.
    func expire(keeping listed: [Offer]) {
        let keys: Set<String> = Set(listed.map(\.key))
        for (key, var record) in records {
            let isListed: Bool = keys.contains(key)
            if isListed == (record.unlistedSince != nil) {
                record.unlistedSince = isListed ? nil : Date()
                set(record, for: key)
            } else if -(record.unlistedSince?.timeIntervalSinceNow ?? 0) > Self.retentionPeriod {
                set(nil, for: key)
            }
        }
    }

    /// Writes the changes, and also those that an earlier call could not write.
    func flush() {
        guard hasChanges else { return }
        do {
            try write()
            (hasChanges, isFailing) = (false, false)
        } catch {
            if !exchange(&isFailing, with: true) {
                log("cannot save the list of transfers: \(error)")
            }
        }
    }

    /// Returns the record of a complete file or folder, and stores a folder's index for it.
    func makeComplete(_ path: FilePath, _ source: FileSource) -> Record {
        var record: Record = Record(state: .complete, path: path.percentEncoded)
        do { record.index = try storeIndex(of: source) } catch {
            log("\(path.name) cannot be served after a restart: \(error.localizedDescription)")
        }
        return record
    }

    /// Where the index of a complete folder is.
    func indexFile(of offer: Offer) -> URL? {
        self[offer]?.index.map { URL(filePath: "\(indexes)/\($0)") }
    }

    private func write() throws {
        for (key, record) in records where encoded[key] == nil {
            encoded[key] = try JSONEncoder().encode([key: record]).dropFirst().dropLast()
        }
        var text: Data = Data("{".utf8)
        for member in encoded.values {
            if text.count > 1 { text.append(0x2c) }
            text.append(member)
        }
        text.append(0x7d)
        try file.write(text)
    }

    private func storeIndex(of source: FileSource) throws -> String? {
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
}
