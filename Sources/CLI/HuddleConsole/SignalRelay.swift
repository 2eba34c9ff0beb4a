import Glibc
import Synchronization

/// Writes the number of each signal that arrives to a socket.
package enum SignalRelay {
    /// Every signal that can be caught, except those that concern this process itself.
    package static let controlSignals: [Int32] = {
        let own: [Int32] = [
            SIGKILL, SIGSTOP, SIGCHLD, SIGILL, SIGTRAP, SIGBUS, SIGFPE, SIGSEGV, SIGSYS,
        ]
        // A terminal sends these to a background job, which must stop as a whole. Servers use them as commands.
        let terminal: Int32? = openForReading("/dev/tty")
        if let terminal { close(terminal) }
        let jobControl: [Int32] = terminal == nil ? [] : [SIGTTIN, SIGTTOU]
        let realTime: ClosedRange<Int32> = __libc_current_sigrtmin()...__libc_current_sigrtmax()
        return (Array(1...SIGSYS) + realTime).filter { !(own + jobControl).contains($0) }
    }()

    private static let socket: Atomic<Int32> = Atomic(-1)
    private static let interruptFlag: Atomic<Bool> = Atomic(false)

    /// Whether this process has received SIGINT.
    package static var wasInterrupted: Bool {
        interruptFlag.load(ordering: .sequentiallyConsistent)
    }

    package static func relay(_ signals: [Int32], to descriptor: Int32) {
        socket.store(descriptor, ordering: .sequentiallyConsistent)
        for number in signals where number != SIGTSTP || !Signals.isIgnored(number) {
            signal(number) { number in
                if number == SIGINT {
                    SignalRelay.interruptFlag.store(true, ordering: .sequentiallyConsistent)
                }
                sendByte(
                    UInt8(truncatingIfNeeded: number),
                    to: SignalRelay.socket.load(ordering: .sequentiallyConsistent)
                )
                // The shell waits for this process, and must see the job stop.
                if number == SIGTSTP { Signals.takeDefaultAction(for: number) }
            }
            Signals.unblock(number)
        }
    }
}
