import MeshNet
import Synchronization
import Testing

@Suite("The handlers of a turn's end")
struct TurnHandlersTests {
    private final class Record: Sendable {
        let calls = Mutex<[String]>([])
        let doomed = Mutex<LoopTurnHandler?>(nil)

        func note(_ name: String) { calls.withLock { $0.append(name) } }
    }

    @Test(
        "a handler that another removes is skipped, and one that it adds waits for the next turn",
        arguments: ["second", "third"]
    )
    func changesDuringCall(removed: String) {
        let (handlers, record) = (TurnHandlers(), Record())
        handlers.call()
        _ = handlers.add {
            record.note("first")
            guard let doomed = record.doomed.withLock({ $0.take() }) else { return }
            handlers.remove(doomed)
            _ = handlers.add { record.note("added") }
        }
        for name in ["second", "third"] {
            let handler = handlers.add { record.note(name) }
            if name == removed { record.doomed.withLock { $0 = handler } }
        }
        handlers.call()
        handlers.call()
        handlers.removeAll()
        let kept = removed == "second" ? "third" : "second"
        let calls = record.calls.withLock { $0 }
        #expect(calls == ["first", kept, "first", kept, "added"])
    }
}
