import Huddle
import HuddleClient
import MeshNet
import MeshWire
import Synchronization

/// Bounds the memory of the imports that all clients have begun.
final class ImportQuota: Sendable {
    /// One import's part, which is free again when this is released.
    final class Share: Sendable {
        private let quota: ImportQuota
        private let byteCount: Atomic<Int> = Atomic(0)

        init(of quota: ImportQuota) { self.quota = quota }

        deinit {
            let count: Int = byteCount.load(ordering: .relaxed)
            quota.used.subtract(count, ordering: .relaxed)
            quota.released.add(count, ordering: .relaxed)
        }

        /// Adds to the share, and returns whether all imports are still within the quota.
        func grow(by count: Int) -> Bool {
            byteCount.add(count, ordering: .relaxed)
            return quota.used.add(count, ordering: .relaxed).newValue <= ImportQuota.limit
        }
    }

    private static let limit: Int = 2 * Values.Usage.largest.byteLimit

    /// Trimming takes milliseconds, which is worth it only for so many bytes.
    private static let trimThreshold: Int = 4 << 20

    private let used: Atomic<Int> = Atomic(0)
    /// The bytes of the imports that have ended since the last trim.
    private let released: Atomic<Int> = Atomic(0)

    /// Gives back the memory of large imports that have ended.
    ///
    /// An import's buffers lie between the pages that it stores, so they would otherwise stay resident.
    func trimHeap() {
        guard released.load(ordering: .relaxed) >= Self.trimThreshold else { return }
        released.store(0, ordering: .relaxed)
        ProcessMemory.trim()
    }
}

/// The values of an import, which may take several requests because a line is short.
struct ImportBatch: Sendable {
    private(set) var entries: [(key: String, value: [UInt8])] = []
    /// The fences of all parts.
    private(set) var fences: FenceList = FenceList()
    /// Keys are equal only if their bytes are.
    private var keys: Set<[UInt8]> = []
    private var byteCount: Int = 0
    private let quota: ImportQuota
    private let share: ImportQuota.Share
    /// The first fault; it fails all later parts too, so that the rest is never written alone.
    private var failure: (any Error)?

    init(quota: ImportQuota) {
        self.quota = quota
        share = ImportQuota.Share(of: quota)
    }

    mutating func add(_ values: [ValueInfo], fence: String?, within limits: Values.Usage) throws {
        if let failure { throw failure }
        do {
            try fences.add(fence, from: "'fence'")
            for value in values { try add(value, within: limits) }
        } catch {
            self = ImportBatch(quota: quota)
            failure = error
            throw error
        }
    }

    private mutating func add(
        _ entry: ValueInfo,
        within limits: Values.Usage
    ) throws(ControlFailure) {
        guard let text = entry.value else {
            throw .request("the key '\(entry.key)' has no 'value'")
        }
        let value: [UInt8] = try ValueInfo.bytes(of: text, encoding: entry.encoding)
        guard keys.insert(Array(entry.key.utf8)).inserted else {
            throw .request("the key '\(entry.key)' occurs twice")
        }
        let cost: Int = Values.cost(of: entry.key, byteCount: value.count)
        byteCount += cost
        guard keys.count <= limits.keyLimit, byteCount <= limits.byteLimit else {
            let limit: Int = keys.count > limits.keyLimit ? limits.keyLimit : limits.byteLimit
            throw ControlFailure(
                "full",
                ValueError.full(limit: limit).description,
                hint: "no value was changed"
            )
        }
        guard share.grow(by: cost) else {
            throw ControlFailure(
                "busy",
                "other clients' imports have used up this node's memory for imports",
                hint: "no value was changed; try again when they have finished"
            )
        }
        entries.append((entry.key, value))
    }
}
