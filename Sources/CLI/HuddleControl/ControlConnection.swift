import Huddle
import MeshNet

/// One client of the control socket: it frames the requests, and buffers the output.
///
/// It is confined to its server.
final class ControlConnection {
    /// A request with the payloads that followed it.
    struct Frame {
        let line: [UInt8]
        let json: JSON
        var payloads: [[UInt8]] = []
    }

    let id: Int
    let requests: RequestScheduler
    var topics: Set<String> = []
    /// The tasks that serve its subscriptions to values.
    var watches: [Int: Task<Void, Never>] = [:]
    /// The channels whose messages it collects.
    var readers: [ReaderKey: MessageCollector] = [:]
    /// The parts of a `values.import` so far.
    var importBatch: ImportBatch = ImportBatch()
    /// Events that must follow the response to their subscription.
    var owed: [String] = []
    /// Whether its requests wait in the socket, because it has sent too much.
    var isPaused: Bool = false { didSet { updateInterest() } }
    /// Whether its requests wait in the socket, because too many wait for their turn.
    var isQueueFull: Bool = false { didSet { updateInterest() } }
    /// Whether the client has closed, or the connection cannot go on.
    private(set) var isOver: Bool = false

    private let socket: UnixConnection
    private let registration: LoopRegistration
    private let loop: EventLoop
    private var input: FrameBuffer = FrameBuffer()
    /// A request that waits for its payloads, and their sizes.
    private var incomplete: (frame: Frame, lengths: ArraySlice<Int>)?
    private var interest: (reads: Bool, writes: Bool) = (true, false)
    private var drainWaiters: [CheckedContinuation<Void, Never>] = []

    init(
        id: Int,
        socket: UnixConnection,
        registration: LoopRegistration,
        loop: EventLoop,
        requests: RequestScheduler
    ) {
        self.requests = requests
        (self.id, self.socket, self.registration, self.loop) = (id, socket, registration, loop)
    }

    // MARK: Input

    /// Reads what has arrived.
    func receive() {
        let (bytes, isClosed): ([UInt8], Bool) = socket.receiveBytes()
        input.append(bytes)
        isOver = isOver || isClosed
    }

    /// Returns the next complete request, and answers the lines that are none.
    func nextFrame() -> Frame? {
        while incomplete == nil {
            guard let line = input.popLine() else {
                isOver = isOver || input.count > UnixConnection.lineBytes
                return nil
            }
            if !line.isEmpty { begin(line) }
        }
        while let length = incomplete?.lengths.first {
            guard let payload = input.pop(length) else { return nil }
            incomplete?.frame.payloads.append(payload)
            incomplete?.lengths.removeFirst()
        }
        return incomplete.take()?.frame
    }

    private func begin(_ line: [UInt8]) {
        guard line.count < ControlMessage.lineBytesMaximum, let json = try? JSON(parsing: line)
        else {
            let message: String = "each request must be one JSON object on one line"
            send(Line.failure(ControlFailure("protocol", message, exit: 2)))
            if String(decoding: line, as: UTF8.self).contains(#""length"#) { discardInput() }
            return
        }
        do {
            incomplete = (Frame(line: line, json: json), try MessageRequest.lengths(in: json)[...])
        } catch {
            send(Line.failure(error, id: json["id"]))
            discardInput()
        }
    }

    /// Ends a connection on which a payload of unknown size may follow, and would pass for requests.
    private func discardInput() {
        (input, isOver) = (FrameBuffer(), true)
        incomplete = (Frame(line: [], json: .null), [.max / 2])
    }

    // MARK: Output

    /// Whether the kernel has taken all output.
    var isDrained: Bool { !socket.wantsToWrite }

    /// Sends a line; a client that is 4 MiB of lines behind loses its connection.
    func send(_ line: String) { didWrite(socket.send(line: line.utf8)) }

    /// Sends bytes of any size, which the caller may do only while the connection ``isDrained``.
    func send(bytes: [UInt8]) { didWrite(socket.send(bytes: bytes)) }

    func flush() { didWrite(socket.flush()) }

    /// Resumes `waiter` when the connection is drained or closed.
    func notifyWhenDrained(_ waiter: CheckedContinuation<Void, Never>) {
        if isDrained { waiter.resume() } else { drainWaiters.append(waiter) }
    }

    /// Stops watching the socket, which is always ready once the client has gone.
    func stopPolling() { loop.remove(registration) }

    /// Stops everything that runs for this client.
    func close() {
        stopPolling()
        for task in watches.values { task.cancel() }
        for reader in readers.values { reader.task?.cancel() }
        requests.assumeIsolated { $0.close() }
        for waiter in exchange(&drainWaiters, with: []) { waiter.resume() }
    }

    private func didWrite(_ isOpen: Bool) {
        isOver = isOver || !isOpen
        if isDrained { for waiter in exchange(&drainWaiters, with: []) { waiter.resume() } }
        updateInterest()
    }

    private func updateInterest() {
        let wanted: (reads: Bool, writes: Bool) = (!isPaused && !isQueueFull, !isDrained)
        guard wanted != interest else { return }
        interest = wanted
        if (try? loop.modify(registration, readable: wanted.reads, writable: wanted.writes)) == nil
        {
            isOver = true
        }
    }
}
