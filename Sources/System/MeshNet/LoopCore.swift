import CLinux
import MeshWire
import Synchronization

/// The state behind an ``EventLoop``, which the loop's thread keeps alive.
///
/// The thread holds the core and not the loop, so that dropping the loop can end the thread.
final class LoopCore: LoopBackend {
    private final class Watch: Sendable {
        let (token, descriptor): (UInt64, Int32)
        let handler: @Sendable (Readiness) -> Void

        init(token: UInt64, descriptor: Int32, handler: @escaping @Sendable (Readiness) -> Void) {
            (self.token, self.descriptor, self.handler) = (token, descriptor, handler)
        }
    }
    private struct Timer {
        var token: UInt64
        var deadline: Instant
        var handler: @Sendable () -> Void
    }
    private struct State {
        var jobs: [LoopJob] = []
        /// Whether somebody waits for the end of a turn.
        var isTurnWanted = false
        var watches: [UInt64: Watch] = [:] { didSet { lastWatch = nil } }
        /// The watch that was ready last, which is found without hashing.
        var lastWatch: Watch?
        var timers: InPlaceArray<Timer> = []
        /// No timer is due before this.
        var nextTimer: Instant = .distantFuture
        var lastToken: UInt64 = 1
        var runner: JobRunner?
        var ownership: LoopOwnership = LoopOwnership()
        var expressHandler: (@Sendable () -> Void)?
        var isEnding = false
        /// When the alarm rings; zero once it has.
        var armed = Instant.distantFuture

        mutating func nextToken() -> UInt64 {
            lastToken += 1
            return lastToken
        }
    }

    private let epoll: Descriptor
    private let wakeup: Descriptor
    private let alarm: Descriptor
    private let state = Mutex(State())
    /// Held by a thread that has borrowed the loop, so that the loop's own can wait for it.
    private let loan: Mutex<Void> = Mutex(())
    private let turnHandlers = TurnHandlers()
    private let thread = Atomic<UInt>(0)
    private let turnClock = Atomic<Int64>(0)
    private let busyPolling: Duration

    private static let wakeupToken: UInt64 = 0
    private static let alarmToken: UInt64 = 1
    /// Rounds of jobs in one turn before descriptors get their chance again.
    private static let jobRounds = 16

    init(busyPolling: Duration) throws(SystemError) {
        self.busyPolling = busyPolling
        epoll = try Descriptor("epoll_create1", linux_epoll_create())
        wakeup = try Descriptor("eventfd", linux_eventfd_create())
        alarm = try Descriptor("timerfd_create", linux_timer_create())
        try checked(
            "epoll_ctl",
            linux_epoll_add(epoll.number, wakeup.number, true, false, Self.wakeupToken)
        )
        try checked(
            "epoll_ctl",
            linux_epoll_add(epoll.number, alarm.number, true, false, Self.alarmToken)
        )
    }

    var isCurrent: Bool { thread.load(ordering: .relaxed) == currentThread() }

    var isInTurn: Bool { isCurrent }

    var turnInstant: Instant { Instant(nanoseconds: turnClock.load(ordering: .relaxed)) }

    func advance(to instant: Instant) {
        turnClock.store(max(turnInstant, instant).nanoseconds, ordering: .relaxed)
    }

    var now: Instant { SystemClock.now() }

    func sleep(for duration: Duration) async {
        // Cancelled is as good as over.
        try? await Task.sleep(for: duration)
    }

    /// Nothing to do: whoever was told something runs on threads of its own.
    func spoke() {}

    func adopt(_ runner: JobRunner) {
        state.withLock { $0.runner = runner }
    }

    // MARK: The thread

    /// The loop itself; returns once the ``EventLoop`` is gone and no job waits.
    func run() {
        thread.store(currentThread(), ordering: .relaxed)
        var events = [linux_event](repeating: linux_event(), count: 64)
        var jobs: [LoopJob] = []
        while let timeout = prepareToWait() {
            // 1. Wait for readiness, a deadline or work.
            let count: Int
            do {
                count = try wait(timeout, into: &events)
            } catch {
                preconditionFailure("the event loop failed to wait for events: \(error)")
            }
            let nextTimer: Instant = beginTurn()
            // 2. Read the clock once.
            let now = SystemClock.now()
            turnClock.store(now.nanoseconds, ordering: .relaxed)
            // 3. Descriptors, timers, jobs.
            for index in 0..<count { handle(events[index]) }
            if nextTimer <= now { fireTimers(now) }
            runJobs(&jobs)
            // 4. The turn's end.
            turnHandlers.call()
        }
    }

