import CLinux
import MeshWire

/// One connection of a Unix socket that carries lines, never waiting.
///
/// The owner watches ``descriptor`` with its loop, calls ``receive()`` when it is readable and
/// ``flush()`` when it is writable, and asks for writability while ``wantsToWrite``. Bounded: a line
/// of more than 1 MiB, or a reader more than 4 MiB behind, ends the connection.
package final class UnixConnection {
    /// What one ``receive()`` found.
    package struct Received: Sendable {
        /// Complete lines without their ends.
        package var lines: [[UInt8]] = []
        /// Whether the other end closed or the connection broke its bounds; nothing comes any more.
        package var isClosed = false
    }

    /// Bytes of one line.
    package static let lineBytes = 1 << 20
    /// Bytes that may wait for the other end to read.
    package static let waitingBytes = 4 << 20

    private let socket: Descriptor
    private var input: [UInt8] = []
    private var output: [UInt8] = []
    private var outputStart = 0
    /// The bytes in `output` that do not count against ``waitingBytes``.
    private var exemptBytes: Int = 0
    private var isBroken = false
    /// Whether the kernel's buffer has been enlarged, which spares large writes many turns.
    private var isWide: Bool = false
    private static let wideningBytes: Int = 192_000
    private static let wideBufferBytes: Int = 1 << 20

    /// `false` if a listener has let the other end in only as a member of its group.
    package let isOwner: Bool

    init(_ socket: consuming Descriptor, isOwner: Bool = true) {
        self.socket = socket
        self.isOwner = isOwner
    }

    /// Connects to the socket at `path`; see ``SystemError/isNobodyListening``.
    package convenience init(path: String) throws(SystemError) {
        let socket = try Descriptor("connect", connectUnix(path))
        try checked("fcntl", linux_set_nonblocking(socket.number, true))
        self.init(socket)
    }

    /// Returns a connection, and its other end for a child process, which expects it to block.
    package static func makePair() throws(SystemError) -> (own: UnixConnection, other: UnixClient) {
        let ends: (own: Int32, other: Int32) = try makeSocketPair()
        let own: UnixConnection = UnixConnection(try Descriptor("socketpair", ends.own))
        let other: UnixClient = try UnixClient(descriptor: ends.other)
        try checked("fcntl", linux_set_nonblocking(ends.other, false))
        return (own, other)
    }

    /// The descriptor, for ``EventLoop/register(_:readable:writable:handler:)``.
    package var descriptor: Int32 { socket.number }

    /// Whether bytes wait until the descriptor is writable.
    package var wantsToWrite: Bool { outputStart < output.count && !isBroken }

    /// Reads what waits, and cuts it into lines.
    package func receive() -> Received {
        var result = Received()
        guard !isBroken else { return Received(isClosed: true) }
        // A budget, so that one flood does not hold up the loop.
        for _ in 0..<16 {
            let searched = input.count
            let count = readBytes(socket.number, limit: 64 << 10, appendingTo: &input)
            if count == 0 || (count < 0 && -count != Int(SystemError.Code.again)) {
                result.isClosed = true
            }
            guard count > 0 else { break }
            cutLines(from: searched, into: &result.lines)
            guard input.count <= Self.lineBytes else {
                isBroken = true
                result.isClosed = true
                break
            }
        }
        return result
    }

    /// Reads what waits as it comes, up to 257 KiB, for a caller that cuts the lines itself.
    ///
    /// Nobody uses both ways of reading on one connection. `isClosed` also if the connection broke.
    package func receiveBytes() -> (bytes: [UInt8], isClosed: Bool) {
        var input: FrameBuffer = FrameBuffer()
        let isOpen: Bool = receive(into: &input, expectsEnd: true)
        return (input.pop(input.count) ?? [], !isOpen)
    }

    /// The same into a buffer; returns `false` if the connection is over.
    ///
    /// Unless the caller `expectsEnd`, it stops early, and leaves the rest and the end for the next call.
    package func receive(into input: inout FrameBuffer, expectsEnd: Bool) -> Bool {
        for round in 0..<5 {
            // Most requests are short, and a large buffer is slow to allocate.
            let missing: Int? = input.missing
            let limit: Int = missing ?? (round == 0 ? 960 : 64 << 10)
            let count: Int = input.read(from: socket.number, limit: limit)
            if -count == Int(SystemError.Code.again) { break }
            guard count > 0 else { return false }
            if !expectsEnd, count < limit || missing != nil || round > 0 { break }
        }
        return true
    }

    private func cutLines(from searched: Int, into lines: inout [[UInt8]]) {
        var start = 0
        var position = searched
        while let end = input[position...].firstIndex(of: UInt8(ascii: "\n")) {
            lines.append(Array(input[start..<end]))
            start = end + 1
            position = start
        }
        input.removeFirst(start)
    }

    /// Sends a line, to which its end is added; what does not go now waits for ``flush()``.
    ///
    /// Answers `false` if the connection is over, which it also is when the reader fell behind.
    @discardableResult
    package func send(line: some Collection<UInt8>) -> Bool {
        guard hasRoom(for: line.count) else { return false }
        output.append(contentsOf: line)
        output.append(UInt8(ascii: "\n"))
        return flush()
    }

    /// Sends any number of bytes; the caller bounds them by waiting until nothing ``wantsToWrite``.
    package func send(bytes: [UInt8]) -> Bool {
        guard !isBroken else { return false }
        if bytes.count >= Self.wideningBytes, !exchange(&isWide, with: true) {
            linux_set_buffers(socket.number, Int32(Self.wideBufferBytes))
        }
        if output.isEmpty { output = bytes } else { output += bytes }
        exemptBytes += bytes.count
        return flush()
    }

    private func hasRoom(for count: Int) -> Bool {
        if output.count - max(outputStart, exemptBytes) + count >= Self.waitingBytes {
            isBroken = true
        }
        return !isBroken
    }

    /// Sends what waits, as far as the kernel takes it; answers `false` if the connection is over.
    @discardableResult
    package func flush() -> Bool {
        while wantsToWrite {
            let count = writeBytes(socket.number, output[outputStart...])
            guard count > 0 else {
                isBroken = -count != Int(SystemError.Code.again)
                break
            }
            outputStart += count
        }
        if outputStart == output.count {
            output = []
            (outputStart, exemptBytes) = (0, 0)
        }
        return !isBroken
    }

    /// The process at the other end, for the log.
    package var process: Int32 { max(0, linux_peer_process(socket.number)) }
}

