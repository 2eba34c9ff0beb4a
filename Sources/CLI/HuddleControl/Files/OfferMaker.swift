import Huddle
import MeshContent
import MeshStore
import MeshWire

/// Lists and hashes what a user sends, and puts it on offer.
actor OfferMaker {
    /// The sources that are being read, by their percent-encoded paths.
    private(set) var hashing: [String: FileList.Hashing] = [:]

    /// Returns the offer, the source, and the source's path without links.
    func offer(
        _ path: FilePath,
        to recipients: [NodeID],
        guest: String?,
        in sharing: FileSharing
    ) async throws -> (offer: Offer, source: FileSource, path: FilePath) {
        let key: String = path.percentEncoded
        defer { hashing[key] = nil }
        let real: FilePath = try path.resolved()
        if case .other = try real.kind() {
            throw ControlFailure(
                "file",
                "cannot send \(path.name): it is not a file or a folder",
                exit: 2
            )
        }
        let source: FileSource = try await Self.list(real)
        hashing[key] = FileList.Hashing(bytes: source.shape.size, bytesDone: 0)
        let name: FilePath = path.name.bytes.allSatisfy { $0 == 0x2e } ? real.name : path.name
        let file: Attachment = try await sharing.offer(
            source,
            name: "\(name)",
            metadata: Array(SafeText.clean(guest ?? "", toBytes: GuestList.nameBytes).utf8),
            to: recipients
        ) { done in
            Task { await self.noteHashed(done, of: key) }
        }
        return (Offer(file), source, real)
    }

    /// Explains why a file was not sent.
    static func failure(_ error: any Error, sending path: FilePath) -> ControlFailure {
        if case JournalError.quotaExceeded(_, let limit) = error {
            return ControlFailure(
                "file",
                "cannot send \(path.name): \(limit) offers still wait for their recipients",
                hint: "send a folder instead, or withdraw some with 'huddle files rm'",
                details: ["offerLimit": .count(limit)]
            )
        }
        let isInput: Bool = error is FileError || error is ContentSourceError
        return error as? ControlFailure
            ?? ControlFailure("file", "cannot send \(path.name): \(error)", exit: isInput ? 2 : 1)
    }

    @concurrent
    private static func list(_ path: FilePath) async throws -> FileSource { try FileSource(path) }

    private func noteHashed(_ bytes: UInt64, of key: String) { hashing[key]?.bytesDone = bytes }
}
