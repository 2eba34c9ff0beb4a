import Huddle
import HuddleClient
import MeshWire

/// A file or folder that was sent to the room.
struct Offer: Sendable {
    let attachment: JournalAttachment
    /// The ID that users see, and the same as a number.
    let id: String
    let number: UInt32
    /// Includes all that a user has consented to, because the sender chooses the ID.
    let key: String

    init(_ file: JournalAttachment) {
        (attachment, number) = (file, UInt32(truncatingIfNeeded: file.id.words.0))
        id = String(String(file.id.words.0 | 1 << 63, radix: 16).suffix(8))
        key = "\(id) \(file.content.words) \(file.fileCount ?? -1) \(file.name)"
    }

    var name: String { attachment.name }
    var sender: NodeID { attachment.sender }

    /// The browser guest who uploaded it.
    var guest: String? {
        guard attachment.recipients.isEmpty, !attachment.metadata.isEmpty else { return nil }
        return String(decoding: attachment.metadata, as: UTF8.self)
    }
}

/// The offers that a node can see, oldest first, and the outcomes of the latest that have ended.
struct OfferList {
    private static let historyLimit: Int = 1024

    private(set) var current: [Offer] = []
    private var history: [FileInfo] = []

    /// Replaces the offers, and returns the difference.
    mutating func update(_ files: [JournalAttachment]) -> (added: [Offer], removed: [Offer]) {
        var known: [AttachmentID: Offer] = [:]
        for offer in current { known[offer.attachment.id] = offer }
        var added: [Offer] = []
        current = files.map { file in
            if let index = known.index(forKey: file.id), known[index].value.attachment == file {
                return known.remove(at: index).value
            }
            added.append(Offer(file))
            return added[added.count - 1]
        }
        return (added, known.values.sorted { $0.key < $1.key })
    }

    /// Keeps an outcome for a command that has not read it yet.
    mutating func remember(_ outcome: FileInfo) {
        history.append(outcome)
        if history.count > Self.historyLimit { history.removeFirst() }
    }

    func outcomes(of ids: Set<String>) -> [FileInfo] { history.filter { ids.contains($0.id) } }

    /// Returns the offer with an ID, the newest with a name, or the only one whose ID starts so.
    ///
    /// Among offers of one name, those of `own` count last.
    func find(_ text: String, own: NodeID? = nil) throws(ControlFailure) -> Offer {
        var matches: [Offer] = current.filter { $0.id == text }
        if matches.isEmpty {
            let named: [Offer] = current.filter { $0.name == text || $0.name + "/" == text }
            if let newest = named.last(where: { $0.sender != own }) ?? named.last { return newest }
            matches = current.filter { text.count >= 3 && $0.id.hasPrefix(text) }
        }
        guard matches.count != 1 else { return matches[0] }
        throw ControlFailure(
            "noFile",
            "'\(text)' \(matches.isEmpty ? "is not the ID or name of a file" : "matches more than one file")",
            hint: "run 'huddle files list' to see their IDs",
            exit: 2
        )
    }
}