/// The blocking end of a Unix socket, for a command that asks a node and waits for the answer.
package final class UnixClient {
    private let socket: Descriptor
    private var input: FrameBuffer = FrameBuffer()

    /// Connects to the socket at `path`.
    ///
    /// Throws ``SystemError``; see ``SystemError/isNobodyListening``.
    package init(path: String) throws(SystemError) {
        socket = try Descriptor("connect", connectUnix(path))
    }

    /// Takes over a connected socket.
    package init(descriptor: Int32) throws(SystemError) {
        socket = try Descriptor("dup", descriptor)
    }

    /// The descriptor, for a caller that also watches others.
    package var descriptor: Int32 { socket.number }

    /// The user who listens.
    package var user: UInt32? { UInt32(exactly: linux_peer_user(socket.number)) }

    /// The process that listens.
    package var process: Int32 { max(0, linux_peer_process(socket.number)) }

    /// Sends a line, to which its end is added.
    package func send(line: some Collection<UInt8>) throws(SystemError) {
        var rest = (Array(line) + [UInt8(ascii: "\n")])[...]
        while !rest.isEmpty {
            let count = writeBytes(socket.number, rest)
            try checked("send", count)
            rest = rest.dropFirst(count)
        }
    }

    /// Whether bytes have been read that no call has returned yet.
    package var hasInput: Bool { input.count > 0 }

    /// Returns the next line without its newline, or `nil` when the other end has closed.
    ///
    /// With `length`, the line has that many bytes, which may include newlines. Throws `EAGAIN` if no
    /// byte arrives within `timeout`; `nil` waits forever.
    package func receiveLine(
        length: Int? = nil,
        timeout: Duration? = nil
    ) throws(SystemError) -> [UInt8]? {
        while true {
            if let line = length.map({ input.pop($0, skipping: 1) }) ?? input.popLine() {
                return line
            }
            let limit: Int64 = timeout.map { max(1, $0.wholeNanoseconds) } ?? 0
            try checked("setsockopt", linux_receive_timeout(socket.number, limit))
            var bytes: [UInt8] = []
            try checked("read", readBytes(socket.number, limit: 64 << 10, appendingTo: &bytes))
            guard !bytes.isEmpty else { return nil }
            input.append(bytes)
        }
    }
}

extension SystemError {
    /// Whether nobody listens at a path: no socket there, or a dead one.
    package var isNobodyListening: Bool {
        code == Code.noEntry || code == Code.connectionRefused
    }

    /// Whether a wait ended by its time-out.
    package var isTimeout: Bool { code == Code.again }
}
