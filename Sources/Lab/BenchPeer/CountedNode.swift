import Foundation
import Huddle
import MeshEngine

/// The member of an ``EchoRoom`` whose work callgrind counts.
struct CountedNode {
    let folder: String
    let peers: Int
    let link: String

    func run() async throws {
        let node: Node = try await Node.start("counted", in: folder) { $0.tolerateSlowPeers() }
        let room: Room = try await node.join(Invitation(link))
        let pair: Session = try await room.joinSession("pair")
        let all: Session = try await room.joinSession("all")
        while await node.read(\.network.status).links.count < peers {
            try await Task.sleep(for: .seconds(1))
        }
        let replies: MailboxSequence<Message> = await pair.messages()
        let small: [UInt8] = [UInt8](repeating: 7, count: 64)
        let batch: [[UInt8]] = Array(repeating: small, count: 500)
        let large: [[UInt8]] = Array(repeating: [UInt8](repeating: 7, count: 64 << 10), count: 16)
        try await Task(executorPreference: node.executor) {
            var replies: MailboxSequence<Message>.Iterator = replies.makeAsyncIterator()
            try await measure("round trip", repeats: 3000) {
                try await pair.send(small, confirm: .accepted)
                _ = await replies.next()
                return 1
            }
            try await measure("bulk packet", repeats: 20) {
                try await pair.send(contentsOf: large, confirm: .accepted)
                for _ in large { _ = await replies.next() }
                return 2 * large.count * (64 << 10) / 1400
            }
            try await measure("batched message", repeats: 100) {
                try await pair.send(contentsOf: batch, confirm: .accepted)
                for _ in batch { _ = await replies.next() }
                return batch.count
            }
            try await measure("fan-out message", repeats: 3000 / peers) {
                try await all.send(small)
                return peers
            }
            try await measure("idle", repeats: 10) {
                try await Task.sleep(for: .milliseconds(300))
                return 1
            }
        }.value
    }

    /// Warms up, and then runs `body`, which returns its units of work, between two dumps.
    private func measure(_ name: String, repeats: Int, body: () async throws -> Int) async throws {
        for _ in 0..<repeats / 4 { _ = try await body() }
        // `Tools/counts.py` has callgrind dump its counters at each call of this function.
        _ = getppid()
        var units: Int = 0
        let start: ContinuousClock.Instant = .now
        for _ in 0..<repeats { units += try await body() }
        let seconds: Double = start.duration(to: .now) / .seconds(1)
        _ = getppid()
        report(#"{"name":"\#(name)","units":\#(units),"seconds":\#(seconds)}"#)
    }
}
