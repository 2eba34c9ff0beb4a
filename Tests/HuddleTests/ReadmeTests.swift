import Foundation
import Huddle
import HuddleSQLite
import Testing

/// The README's program, compiled and run; the test beside it holds the two texts together.
private enum Sample {
    /// Starts real nodes, restricted to loopback.
    private enum Node {
        static func start(_ configuration: NodeConfiguration) async throws -> Huddle.Node {
            var configuration = configuration
            configuration.reach = .loopback
            return try await .start(configuration)
        }
    }

    struct Seats: ReplicableState {
        struct Taken: Error {}
        var sold: Set<Int> = []

        // Every member applies the same commands in the same order.
        mutating func apply(_ seat: Int) throws {
            guard sold.insert(seat).inserted else { throw Taken() }
        }
    }

    static func greet(_ folder: String, print: (String) -> Void) async throws {
        func enter(as name: String, invitedTo other: Room? = nil) async throws -> Room {
            let places = Places(below: "\(folder)/\(name)")
            var configuration = NodeConfiguration(name: name, places: places)
            configuration.useSQLite()
            let node = try await Node.start(configuration)
            if let stored = try await node.resumeRoom() { return stored }
            guard let other else { return try await node.createRoom(named: "den") }
            return try await node.join(Invitation(other.invite().link))
        }

        let ada = try await enter(as: "ada")
        let bob = try await enter(as: "bob", invitedTo: ada)
        for (name, room) in [("ada", ada), ("bob", bob)] {
            let seats = try await room.standingSession("tickets").replicate(Seats())
            do {
                try await seats.submit(12)
                print("\(name) has seat 12")
            } catch is Seats.Taken {
                print("\(name) is too late; sold: \(seats.state.sold)")
            }
        }
        await bob.node.stop()
        await ada.node.stop()
    }
}

@Suite("README")
struct ReadmeTests {
    private static let root = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    @Test("its program runs as it stands")
    func runs() async throws {
        let folder = FileManager.default.temporaryDirectory
            .appending(path: "huddle-readme-\(UUID().uuidString)")
        defer { try? FileManager.default.removeItem(at: folder) }
        var output: [String] = []
        try await Sample.greet(folder.path) { output.append($0) }
        #expect(output == ["ada has seat 12", "bob is too late; sold: [12]"])
        output = []
        try await Sample.greet(folder.path) { output.append($0) }
        #expect(output == ["ada is too late; sold: [12]", "bob is too late; sold: [12]"])
    }

    @Test("its program is the one that was compiled")
    func isCompiled() throws {
        let readme = try String(contentsOf: Self.root.appending(path: "README.md"), encoding: .utf8)
        let source = try String(contentsOf: URL(filePath: #filePath), encoding: .utf8)
        let block = try #require(readme.components(separatedBy: "```swift\n").last)
        let sample = try #require(block.components(separatedBy: "```").first)
        let lines = sample.split(separator: "\n").filter { !$0.hasPrefix("let folder") }
        for line in lines {
            #expect(source.contains(line.trimmingCharacters(in: .whitespaces)), "\(line)")
        }
        #expect(lines.count > 10)
    }
}
