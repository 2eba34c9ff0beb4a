import Huddle
import HuddleConsole
import HuddleControl
import MeshWire

/// Streams offers from the members that have them to the guests' browsers, without storing them.
@MainActor
final class GuestDownloads {
    /// One browser's use of a stream, which ends when this object goes.
    final class Lease: Sendable {
        /// How long a download waits for its next bytes, in steps of 2 ms.
        private static let waitLimit: Int = 15_000

        private let stream: ContentStream
        private let owner: GuestDownloads

        fileprivate init(_ stream: ContentStream, owner: GuestDownloads) {
            (self.stream, self.owner) = (stream, owner)
        }

        deinit { Task { [stream, owner] in await owner.release(stream) } }

        /// Differs for different bytes.
        var version: String { String(stream.attachment.content.words.0, radix: 16) }

        /// Waits for at least one byte at an offset.
        func read(at offset: UInt64) throws -> ArraySlice<UInt8> {
            guard offset < stream.attachment.size else { throw HTTPError(422, "it is damaged") }
            for _ in 0..<Self.waitLimit {
                if let bytes = try stream.read(at: offset) { return bytes }
                _ = waitReadable([], within: .milliseconds(2))
            }
            throw HTTPError(503, "nobody in the room has the rest of that file")
        }
    }

    private static let cacheBytes: Int = 16 << 20
    private static let readAhead: Int = 2 << 20
    private static let downloadLimit: Int = 64

    private weak var daemon: Daemon?
    private var count: Int = 0

    /// Fetches through the daemon of the node that acts for the guests, for as long as that exists.
    func attach(to daemon: Daemon?) { self.daemon = daemon }

    /// Starts to stream the offer with an ID.
    func open(_ id: String) async throws -> Lease {
        guard let (attachment, sharing) = try await daemon?.offer(id) else {
            throw HTTPError(503, "the host is not in the room")
        }
        guard await sharing.isAvailable(attachment) else {
            throw HTTPError(503, "nobody in the room has that file now")
        }
        let stream: ContentStream = try await sharing.stream(
            attachment,
            capacity: Self.cacheBytes,
            readAhead: Self.readAhead,
            isInMemory: true
        )
        let lease: Lease = Lease(stream, owner: self)
        count += 1
        guard count <= Self.downloadLimit else {
            throw HTTPError(503, "too many downloads are running; try again later")
        }
        return lease
    }

    private func release(_ stream: ContentStream) async {
        count -= 1
        await stream.close()
    }
}
