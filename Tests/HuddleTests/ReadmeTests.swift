import Foundation
import Huddle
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
        let ada = try await Node.start(.init(name: "ada", places: Places(below: "\(folder)/ada")))
        let bob = try await Node.start(.init(name: "bob", places: Places(below: "\(folder)/bob")))
        let room = try await ada.createRoom(named: "den")
        let joined = try await bob.join(Invitation(room.invite().link))

        let adas = try await room.standingSession("tickets").replicate(Seats())
        let bobs = try await joined.standingSession("tickets").replicate(Seats())
        try await adas.submit(12)
        do {
            try await bobs.submit(12)
        } catch is Seats.Taken {
            print("bob is too late; sold: \(bobs.state.sold)")
        }
        await bob.stop()
        await ada.stop()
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
        #expect(output == ["bob is too late; sold: [12]"])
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
