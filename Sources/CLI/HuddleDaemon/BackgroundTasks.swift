import MeshNet

/// The tasks that end when the daemon stops.
actor BackgroundTasks: LoopActor {
    nonisolated let loop: EventLoop
    private var tasks: [Int: Task<Void, Never>] = [:]
    private var lastNumber: Int = 0
    private var isStopped: Bool = false

    init(on loop: EventLoop) { self.loop = loop }

    func run(_ body: @escaping @Sendable () async -> Void) {
        guard !isStopped else { return }
        lastNumber += 1
        tasks[lastNumber] = Task { [lastNumber] in
            await body()
            tasks[lastNumber] = nil
        }
    }

    func cancelAll() {
        isStopped = true
        for number in tasks.keys.sorted() { tasks[number]?.cancel() }
    }
}
