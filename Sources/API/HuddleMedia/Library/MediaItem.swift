import Foundation
package import Huddle
package import MeshStore
package import MeshTimeline
package import MeshWire

/// Something that this node can play: its own copy of what a session watches, or an address that all can open.
package struct MediaItem: Hashable, Sendable {
    /// What the player opens.
    package var source: PlayerSource
    /// What people are shown.
    package let title: String
    /// The name to compare with peers' copies; empty for a URL that has none.
    let fileName: String
    /// What the session knows it by.
    package let id: ItemID
    /// What the others are told of this copy; its duration is known once a player has it.
    package var card: ItemCard
    /// Whether the file was written to a moment ago, so that its end may be missing.
    package let isGrowing: Bool

    /// The bytes at the beginning, in the middle and at the end that tell two films apart.
    private static let sampleBytes = 1 << 20

    /// A file that the user named.
    ///
    /// Where it lies and what it is called differs between machines, so its identifier is made of what is in it.
    ///
    /// - Parameters:
    ///   - path: The file.
    ///   - port: The session, whose room keys the fingerprint.
    ///   - isPrivate: Whether the others are told nothing but the duration.
    /// - Throws: ``MediaItemError`` if it cannot be read.
    package init(
        file path: FilePath,
        in port: PlaybackPort,
        isPrivate: Bool = false
    ) async throws(MediaItemError) {
        let (sample, byteCount, changed) = try Self.sample(path)
        guard let fingerprint = await port.fingerprint(of: sample) else { throw .noRoom }
        let name: String = path.name.description
        source = PlayerSource(file: path)
        title = SafeText.clean(name, toBytes: ItemCard.titleBytes)
        fileName = title
        isGrowing = changed.timeIntervalSinceNow > -10
        if isPrivate {
            id = Self.privateIdentifier()
            card = ItemCard()
        } else {
            id = Self.identifier("file:\(fingerprint)")
            card = ItemCard(title: title, byteCount: byteCount, fingerprint: fingerprint)
        }
    }

    /// An `http` or `https` URL.
    ///
    /// Peers get its file name and a keyed hash, or neither if `isPrivate` is set.
    package init(
        address: String,
        in port: PlaybackPort,
        isPrivate: Bool = false
    ) async throws(MediaItemError) {
        source = try Self.check(address: address)
        let url = RedactedURL(address)
        guard let hash = await port.fingerprint(of: Array(url.resource.utf8)) else { throw .noRoom }
        title = SafeText.clean(url.text, toBytes: ItemCard.titleBytes)
        fileName = SafeText.clean(url.fileName, toBytes: ItemCard.titleBytes)
        id = isPrivate ? Self.privateIdentifier() : Self.identifier("url:\(hash)")
        card = isPrivate ? ItemCard() : ItemCard(title: fileName)
        isGrowing = false
    }

    package init(
        _ target: MediaTarget,
        in port: PlaybackPort,
        isPrivate: Bool
    ) async throws(MediaItemError) {
        switch target {
        case .address(let address):
            try await self.init(address: address, in: port, isPrivate: isPrivate)
        case .file(let path, let subtitles):
            try await self.init(file: path, in: port, isPrivate: isPrivate)
            source.subtitles = subtitles.map { PlayerSource(file: $0) }
        }
    }

    /// Returns the player's source for a URL, or throws if the URL is not supported.
    @discardableResult
    package static func check(address: String) throws(MediaItemError) -> PlayerSource {
        do {
            return try PlayerSource(address: address)
        } catch {
            throw .refused(RedactedURL(address).text)
        }
    }

    private static func privateIdentifier() -> ItemID {
        identifier("private:\(UInt64.random(in: .min ... .max))")
    }

    private static func identifier(_ text: String) -> ItemID {
        guard let id = ItemID(text) else { preconditionFailure("'\(text)' fits an identifier") }
        return id
    }

    /// Size and parts of a file: equal films have equal ones, whatever they are called.
    private static func sample(
        _ path: FilePath
    ) throws(MediaItemError) -> (bytes: [UInt8], byteCount: UInt64, changed: Date) {
        do throws(FileError) {
            let file: FilePath = try path.resolved()
            if case .file(let size, let seconds) = try file.kind(), size > 0 {
                var writer = ByteWriter()
                writer.write(size)
                let part = UInt64(sampleBytes)
                for start in [0, size / 2, size > part ? size - part : 0] {
                    writer.write(try file.read(sampleBytes, at: start))
                }
                return (writer.bytes, size, Date(timeIntervalSince1970: Double(seconds)))
            }
        } catch {
            throw MediaItemError(error, path)
        }
        throw .empty("\(path)")
    }
}

/// Why something cannot be played.
package enum MediaItemError: Error, Hashable, Sendable {
    /// The file is not there or not readable, and why.
    case unreadable(String, String)
    /// It has no byte.
    case empty(String)
    /// A folder or a playlist names nothing that can be played.
    case noMedia(String)
    /// There are more items than a playlist holds.
    case tooMany(limit: Int)
    /// It is neither `http` nor `https`.
    case refused(String)
    /// This node is in no room.
    case noRoom

    init(_ error: FileError, _ path: FilePath) {
        self = .unreadable(
            "\(path)",
            error.code == ENOENT ? "no such file" : "cannot read the file"
        )
    }
}
