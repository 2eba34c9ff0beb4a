import MeshNet
import MeshWire

/// Limits the cost of each client's requests in fixed windows of five seconds.
struct RateLimiter {
    private static let budget: Int = 600
    private static let clientLimit: Int = 4096

    private var spent: [String: Int] = [:]
    private var windowEnd: Instant = .zero

    mutating func charge(_ cost: Int, to client: String) throws(HTTPError) {
        if SystemClock.now() >= windowEnd || spent.count >= Self.clientLimit {
            (spent, windowEnd) = ([:], SystemClock.now() + .seconds(5))
        }
        guard spent[client, default: 0] + cost <= Self.budget else {
            throw HTTPError(429, "too many requests; wait a few seconds")
        }
        spent[client, default: 0] += cost
    }
}
