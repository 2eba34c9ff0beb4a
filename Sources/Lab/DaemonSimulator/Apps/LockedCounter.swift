import Huddle
import HuddleClient
import MeshWire

/// Runs a script under `huddle lock` that reads a counter, pauses, and writes it without a condition.
///
/// The script never asks whether it still has the lock. Only the fence that it inherits protects the counter.
final class LockedCounter: Application {
    private final class Script {
        enum Phase {
            case waitingForLock
            case waitingForDaemon
            case pausing(count: UInt64, until: Duration)
            case done
        }

        let machine: Machine
        /// The connection that holds the lock.
        let holder: Program
        var fence: JSON?
        var phase: Phase = .waitingForLock

        init(on machine: Machine, holder: Program) {
            self.machine = machine
            self.holder = holder
        }
    }

    let prefix: String = "locked"

    private let values: ValueCommands
    private let ledger: Ledger
    private var scripts: [Script] = []

    init(_ values: ValueCommands, ledger: Ledger) {
        self.values = values
        self.ledger = ledger
    }

    var isSettled: Bool { scripts.isEmpty }

    func act(on machine: Machine) {
        // A script that has outlived its `huddle lock` does not keep its machine from starting the next.
        guard ledger.happens(0.1),
            !scripts.contains(where: { $0.machine === machine && !$0.holder.isClosed }),
            let holder = machine.connect("lock")
        else { return }
        let script: Script = Script(on: machine, holder: holder)
        scripts.append(script)
        holder.ask("lock.acquire", ["name": .string(prefix), "timeoutMilliseconds": 15_000]) {
            [self] answer in
            guard case .success(let grant) = answer else { return end(script) }
            script.fence = grant["fence"]
            read(for: script)
        }
    }

    func step() {
        for script in scripts {
            switch script.phase {
            case .waitingForLock where script.holder.isClosed: end(script)
            case .pausing(let count, let time)
            where time <= ledger.now && script.machine.isResponsive && script.machine.stay != nil:
                write(after: count, for: script)
            default: break
            }
        }
        scripts.removeAll { if case .done = $0.phase { true } else { false } }
    }

    /// Delays the write of a script that has read the counter on one of these machines, and returns its machine.
    func stallScript(on machines: [Machine], for duration: Duration) -> Machine? {
        for script in scripts where machines.contains(where: { $0 === script.machine }) {
            guard case .pausing(let count, _) = script.phase else { continue }
            script.phase = .pausing(count: count, until: ledger.now + duration)
            return script.machine
        }
        return nil
    }

    private func read(for script: Script) {
        script.phase = .waitingForDaemon
        values.read(prefix, on: script.machine) { [self] count in
            guard let count else { return end(script) }
            // Sometimes `huddle lock` is killed, and its script goes on.
            let isOrphan: Bool = ledger.happens(0.04)
            if isOrphan { script.holder.close() }
            let pause: Duration = ledger.seconds(isOrphan ? 0...2 : 0.1...0.4)
            script.phase = .pausing(count: count, until: ledger.now + pause)
        }
    }

    private func write(after count: UInt64, for script: Script) {
        script.phase = .waitingForDaemon
        values.write(
            prefix,
            after: count,
            isConditional: false,
            fence: script.fence,
            on: script.machine
        ) { [self] _ in end(script) }
    }

    private func end(_ script: Script) {
        script.holder.close()
        script.phase = .done
    }
}
