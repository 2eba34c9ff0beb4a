package import Huddle
import HuddleClient
package import HuddleConsole
package import HuddleMedia
import MeshContent
import MeshStore
import MeshTimeline
package import MeshWire

/// Offers this viewer's films to the others, and streams theirs.
///
/// Films and subtitles are attachments of the session, whose metadata name their playlist item.
@MainActor
package final class SharedFilms {
    package nonisolated static let sessionName: String = "films"
    private static let filmType: String = "application/x-huddle-film"
    private static let subtitleType: String = "application/x-huddle-subtitle"
    private static let cacheBytes: Int = 512 << 20
    private static let readAhead: Int = 8 << 20
    private static let subtitleBytes: Int = 16 << 20
    private static let subtitleLimit: Int = 16

    private let sharing: FileSharing

    private var offered: [JournalAttachment] = []
    private var streamed: [JournalAttachment] = []
    private var streams: [ContentStream] = []

    private var wasAvailable: Bool = true

    package init(_ sharing: FileSharing) { self.sharing = sharing }

    package var isStreaming: Bool { !streamed.isEmpty }

    /// Calls `changed` whenever the shared films change, until the task is cancelled.
    package func follow(changed: () async -> Void) async {
        for await _ in await sharing.attachments() { await changed() }
    }

    /// Hashes a film and its subtitles, and offers them as `item`.
    package func offer(
        _ target: MediaTarget,
        as item: ItemID,
        progress: @escaping @Sendable (_ done: UInt64, _ total: UInt64) -> Void
    ) async throws(Failure) {
        guard case .file(let film, let named) = target else { return }
        let subtitles: [FilePath] =
            named + MediaTarget.sidecars(of: film).filter { !named.contains($0) }
        // The film comes last, so that a guest who sees it also sees its subtitles.
        for path in subtitles.prefix(Self.subtitleLimit) + [film] {
            do {
                let source: FileSource = try FileSource(path.resolved())
                guard source.fileCount == nil else { continue }
                let type: String = path == film ? Self.filmType : Self.subtitleType
                let draft: FileSharing.Draft = try await sharing.prepare(
                    source,
                    name: "\(path.name)",
                    type: type,
                    metadata: item.bytes
                ) {
                    progress($0, source.shape.size)
                }
                offered += try await sharing.offer([draft])
            } catch {
                throw Failure("file", "cannot share \(path.name): \(error)")
            }
        }
    }

    private var attachments: [JournalAttachment] {
        get async { await sharing.attachments().first { @Sendable _ in true } ?? [] }
    }

    package func film(for item: ItemID) async -> JournalAttachment? {
        await attachments.last { $0.type == Self.filmType && $0.metadata == item.bytes }
    }

    /// Streams a film in place of the previous one; returns it, followed by its subtitles.
    package func stream(_ film: JournalAttachment) async throws -> [ContentStream] {
        await closeStreams()
        var contents: Set<ContentID> = [film.content]
        let subtitles: [JournalAttachment] = await attachments.filter {
            $0.type == Self.subtitleType && ($0.sender, $0.metadata) == (film.sender, film.metadata)
                && $0.size <= Self.subtitleBytes && contents.insert($0.content).inserted
        }
        streamed = [film] + subtitles.prefix(Self.subtitleLimit)
        var opened: [ContentStream] = []
        defer { streams += opened }
        for file in streamed {
            opened.append(
                try await sharing.stream(file, capacity: Self.cacheBytes, readAhead: Self.readAhead)
            )
        }
        return opened
    }

    /// Stops streaming, and frees the caches.
    func closeStreams() async {
        streamed = []
        for stream in exchange(&streams, with: []) { await stream.close() }
    }

    /// Describes each file that can no longer be served, fetched or cached, once.
    package func takeFailures() async -> [String] {
        var lines: [String] = []
        if let film = streamed.first, case let isAvailable = await sharing.isAvailable(film),
            exchange(&wasAvailable, with: isAvailable), !isAvailable
        {
            lines.append(
                "the viewer who shares \(film.name) has gone; only the parts that others have cached will play"
            )
        }
        for file in offered + streamed {
            guard let error = await sharing.failure(of: file) else { continue }
            lines.append(
                "cannot \(offered.contains(file) ? "share" : "cache") \(file.name): \(error)"
            )
            offered.removeAll { $0 == file }
            streamed.removeAll { $0 == file }
        }
        return lines
    }
}
