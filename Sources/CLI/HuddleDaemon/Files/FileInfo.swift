import Huddle
package import MeshStore

/// What a node does with files that are sent to it.
package struct AcceptPolicy: Sendable {
    package enum Mode: String, CaseIterable, Sendable {
        case none, ask, all
    }

    package let mode: Mode
    package let folder: FilePath

    package init(mode: Mode, folder: FilePath) { (self.mode, self.folder) = (mode, folder) }
}

/// Where a transfer stands at one node.
package enum FileState: String, CaseIterable, Codable, Sendable {
    case offered, receiving, complete, declined, failed
    /// Accepted, but nobody in reach has the missing parts.
    case waiting
}

/// A file or folder that was sent to the room.
package struct FileInfo: Codable, Sendable {
    package struct Recipient: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package let state: FileState
        package let bytesDone: UInt64
        /// Whether it is in the room, or was a moment ago.
        package let isReachable: Bool
        /// The name with the start of the fingerprint, if another member has the same name.
        package var label: String?
    }

    package let id: String
    package let name: String
    package let bytes: UInt64
    /// The number of files, if it is a folder.
    package let files: Int?
    package let from: String
    package let isLocal: Bool
    package let state: FileState
    package let bytesDone: UInt64
    /// The file once it is complete, and before that its folder.
    package var path: String?
    package let failure: String?
    /// `from` with the start of the fingerprint, if another member has the same name.
    package var label: String?
    /// `path` with percent-encoding, if it is not UTF-8.
    package var encodedPath: String?
    /// The others' progress, on the sender.
    package var recipients: [Recipient] = []
    /// The outward links and special files that were left out; only in the response to `files.send`.
    package var skipped: [String]?
    /// Why other entries were left out; only in that response.
    package var unreadable: [String]?
    /// What this node's disk could not store as it was sent.
    package var notes: [String]?
    /// Present if the offer has ended; only in a list that was requested by IDs.
    package var isWithdrawn: Bool?
}

extension FileInfo {
    init(
        _ offer: Offer,
        from sender: (name: String, label: String?),
        isLocal: Bool,
        progress: ProgressReports.Entry,
        record: TransferRecords.Record?
    ) {
        (id, name, bytes) = (offer.id, offer.name, offer.attachment.size)
        (files, self.isLocal) = (offer.attachment.fileCount, isLocal)
        (from, label) = (sender.name, sender.label)
        (state, bytesDone) = (progress.state, progress.bytes)
        path = record?.location?.description
        (failure, notes) = (record?.failure, record?.notes)
        if path.map({ FilePath($0).percentEncoded }) != record?.path { encodedPath = record?.path }
    }
}

/// An offer as a notification or `status` names it.
package struct OfferSummary: Codable, Sendable {
    package let id: String
    package let name: String
    package let from: String

    /// Joins the last three of `count` names.
    package static func list(_ names: [String], of count: Int) -> String {
        names.suffix(3).joined(separator: ", ") + (count > 3 ? " and \(count - 3) more" : "")
    }
}

/// The response to a request about one file.
package struct FileReply: Codable, Sendable {
    package let file: FileInfo
    /// The offers that `files.send` has made of the leading paths of its `more`.
    package var more: [FileInfo]?
}

/// The response to `files.list`.
package struct FileList: Codable, Sendable {
    package struct Hashing: Codable, Sendable {
        package let bytes: UInt64
        package var bytesDone: UInt64
    }

    package let files: [FileInfo]
    /// The sources that are being read, by their percent-encoded paths.
    package let hashing: [String: Hashing]
}
