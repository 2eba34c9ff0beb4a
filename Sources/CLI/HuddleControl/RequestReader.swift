import Huddle
import HuddleClient
import MeshNet
import MeshWire

/// Cuts a client's bytes into requests with their payloads, and decodes them.
struct RequestReader {
    /// A request that cannot be served.
    struct Refusal: Error {
        let failure: ControlFailure
        let id: JSON?
    }

    /// The first line of a request.
    private struct Head {
        let line: [UInt8]
        let json: JSON
        let isPost: Bool
    }

    /// The size of each number in a batch.
    private static let numberBytes: Int = 4

    /// Whether the input cannot be read any further, because a payload would pass for requests.
    private(set) var isBroken: Bool = false

    private var input: FrameBuffer = FrameBuffer()
    /// The request that waits for its payloads, and what is known of those.
    private var head: Head?
    private var count: Int?
    private var lengths: [Int]?
    private var payloads: [[UInt8]] = []
    /// The last post without its messages; the next one usually has the same line.
    private var lastPost: (head: Head, request: MessageRequest.Publish)?
    private var postedMessages: Int = 0

    /// Reads what has arrived; returns `false` if the connection is over.
    mutating func receive(from socket: UnixConnection, expectsEnd: Bool) -> Bool {
        defer { if isBroken { input = FrameBuffer() } }
        return socket.receive(into: &input, expectsEnd: expectsEnd)
    }

    /// Returns the next request if all of it has arrived; after a refusal, call it again.
    mutating func next() throws(Refusal) -> ClientRequest? {
        while head == nil, !isBroken {
            guard let line = input.popLine() else {
                isBroken = input.count > UnixConnection.lineBytes
                return nil
            }
            if !line.isEmpty { head = try parse(line) }
        }
        guard let head, !isBroken else { return nil }
        let id: JSON? = head.isPost ? .integer(Int64(postedMessages)) : head.json["id"]
        do {
            guard try readPayloads(of: head) else { return nil }
        } catch {
            isBroken = true
            throw Refusal(failure: error, id: id)
        }
        let payloads: [[UInt8]] = exchange(&payloads, with: [])
        self.head = nil
        count = nil
        lengths = nil
        do {
            return head.isPost
                ? try decodePost(head, payloads: payloads, id: id)
                : try RequestTable.decode(head.json, line: head.line, payloads: payloads)
        } catch {
            throw Refusal(failure: error, id: id)
        }
    }

    private mutating func parse(_ line: [UInt8]) throws(Refusal) -> Head {
        if let head = lastPost?.head, head.line == line { return head }
        guard line.count < ControlMessage.lineBytesMaximum, let json = try? JSON(parsing: line)
        else {
            let text: String = String(decoding: line, as: UTF8.self)
            isBroken = text.contains(#""length"#) || text.contains("messages.post")
            let message: String = "each request must be one JSON object on one line"
            throw Refusal(failure: ControlFailure("protocol", message, exit: 2), id: .none)
        }
        return Head(line: line, json: json, isPost: json["op"]?.text == "messages.post")
    }

    /// Returns whether all payloads have arrived.
    private mutating func readPayloads(of head: Head) throws(ControlFailure) -> Bool {
        if lengths == nil {
            lengths =
                head.isPost ? try batchLengths() : try RequestTable.payloadLengths(in: head.json)
            payloads.reserveCapacity(lengths?.count ?? 0)
        }
        guard let lengths else { return false }
        while payloads.count < lengths.count {
            guard let payload = input.pop(lengths[payloads.count]) else { return false }
            payloads.append(payload)
        }
        return true
    }

    /// Reads the number and the sizes of a batch's messages, if they have arrived.
    private mutating func batchLengths() throws(ControlFailure) -> [Int]? {
        count = count ?? popNumbers(1)?.first
        guard let count else { return nil }
        guard (1...RequestTable.batchLimit).contains(count) else {
            throw .request("a batch has 1 to \(RequestTable.batchLimit) messages")
        }
        guard let lengths = popNumbers(count) else { return nil }
        try RequestTable.checkTotal(of: lengths)
        return lengths
    }

    private mutating func popNumbers(_ count: Int) -> [Int]? {
        guard let bytes = input.pop(count * Self.numberBytes) else { return nil }
        return (0..<count).map {
            Int(bytes.raw.integer(at: $0 * Self.numberBytes, UInt32.self) ?? 0)
        }
    }

    private mutating func decodePost(
        _ head: Head,
        payloads: [[UInt8]],
        id: JSON?
    ) throws(ControlFailure) -> ClientRequest {
        postedMessages += payloads.count
        var request: MessageRequest.Publish
        if let lastPost, lastPost.head.line == head.line {
            request = lastPost.request
        } else {
            var fields: RequestFields = RequestFields(head.json)
            request = fields.post([])
            try fields.finish()
            lastPost = (head, request)
        }
        request.publication.payloads = payloads
        return RequestTable.request(
            .message(.publish(request)),
            id: id,
            line: head.line,
            payloads: payloads
        )
    }
}
