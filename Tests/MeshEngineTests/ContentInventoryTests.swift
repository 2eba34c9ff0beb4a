import MeshConsensus
import MeshContent
import MeshSession
import MeshTransport
import MeshWire
import Testing

@testable import MeshEngine

@Suite("Who holds a file, after a handshake on a live connection")
struct ContentInventoryTests {
    private let content = ContentID(Array(repeating: 7, count: 32)) ?? .zero

    /// A room of two in which node 1 knows that node 0 holds the content.
    private func room() throws -> EngineWorld {
        let world = try EngineWorld.room(2)
        let session = try world.startSession(on: 0, joining: [0, 1])
        let shape = try #require(ContentShape(size: 10))
        let tree = try #require(ContentTree(shape: shape, leaves: [.zero]) { _, _ in .zero })
        let entry = JournalEntry(
            id: try #require(AttachmentID(Array(1...16))),
            kind: .data,
            size: 10,
            root: content
        )
        world.command(0, .attachment(.pin(content, tree)))
        world.command(0, .submit(50, .addAttachment(entry), session: session, level: .majority))
        #expect(world.run { world.nodes[1].engine.attachments.holderCount(of: content) == 1 })
        world.run(.seconds(2))
        return world
    }

    /// Node 1 dials its peer, as when a dial from the time of a partition gets through late.
    private func dialAgain(in world: EngineWorld) {
        world.nodes[1].engine.endpoint.dial(
            .member(address: world.nodes[0].address, expected: nil),
            now: world.now
        )
        world.drive(1)
        world.run(.seconds(2))
    }

    @Test("the node that dials still knows the holder")
    func dialerKeepsHolders() throws {
        let world = try room()
        let received = world.nodes[1].engine.attachments.receivedBytes
        dialAgain(in: world)
        #expect(world.nodes[1].engine.attachments.holderCount(of: content) == 1)
        #expect(world.nodes[1].engine.attachments.receivedBytes == received)
    }
}
