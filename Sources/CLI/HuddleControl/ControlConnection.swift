import Huddle
import HuddleClient
import MeshNet

/// One client of the control socket: it frames the requests, and buffers the output.
///
/// It is confined to its server.
final class ControlConnection {
    /// A request with the payloads that followed it.
    private struct Frame {
        let line: [UInt8]
        let json: JSON
        var payloads: [[UInt8]] = []
    }

    /// Whether its requests wait in the socket, because it has sent too much.
    var isPaused: Bool = false { didSet { updateInterest() } }
    /// Whether the client has closed, or the connection cannot go on.
    private(set) var isOver: Bool = false

    private var hasHungUp: Bool = false
    private let client: Client
    private let socket: UnixConnection
    private let registration: LoopRegistration
    private let loop: EventLoop
    private var input: FrameBuffer = FrameBuffer()
    /// A request that waits for its payloads, and their sizes.
    private var incomplete: (frame: Frame, lengths: ArraySlice<Int>)?
    private var interest: (reads: Bool, writes: Bool) = (true, false)
    private var encoder: LineEncoder = LineEncoder()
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
        let (bytes, isClosed): ([UInt8], Bool) = socket.receiveBytes(expectsEnd: expectsEnd)
        input.append(bytes)
        (isOver, hasHungUp) = (isOver || isClosed, hasHungUp || isClosed)
        while let frame = nextFrame() {
            do throws(ControlFailure) {
                let request: ClientRequest = try RequestTable.decode(
                    frame.json,
                    line: frame.line,
                    payloads: frame.payloads
                )
                if let failure = refusal(request) { throw failure }
                client.assumeIsolated { $0.submit(request) }
            } catch {
                write(LineEncoder.failure(error, id: frame.json["id"]))
            }
        }
    }

    /// Returns the next complete request, and answers the lines that are none.
    private func nextFrame() -> Frame? {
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
            write(LineEncoder.failure(ControlFailure("protocol", message, exit: 2)))
            if String(decoding: line, as: UTF8.self).contains(#""length"#) { discardInput() }
            return
        }
        do {
            incomplete = (
                Frame(line: line, json: json), try RequestTable.payloadLengths(in: json)[...]
            )
        } catch {
            write(LineEncoder.failure(error, id: json["id"]))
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
    var isDrained: Bool { !socket.wantsToWrite && output.isEmpty && !isEncoding }

    func send(_ item: ClientOutput) {
        switch item {
        case .response(let tag, let written as WrittenValue):
            write(LineEncoder.response(written, to: tag))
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
        case .messages(let messages, let heading):
            write(OutputPiece(encoder.events(for: messages, heading: heading)), isBulk: true)
        }
    }

    func didEncode(_ bytes: [UInt8]) {
        assert(isEncoding)
        isEncoding = false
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
                isEncoding = true
                Task.detached { [onEncoded] in onEncoded(batch.encode()) }
            } else if !socket.send(bytes: batch.encode()) {
                isOver = true
            }
        }
        isOver = isOver || output.hasOverflowed
        if isDrained { client.assumeIsolated { $0.didDrain() } }
        updateInterest()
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
