import Glibc
import HuddleConsole
import Synchronization

/// Writes the number of each signal that arrives to a socket.
enum SignalRelay {
    /// The signals with which users and service managers control a program.
    static let controlSignals: [Int32] = [
        SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGALRM, SIGWINCH, SIGTSTP, SIGCONT,
    ]

    private static let socket: Atomic<Int32> = Atomic(-1)

    static func relay(_ signals: [Int32], to descriptor: Int32) {
        socket.store(descriptor, ordering: .sequentiallyConsistent)
        for number in signals where number != SIGTSTP || !Signals.isIgnored(number) {
            signal(number) { number in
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
