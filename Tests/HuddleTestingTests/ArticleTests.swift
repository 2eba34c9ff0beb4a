import Foundation
import GroupActivities
import Huddle
import HuddleTesting
import Testing

// The manual's sample programs that run in a simulation. ManualTests compiles all of them.

struct PubQuiz: GroupActivity {
    let topic: String

    var metadata: GroupActivityMetadata {
        var details = GroupActivityMetadata()
        details.title = "Quiz: \(topic)"
        return details
    }
}

private enum Sample {
    struct Buzz: Codable {
        var question: Int
    }

    @MainActor
    final class Buzzer {
        private(set) var teams = 0
        private var updates: AnyCancellable?
        private var line: GroupSessionMessenger?

        func enterQuizzes() async {
            for await quiz in PubQuiz.sessions() {
                line = GroupSessionMessenger(session: quiz)
                updates = quiz.$activeParticipants.sink { [weak self] in self?.teams = $0.count }
                quiz.join()
            }
        }

        func press(question: Int) async throws {
            try await line?.send(Buzz(question: question))
        }
    }

    @MainActor
    static func teamsAfterAnOutage() async throws -> [Int] {
        let simulation = Simulation(seed: 7)
        let a = try await simulation.participant("A")
        let b = try await simulation.participant("B")
        let buzzers = [Buzzer(), Buzzer()]
        try await a.run { Task { await buzzers[0].enterQuizzes() } }
        try await b.run { Task { await buzzers[1].enterQuizzes() } }

        try await a.run { _ = try await PubQuiz(topic: "rivers").activate() }
        try await simulation.settle(within: .seconds(2))

        simulation.network.set(loss: 0.05, delay: .milliseconds(30))
        simulation.network.partition([b])
        await simulation.advance(by: .seconds(10))
        simulation.network.heal()
        try await a.run { try await buzzers[0].press(question: 1) }
        try await simulation.settle(within: .seconds(10))
        return buzzers.map(\.teams)  // [2, 2]
    }
}

@Suite("Samples in the manual")
struct ArticleTests {
    private static let root = URL(filePath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()

    @Test("the simulation sample returns the documented result")
    func runs() async throws {
        #expect(try await Sample.teamsAfterAnOutage() == [2, 2])
    }

    @Test(
        "every line of a sample is compiled in this file",
        arguments: [("FromSharePlayToHuddle", 1), ("Simulation", 1)]
    )
    func isCompiled(page: String, sampleCount: Int) throws {
        let path = "Sources/API/Huddle/Huddle.docc/\(page).md"
        let article = try String(contentsOf: Self.root.appending(path: path), encoding: .utf8)
        let source = try String(contentsOf: URL(filePath: #filePath), encoding: .utf8)
        let blocks = article.components(separatedBy: "```swift\n").dropFirst()
            .compactMap { $0.components(separatedBy: "```").first }
        #expect(blocks.count == sampleCount)
        for line in blocks.flatMap({ $0.split(separator: "\n") }) {
            #expect(source.contains(line.trimmingCharacters(in: .whitespaces)), "\(line)")
        }
    }
}
