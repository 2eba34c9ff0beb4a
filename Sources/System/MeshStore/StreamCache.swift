package import MeshContent
import Synchronization

/// The most recently fetched chunks of a stream, in an unnamed file that goes with the process.
package final class StreamCache: ChunkStorage {
    private struct Slots {
        var ofChunk: [Int: Int] = [:]
        var chunks: [Int?]
        var next: Int = 0
    }

    package let shape: ContentShape
    package var isMutable: Bool { false }
    private let file: ContentFile
    private let slots: Mutex<Slots>

    /// Holds at most `capacity` chunks.
    package init(shape: ContentShape, capacity: Int, in directory: String) throws(FileError) {
        let count: Int = max(min(capacity, shape.chunks), 1)
        self.shape = shape
        file = try ContentFile(
            in: directory,
            shape: ContentShape(size: UInt64(count * ContentLimits.chunkBytes)) ?? shape
        )
        slots = Mutex(Slots(chunks: Array(repeating: nil, count: count)))
    }

    package func read(chunk: Int) throws(FileError) -> [UInt8]? {
        try slots.withLock { slots throws(FileError) in
            guard let slot = slots.ofChunk[chunk] else { return nil }
            return try file.read(
                shape.byteCount(ofChunk: chunk),
                at: UInt64(slot * ContentLimits.chunkBytes)
            )
        }
    }

    package func store(_ bytes: [UInt8], chunk: Int) throws(FileError) -> Int? {
        try slots.withLock { slots throws(FileError) in
            guard slots.ofChunk[chunk] == nil else { return nil }
            let slot: Int = slots.next
            let evicted: Int? = exchange(&slots.chunks[slot], with: chunk)
            if let evicted { slots.ofChunk[evicted] = nil }
            try file.write(bytes, chunk: slot)
            (slots.ofChunk[chunk], slots.next) = (slot, (slot + 1) % slots.chunks.count)
            return evicted
        }
    }
}
