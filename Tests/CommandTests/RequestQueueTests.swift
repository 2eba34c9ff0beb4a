import Testing

@testable import HuddleDaemon

@Suite("The queue of a connection's requests", .sideBySide)
struct RequestQueueTests {
    private func queue(_ scopes: RequestScope...) -> RequestQueue<Int> {
        var queue = RequestQueue<Int>()
        for (index, scope) in scopes.enumerated() {
            queue.append(index, scope: scope, byteCount: 1)
        }
        return queue
    }

    private func drain(_ queue: inout RequestQueue<Int>) -> [Int] {
        var started: [Int] = []
        while let next = queue.popReady() { started.append(next) }
        return started
    }

    @Test(
        "only requests for the node pass a hold on the room",
        arguments: [
            (RequestHold.all, [Int](), [0, 1, 2, 3, 4, 5]), (.room, [1, 4], [0, 2, 3, 5]),
        ]
    )
    func holds(hold: RequestHold, during: [Int], after: [Int]) {
        var queue = queue(.room, .node, .room, .room, .node, .room)
        queue.acquire(hold)
        queue.acquire(hold)
        #expect(drain(&queue) == during)
        queue.release(hold)
        #expect(drain(&queue).isEmpty && !queue.isSettled)
        queue.release(hold)
        #expect(drain(&queue) == after && queue.isSettled)
    }

    @Test("it is full at a mebibyte, however small the requests", arguments: [0, 100_000])
    func bound(byteCount: Int) {
        var queue = RequestQueue<Int>()
        var count = 0
        while !queue.isFull, count < 10_000 {
            queue.append(count, scope: .room, byteCount: byteCount)
            count += 1
        }
        #expect(count == (byteCount == 0 ? 2049 : 11))
        #expect(drain(&queue).count == count && !queue.isFull)
    }
}