    private func wait(
        _ timeout: Int32,
        into events: inout [linux_event]
    ) throws(SystemError) -> Int {
        if timeout != 0, busyPolling > .zero {
            let end = SystemClock.now() + busyPolling
            repeat {
                let count = try waitForEvents(epoll.number, into: &events, timeout: 0)
                guard count == 0 else { return count }
            } while SystemClock.now() < end
        }
        return try waitForEvents(epoll.number, into: &events, timeout: timeout)
    }

    /// Waits for a borrower, if there is one, and returns when the first timer is due.
    private func beginTurn() -> Instant {
        while true {
            let nextTimer: Instant? = state.withLock {
                $0.ownership.beginTurn() ? min($0.nextTimer, $0.armed) : nil
            }
            if let nextTimer { return nextTimer }
            loan.withLock { _ in }
        }
    }

    /// The timeout of the next wait in milliseconds, or `nil` if the thread shall end.
    private func prepareToWait() -> Int32? {
        state.withLock { sleep(&$0) ? -1 : $0.jobs.isEmpty && !$0.isTurnWanted ? nil : 0 }
    }

    /// Sets the alarm and returns `true`, unless the thread has something to do.
    @inline(__always)
    private func sleep(_ state: inout State) -> Bool {
        guard state.jobs.isEmpty, !state.isTurnWanted, !state.isEnding else { return false }
        state.ownership.sleep()
        // To wake too early now and then costs less than to set the alarm in each turn.
        guard state.nextTimer < state.armed || state.armed == .zero else { return true }
        state.armed = state.nextTimer
        // Zero disarms the timer, so a deadline in the past becomes the first nanosecond.
        linux_timer_arm(
            alarm.number,
            state.armed == .distantFuture ? 0 : max(1, state.armed.nanoseconds)
        )
        return true
    }

    private func handle(_ event: linux_event) {
        guard event.token > Self.alarmToken else {
            // The alarm needs no read: arming it again forgets the expiry.
            if event.token == Self.wakeupToken { linux_eventfd_drain(wakeup.number) }
            return
        }
        // A handler earlier in this turn may have removed this one.
        let watch: Watch? = state.withLock { state in
            if state.lastWatch?.token != event.token {
                state.lastWatch = state.watches[event.token]
            }
            return state.lastWatch
        }
        watch?.handler(
            Readiness(
                isReadable: event.readable,
                isWritable: event.writable,
                isClosed: event.closed
            )
        )
    }

    private func fireTimers(_ now: Instant) {
        let due = state.withLock { state -> [Timer] in
            // The alarm, if it rang, is armed anew before the next wait.
            if state.armed <= now { state.armed = .zero }
            defer { state.nextTimer = state.timers.lazy.map(\.deadline).min() ?? .distantFuture }
            let due = state.timers.filter { $0.deadline <= now }
            for index in state.timers.indices where state.timers[index].deadline <= now {
                state.timers[index].deadline = .distantFuture
            }
            return due.sorted { $0.deadline < $1.deadline }
        }
        for timer in due { timer.handler() }
    }

    private func runJobs(_ jobs: inout [LoopJob]) {
        for _ in 0..<Self.jobRounds {
            // What runs may bring more, which goes into the memory of the round before.
            let runner = state.withLock { state in
                swap(&jobs, &state.jobs)
                // This turn's end is still to come.
                state.isTurnWanted = false
                return state.runner
            }
            guard !jobs.isEmpty, let runner else { return }
            for job in jobs { runner.run(job) }
            if jobs.count <= 1024 { jobs.clear() } else { jobs = [] }
        }
    }

    // MARK: From any thread

    func enqueue(_ job: LoopJob) {
        wake { $0.jobs.append(job) }
    }

    func wake() {
        wake { $0.isTurnWanted = true }
    }

    func setExpressHandler(_ handler: @escaping @Sendable () -> Void) {
        // A thread that polls is as quick without help.
        if busyPolling == .zero { state.withLock { $0.expressHandler = handler } }
    }

