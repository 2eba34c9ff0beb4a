import Huddle
import HuddleClient
import MeshNet

/// One client of the control socket: it submits the requests, and buffers the output.
///
/// It is confined to its server.
final class ControlConnection {
    /// Whether its requests wait in the socket, because it has sent too much.
    var isPaused: Bool = false { didSet { updateInterest() } }
    /// Whether the client has closed, or the connection cannot go on.
    private(set) var isOver: Bool = false

    private var hasHungUp: Bool = false
    private let client: Client
    private let socket: UnixConnection
    private let registration: LoopRegistration
    private let loop: EventLoop
    private var reader: RequestReader = RequestReader()
    private var interest: (reads: Bool, writes: Bool) = (true, false)
    private var encoder: MessageEncoder = MessageEncoder()
    private var output: OutputQueue = OutputQueue()
    /// Whether another thread is encoding the next output.
    private var isEncoding: Bool = false
    private let onEncoded: @Sendable ([UInt8]) -> Void

    /// `onEncoded` is called on another thread, and must pass its bytes to ``didEncode(_:)``.
    init(
        socket: UnixConnection,
        registration: LoopRegistration,
        loop: EventLoop,
        client: Client,
        onEncoded: @escaping @Sendable ([UInt8]) -> Void
    ) {
        self.socket = socket
        self.registration = registration
        self.loop = loop
        self.client = client
        self.onEncoded = onEncoded
    }

    /// Whether closing now would drop no request that has not begun.
    var isSettled: Bool { client.assumeIsolated { $0.isSettled } }

    // MARK: Input

    /// Reads what has arrived, and submits the complete requests for which `refusal` returns `nil`.
    func receive(expectsEnd: Bool, refusal: (ClientRequest) -> ControlFailure?) {
        if !reader.receive(from: socket, expectsEnd: expectsEnd) {
            hasHungUp = true
            isOver = true
        }
        while true {
            do {
                guard let request = try reader.next() else { break }
                if let failure = refusal(request) {
                    write(LineEncoder.failure(failure, id: request.tag.id))
                } else {
                    client.assumeIsolated { $0.submit(request) }
                }
            } catch {
                write(LineEncoder.failure(error.failure, id: error.id))
            }
        }
        if reader.isBroken { isOver = true }
    }

    // MARK: Output

    /// Whether the kernel has taken all output.
    var isDrained: Bool { !socket.wantsToWrite && output.isEmpty && !isEncoding }

    func send(_ item: ClientOutput) {
        switch item {
        case .response(let tag, let written as WrittenValue):
            write(LineEncoder.response(written, to: tag))
        case .response(let tag, let receipt as PublishReceipt):
            write(LineEncoder.response(receipt, to: tag))
        case .response(let tag, let values as StoredValues):
            write(bulk: LineEncoder.listing(values, to: tag))
        case .response(let tag, let export as ExportedValues):
            write(bulk: LineEncoder.export(export, to: tag))
        case .response(let tag, let body):
            let piece: OutputPiece = LineEncoder.response(body, to: tag)
            write(piece, isBulk: !piece.isEncoded)
        case .reply(let tag, let message): write(encoder.reply(message, to: tag), isBulk: true)
        case .failure(let tag, let failure): write(LineEncoder.failure(failure, id: tag.id))
        case .event(let kind, let body): write(LineEncoder.event(kind, body))
        case .posted(let count, let pending, let queued):
            write(LineEncoder.posted(count: count, pending: pending, queued: queued))
        case .messages(let messages, let heading) where heading.isBatched:
            write(bulk: encoder.batches(of: messages, heading: heading))
        case .messages(let messages, let heading):
            write(OutputPiece(encoder.events(for: messages, heading: heading)), isBulk: true)
        }
    }

    func didEncode(_ bytes: [UInt8]) {
        assert(isEncoding)
        isEncoding = false
        // The next batch is encoded while the client reads this one.
        if !socket.wantsToWrite, output.startsWithSlowPiece, let batch = output.popBatch() {
            startEncoding(batch)
        }
        if !socket.send(bytes: bytes) { isOver = true }
        writeOutput()
    }

    func flush() {
        if !socket.flush() { isOver = true }
        writeOutput()
    }

    /// Stops watching the socket, which is always ready once the client has gone.
    func stopPolling() { loop.remove(registration) }

    /// Stops everything that runs for this client.
    func close() {
        stopPolling()
        client.assumeIsolated { [hasHungUp] in $0.close(hasHungUp: hasHungUp) }
    }

    private func write(_ piece: OutputPiece, isBulk: Bool = false) {
        output.append(piece, isBulk: isBulk)
        writeOutput()
    }

    private func write(bulk pieces: [OutputPiece]) {
        for piece in pieces { output.append(piece, isBulk: true) }
        writeOutput()
    }

    /// Encodes only as much as the socket takes, so a client that does not read causes no work.
    private func writeOutput() {
        while !isEncoding, !socket.wantsToWrite, let batch = output.popBatch() {
            if batch.isSlow {
                startEncoding(batch)
            } else if !socket.send(bytes: batch.encode()) {
                isOver = true
            }
        }
        isOver = isOver || output.hasOverflowed
        if isDrained { client.assumeIsolated { $0.didDrain() } }
        updateInterest()
    }

    private func startEncoding(_ batch: OutputQueue.Batch) {
        isEncoding = true
        Task.detached { [onEncoded] in onEncoded(batch.encode()) }
    }

    private func updateInterest() {
        let wanted: (reads: Bool, writes: Bool) = (!isPaused, socket.wantsToWrite)
        guard wanted != interest else { return }
        interest = wanted
        if (try? loop.modify(registration, readable: wanted.reads, writable: wanted.writes)) == nil
        {
            isOver = true
        }
    }
}
