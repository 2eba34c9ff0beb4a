import MeshWire
import Synchronization
import Testing

@testable import MeshConsensus

@Suite("Commands that share a signature")
struct BatchProofTests {
    /// Returns a batch whose signature is its root, twice.
    private func batch(_ count: Int) -> [Command] {
        var commands = (1...count).map {
            Command(type: 1, origin: Origin(peer(1)), sequence: UInt64($0), payload: [UInt8($0)])
        }
        let tree = BatchProof.tree(of: commands, digest: quickDigest)
        for index in commands.indices {
            commands[index].signature = tree.root.bytes + tree.root.bytes
            commands[index].proof = tree.proofs[index]
        }
        return commands
    }

    private func decode(_ bytes: [UInt8]) -> Command? {
        var reader = ByteReader(bytes.raw)
        let command = try? Command(reading: &reader)
        return reader.remaining == 0 ? command : nil
    }

    @Test(
        "a batch is verified once, and no changed byte passes under its signature",
        arguments: [2, 3, 7, 64]
    )
    func verification(count: Int) {
        final class Counter: Sendable { let value = Atomic(0) }
        let checks = Counter()
        var verifier = CommandVerifier(
            verify: { command in
                checks.value.add(1, ordering: .relaxed)
                let root = command.proof?.root(for: command, digest: quickDigest).bytes ?? []
                return command.signature == root + root
            },
            digest: quickDigest
        )
        let commands = batch(count)
        #expect(commands.filter { decode($0.encoded) == $0 && verifier.isGenuine($0) } == commands)
        #expect(checks.value.load(ordering: .relaxed) == 1)
        let bytes = commands[count - 1].encoded
        let forgeries = bytes.indices.compactMap { index in
            var forged = bytes
            forged[index] ^= 1
            return decode(forged)
        }
        let accepted = forgeries.filter { verifier.isGenuine($0) }
        #expect(forgeries.count > 100 && accepted.isEmpty)
    }
}
