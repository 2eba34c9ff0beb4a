import MeshWire
import Testing

@testable import MeshConsensus

/// The encoding of policies, and the configurations that a primary view must outweigh.
@Suite("Partition policies — 30-consensus §3") struct PartitionPolicyTests {
    static let policies: [PartitionPolicy] = [
        .available, .majority, .majority(survivor: .seconds(30)),
    ]

    @Test("a policy is read as it was written, in bytes and in words", arguments: policies)
    func coding(policy: PartitionPolicy) throws {
        var writer = ByteWriter()
        policy.encode(into: &writer)
        var reader = ByteReader(writer.bytes.raw)
        #expect(try PartitionPolicy(reading: &reader) == policy)
        try reader.finish()
        let words = policy.description.split(separator: " ").map(String.init)
        #expect(PartitionPolicy(words) == policy)
    }

    @Test("bytes and words of no policy are refused") func wrong() {
        for bytes in [[], [2], [1], [1, 0, 0, 0]] as [[UInt8]] {
            #expect(throws: WireError.self, "\(bytes)") {
                var reader = ByteReader(bytes.raw)
                _ = try PartitionPolicy(reading: &reader)
            }
        }
        for words in ["", "strict", "majority survivor", "majority survivor 0", "available 1"] {
            #expect(
                PartitionPolicy(words.split(separator: " ").map(String.init)) == nil,
                "\(words)"
            )
        }
    }

    @Test("what is older than the newest committed goes; of equal attempts the newest stays")
    func united() {
        func one(
            _ counter: UInt64,
            by proposer: UInt64 = 0,
            _ tags: [UInt64],
            committed: Bool
        ) -> PrimaryConfiguration {
            .init(
                epoch: Epoch(counter: counter, proposer: proposer == 0 ? counter : proposer),
                tags: tags,
                isCommitted: committed
            )
        }
        let all = [
            one(5, [1, 2], committed: false), one(2, [1, 2, 3], committed: true),
            one(1, [1], committed: false), one(3, [1, 2, 3], committed: false),
            one(4, [1, 2], committed: false), one(2, [1, 2, 3], committed: false),
        ]
        #expect(
            all.united() == [
                one(2, [1, 2, 3], committed: true), one(3, [1, 2, 3], committed: false),
                one(5, [1, 2], committed: false),
            ]
        )
        // An attempt above which its proposer has promised commits no more.
        let attempts = [
            one(2, by: 1, [1, 2, 3], committed: true), one(3, by: 7, [1, 2], committed: false),
            one(4, by: 8, [2, 3], committed: false), one(5, by: 7, [1, 3], committed: false),
        ]
        #expect(attempts.united() == [attempts[0], attempts[2], attempts[3]])
        #expect(attempts.united(promisedBy: [2, 8]) == [attempts[0], attempts[3]])
        #expect(attempts.united(promisedBy: [1]) == [attempts[0], attempts[2], attempts[3]])
    }

    @Test("a configuration is read as it was written; flags that nobody knows are refused")
    func configurationBytes() throws {
        let all = [(false, false), (true, false), (false, true), (true, true)].map {
            PrimaryConfiguration(
                epoch: Epoch(counter: 5, proposer: 6),
                tags: [6, 7],
                isCommitted: $0.0,
                isForced: $0.1
            )
        }
        var writer = ByteWriter(capacity: 256)
        writer.put(all)
        var bytes = writer.bytes
        var reader = ByteReader(bytes.raw)
        #expect(try reader.take(atMost: 4) == all)
        #expect(throws: Never.self) { try reader.finish() }
        // The first one's flags stand behind the count and the epoch.
        bytes[17] = 16
        reader = ByteReader(bytes.raw)
        #expect(throws: WireError.reserved(at: 17)) {
            try reader.take(atMost: 4) as [PrimaryConfiguration]
        }
    }

    @Test("a node that is back alone without its log is primary only after an adoption")
    func resumed() {
        var alone = Cluster(seed: 7, count: 1)
        alone.nodes[0].consensus.resume(now: alone.now)
        alone.wake(0)
        alone.run(for: .seconds(60))
        #expect(alone.nodes[0].consensus.view?.primary == false)
        alone.nodes[0].consensus.adoptPrimary(now: alone.now)
        alone.wake(0)
        alone.run(for: .seconds(1))
        #expect(alone.nodes[0].consensus.view?.primary == true)
        #expect(alone.nodes[0].consensus.view?.forced == true)
    }
}
