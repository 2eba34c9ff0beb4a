import MeshWire
import Testing

@testable import MeshConsensus

@Suite("A broken invariant of the log stops the process with a message")
struct LogInvariantTests {
    enum Violation: CaseIterable, Codable {
        case promise, install, truncate, replace, commit
    }

    @Test(arguments: Violation.allCases)
    func stops(violation: Violation) async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            [violation = violation as Violation] in
            var log = Context.fixture(me: 1).log
            switch violation {
            case .promise: log.promise(log.promised)
            case .install:
                if let view = log.view {
                    log = Context.outsider(1).log
                    log.install(view, now: .zero)
                }
            case .truncate: log.truncate(after: 0)
            case .replace: log.replace(after: 0, with: [])
            case .commit: log.commit(through: log.head + 1)
            }
        }
        let message = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(message.contains("huddle: the replicated log broke an invariant"))
    }
}
