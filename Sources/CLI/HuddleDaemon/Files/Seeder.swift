import Foundation
import Huddle
import MeshContent
import MeshStore
import MeshWire

/// Serves the complete files of this node, and notices those that can no longer be served.
struct Seeder {
    let records: TransferRecords
    let sharing: FileSharing

    /// Hashes a file or folder, and serves it if it is the offer's.
    func serve(_ offer: Offer, from path: FilePath) async throws {
        let source: FileSource = try await Self.open(path, index: records.indexFile(of: offer))
        try await sharing.serve(offer.attachment, from: source)
    }

    /// Returns the offers that are on record as complete, but whose source has changed or gone.
    func failures(among offers: () -> [Offer]) async -> [(offer: Offer, error: any Error)] {
        let errors: [ContentID: ContentSourceError] = await sharing.failures
        guard !errors.isEmpty else { return [] }
        return offers().compactMap { offer in
            guard records[offer]?.state == .complete else { return nil }
            return errors[offer.attachment.content].map { (offer, $0) }
        }
    }

    /// Makes this node's offers again if their session has ended while no member was running.
    ///
    /// It keeps trying, because the room may be full or unable to commit, and logs each new reason.
    func restoreOffers(log: (String) -> Void, on owner: isolated any Actor) async {
        var reasons: Set<String> = []
        repeat {
            do {
                return try await sharing.restoreOffers { records[Offer($0)]?.state == .complete }
            } catch {
                if !Task.isCancelled, reasons.insert("\(error)").inserted {
                    log("cannot offer this node's earlier files again yet: \(error)")
                }
            }
        } while (try? await sharing.session.node.pause(for: .seconds(1))) != nil
    }

    @concurrent
    private static func open(_ path: FilePath, index: URL?) async throws -> FileSource {
        guard let index else { return try FileSource(path, isPlain: true) }
        return try FileSource(path, index: Array(Data(contentsOf: index)))
    }
}
