/// A ``TokenBucket`` for each key, in bounded memory.
///
/// Full buckets make room for new keys. While no bucket is full, further keys are not limited, so
/// that a crowd cannot lock a newcomer out. A caller that must bound the total needs a bucket for it.
package struct TokenBucketTable<Key: Hashable & Sendable>: Sendable {
    private let limit: RateLimit
    private let capacity: Int
    private var buckets: [Key: TokenBucket] = [:]

    package init(_ limit: RateLimit, capacity: Int) {
        precondition(capacity >= 1)
        self.limit = limit
        self.capacity = capacity
    }

    /// Removes `count` tokens from a key's bucket if all are available, and returns whether it did.
    package mutating func take(_ count: Int = 1, for key: Key, now: Instant) -> Bool {
        let known: TokenBucket? = buckets[key]
        var bucket: TokenBucket = known ?? TokenBucket(limit)
        guard bucket.take(count, now: now) else { return false }
        if known == nil, buckets.count == capacity {
            // order: each element is judged by itself
            buckets = buckets.filter { !$0.value.isFull(now: now) }
        }
        if known != nil || buckets.count < capacity { buckets[key] = bucket }
        assert(buckets.count <= capacity)
        return true
    }
}
