import Huddle
import HuddleConsole
import HuddleControl

/// `huddle locks`: lists holders and waiters.
enum LocksCommand {
    private static let namedWaiters: Int = 5

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.listLocks, text)
    }

    private static func text(_ list: LockList) -> String {
        var grid: Grid = Grid(["lock", "session", "holder", "token", "waiting"])
        for lock in list.locks {
            var waiters: String = lock.waiters.prefix(namedWaiters).map(label).joined(
                separator: ", "
            )
            if lock.waiters.count > namedWaiters {
                waiters += " and \(lock.waiters.count - namedWaiters) more"
            }
            grid.add([
                Style.bold(lock.name.printable), lock.session.printable, label(lock.holder),
                String(lock.token),
                waiters.isEmpty ? "-" : waiters,
            ])
        }
        let warning: String =
            "\nthis list may be out of date, because the room's primary side did not confirm it"
        return (list.locks.isEmpty ? "no lock is held" : grid.text)
            + (list.isCurrent ? "" : warning)
    }

    private static func label(_ member: LockList.Requester) -> String {
        member.name.printable + (member.isPresent ? "" : " (away)")
    }
}