    func expedite() {
        // Unless the loop sleeps, the caller may be its own thread or the borrower.
        let mayBorrow: Bool = state.withLock { state in
            guard !state.ownership.isSleeping else { return true }
            state.isTurnWanted = true
            return false
        }
        if mayBorrow, !loan.withLock({ _ in borrow() }) { wake() }
    }

    /// Calls the express handler on this thread if the loop can be borrowed, and returns whether it could.
    private func borrow() -> Bool {
        let now: Instant = SystemClock.now()
        let handler: (@Sendable () -> Void)? = state.withLock {
            $0.expressHandler != nil && $0.ownership.borrow(now: now) ? $0.expressHandler : nil
        }
        guard let handler else { return false }
        let owner: UInt = thread.exchange(currentThread(), ordering: .relaxed)
        advance(to: now)
        handler()
        thread.store(owner, ordering: .relaxed)
        let end: Instant = SystemClock.now()
        let mustSignal: Bool = state.withLock { $0.ownership.giveBack(now: end) && !sleep(&$0) }
        if mustSignal { linux_eventfd_signal(wakeup.number) }
        return true
    }

    /// Changes the state and wakes the thread, with one signal however many changes there are.
    private func wake(_ change: (inout State) -> Void) {
        let mustSignal = state.withLock { state -> Bool in
            change(&state)
            return state.ownership.requestTurn()
        }
        if mustSignal { linux_eventfd_signal(wakeup.number) }
    }

    func register(
        _ descriptor: Int32,
        readable: Bool,
        writable: Bool,
        handler: @escaping @Sendable (Readiness) -> Void
    ) throws(SystemError) -> LoopRegistration {
        let token = state.withLock { state in
            let token = state.nextToken()
            state.watches[token] = Watch(token: token, descriptor: descriptor, handler: handler)
            return token
        }
        do {
            try checked(
                "epoll_ctl",
                linux_epoll_add(epoll.number, descriptor, readable, writable, token)
            )
        } catch {
            state.withLock { _ = $0.watches.removeValue(forKey: token) }
            throw error
        }
        return LoopRegistration(token: token)
    }

    func modify(
        _ registration: LoopRegistration,
        readable: Bool,
        writable: Bool
    ) throws(SystemError) {
        let token = registration.token
        guard let watch = state.withLock({ $0.watches[token] }) else { return }
        try checked(
            "epoll_ctl",
            linux_epoll_modify(epoll.number, watch.descriptor, readable, writable, token)
        )
    }

    func remove(_ registration: LoopRegistration) {
        let watch = state.withLock { $0.watches.removeValue(forKey: registration.token) }
        // A failure means that the descriptor was closed already, which also removed it.
        if let watch { linux_epoll_remove(epoll.number, watch.descriptor) }
    }

    func makeTimer(_ handler: @escaping @Sendable () -> Void) -> LoopTimer {
        state.withLock { state in
            let token = state.nextToken()
            state.timers.append(Timer(token: token, deadline: .distantFuture, handler: handler))
            return LoopTimer(token: token)
        }
    }

    func arm(_ timer: LoopTimer, at deadline: Instant?) {
        wake { state in
            guard let index = state.timers.firstIndex(where: { $0.token == timer.token }) else {
                return
            }
            state.timers[index].deadline = deadline ?? .distantFuture
            state.nextTimer = min(state.nextTimer, state.timers[index].deadline)
        }
    }

    func remove(_ timer: LoopTimer) {
        let removed = state.withLock { state -> Timer? in
            let index = state.timers.firstIndex { $0.token == timer.token }
            return index.map { state.timers.remove(at: $0) }
        }
        // Released here, outside the lock: a handler may own whatever ends with it.
        _ = removed
    }

    func addTurnHandler(_ handler: @escaping @Sendable () -> Void) -> LoopTurnHandler {
        turnHandlers.add(handler)
    }

    func remove(_ handler: LoopTurnHandler) { turnHandlers.remove(handler) }

    func stop() {
        let dropped = state.withLock { state in
            defer {
                state.watches = [:]
                state.timers = []
                state.expressHandler = nil
            }
            return (state.watches, state.timers)
        }
        turnHandlers.removeAll()
        for watch in dropped.0.values { linux_epoll_remove(epoll.number, watch.descriptor) }
    }

    /// Ends the thread after its present turn.
    func end() {
        stop()
        wake { $0.isEnding = true }
    }
}
