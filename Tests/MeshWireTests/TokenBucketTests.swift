import MeshWire
import Testing

@Suite("Token buckets")
struct TokenBucketTests {
    private let limit: RateLimit = RateLimit(perSecond: 10, burst: 3)

    private func at(_ milliseconds: Int) -> Instant { .zero + .milliseconds(milliseconds) }

    private func drain(_ bucket: inout TokenBucket, at milliseconds: Int) -> Int {
        var count: Int = 0
        while bucket.take(now: at(milliseconds)) { count += 1 }
        return count
    }

    @Test("a bucket allows its burst, then its rate, and saves up no more than the burst")
    func rateAndBurst() {
        var bucket: TokenBucket = TokenBucket(limit)
        let taken: [Int] = [0, 99, 100, 350, 400, 60_000].map { drain(&bucket, at: $0) }
        #expect(taken == [3, 0, 1, 2, 1, 3])
    }

    @Test("several tokens are taken together or not at all")
    func allOrNothing() {
        var bucket: TokenBucket = TokenBucket(limit)
        let answers: [Bool] = [4, 2, 2, 1].map { bucket.take($0, now: .zero) }
        #expect(answers == [false, true, false, true])
    }

    @Test("a debt delays the next token")
    func debt() {
        var bucket: TokenBucket = TokenBucket(limit)
        #expect(bucket.delay(now: .zero) == .zero)
        bucket.charge(5, now: .zero)
        #expect(bucket.delay(now: .zero) == .milliseconds(300))
        #expect(!bucket.has(now: at(299)) && bucket.has(now: at(300)))
        #expect(!bucket.isFull(now: at(499)) && bucket.isFull(now: at(500)))
    }

    @Test("an hour of frequent requests gets exactly the rate")
    func noDrift() {
        var bucket: TokenBucket = TokenBucket(limit)
        let taken: Int = stride(from: 0, through: 3_600_000, by: 30).reduce(0) {
            $0 + drain(&bucket, at: $1)
        }
        #expect(taken == 3 + 36_000)
    }

    @Test("each key of a table has its own bucket")
    func separateKeys() {
        var table: TokenBucketTable<String> = TokenBucketTable(limit, capacity: 2)
        let answers: [Bool] = ["a", "a", "b", "b"].map { table.take(2, for: $0, now: .zero) }
        #expect(answers == [true, false, true, false])
    }

    @Test("a full table keeps the buckets in use, and limits a new key once one has refilled")
    func fullTable() {
        var table: TokenBucketTable<String> = TokenBucketTable(limit, capacity: 1)
        let crowded: [Bool] = ["a", "b", "b", "a"].map { table.take(3, for: $0, now: .zero) }
        #expect(crowded == [true, true, true, false])
        let later: [Bool] = ["b", "b"].map { table.take(3, for: $0, now: at(300)) }
        #expect(later == [true, false])
    }
}
