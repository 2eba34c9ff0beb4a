import Huddle
import HuddleClient
import MeshContent
import MeshStore
import MeshWire

/// Lists and hashes what a user sends.
actor OfferMaker {
    /// A hashed source, and its path without links.
    typealias Prepared = (draft: FileSharing.Draft, path: FilePath)

    /// The most bytes whose hashing may delay the offer of a batch's first file.
    private static let batchBytes: UInt64 = 32 << 20

    /// The sources that are being read, by their percent-encoded paths.
    private(set) var hashing: [String: FileList.Hashing] = [:]

    /// Prepares the first path, and as many of the next ones as are small files that can be read.
    func prepare(
        _ paths: [FilePath],
        to recipients: [NodeID],
        guest: String?,
        in sharing: FileSharing
    ) async throws -> [Prepared] {
        var batch: [Prepared] = [
            try await prepare(paths[0], to: recipients, guest: guest, in: sharing)
        ]
        var bytes: UInt64 = 0
        for path in paths.dropFirst() {
            guard case .file(let size, _)? = try? path.resolved().kind(),
                size <= Self.batchBytes - bytes,
                let next = try? await prepare(path, to: recipients, guest: guest, in: sharing)
            else { break }
            batch.append(next)
            bytes += size
        }
        return batch
    }

    private func prepare(
        _ path: FilePath,
        to recipients: [NodeID],
        guest: String?,
        in sharing: FileSharing
    ) async throws -> Prepared {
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
        let draft: FileSharing.Draft = try await sharing.prepare(
            source,
            name: "\(name)",
            metadata: Array(SafeText.clean(guest ?? "", toBytes: GuestList.nameBytes).utf8),
            to: recipients
        ) { done in
            Task { await self.noteHashed(done, of: key) }
        }
        return (draft, real)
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
