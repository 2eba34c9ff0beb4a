import MeshWire

/// Cuts a packet into PIECE frames, each in a datagram of its own, for a path that drops larger ones.
struct PacketSplitter {
    /// The plaintext that fits into a datagram of a narrow path.
    static var capacity: Int { NarrowPathDetector.datagramBytes - Limits.sealOverheadBytes }
    /// The bytes of a packet in one piece, after a header of at most 11 bytes.
    static var pieceBytes: Int { capacity - 11 }
    /// The pieces of the largest packet.
    static let pieceLimit: Int = 3

    private var whole: [UInt8] = []
    private var identifier: UInt64 = 0
    private var (index, count): (Int, Int) = (0, 0)

    /// Whether pieces of the last packet have yet to leave.
    var hasPieces: Bool { index < count }

    /// Starts to split a packet.
    mutating func begin(_ content: RawSpan) {
        (whole, identifier) = (content.copied, identifier + 1)
        (index, count) = (0, (whole.count + Self.pieceBytes - 1) / Self.pieceBytes)
        assert(count > 1 && count <= Self.pieceLimit)
    }

    /// Replaces the plaintext in `buffer` by the next piece, and returns the packet's size if it is the last.
    mutating func writeNext(into buffer: inout ByteCursor) -> Int? {
        buffer.reset(capacity: Self.capacity)
        buffer.append(Frame.Kind.piece)
        buffer.append(variable: identifier)
        buffer.append(UInt8(index))
        buffer.append(UInt8(count))
        let start: Int = index * Self.pieceBytes
        buffer.append(
            contentsOf: whole.raw.extracting(start..<min(start + Self.pieceBytes, whole.count))
        )
        index += 1
        return hasPieces ? nil : whole.count
    }
}

/// Joins the pieces of the peer's packets, and forgets the oldest incomplete packet beyond a few.
struct PacketJoiner {
    /// What a piece led to.
    struct Outcome {
        /// Whether it is its packet's last, whose number is acknowledged only with the whole packet.
        let isLast: Bool
        /// The packet that it completed, with the number of that packet's last piece.
        let packet: (content: [UInt8], number: UInt64)?
    }

    private struct Partial {
        let (space, identifier): (UInt32, UInt64)
        var pieces: [[UInt8]?]
        var number: UInt64 = 0
    }

    private static let partialLimit: Int = 32

    private var partials: [Partial] = []

    /// Takes the plaintext of a datagram that starts with a PIECE frame.
    mutating func receive(
        _ content: RawSpan,
        space: UInt32,
        number: UInt64
    ) throws(WireError) -> Outcome {
        var reader: ByteReader = ByteReader(content)
        reader.advance(1)
        let identifier: UInt64 = try reader.readVariable()
        let index: Int = Int(try reader.read(UInt8.self))
        let count: Int = Int(try reader.read(UInt8.self))
        let place: Int = self.place(space: space, identifier: identifier, count: count)
        guard index < count, count <= PacketSplitter.pieceLimit,
            count == partials[place].pieces.count, reader.remaining <= PacketSplitter.pieceBytes
        else { throw .invalid(at: reader.offset) }
        partials[place].pieces[index] = try reader.readBytes(reader.remaining)
        let isLast: Bool = index == count - 1
        if isLast { partials[place].number = number }
        guard !partials[place].pieces.contains(nil) else {
            return Outcome(isLast: isLast, packet: nil)
        }
        let complete: Partial = partials.remove(at: place)
        return Outcome(
            isLast: isLast,
            packet: (complete.pieces.flatMap { $0 ?? [] }, complete.number)
        )
    }

    private mutating func place(space: UInt32, identifier: UInt64, count: Int) -> Int {
        if let known = partials.lastIndex(where: {
            $0.identifier == identifier && $0.space == space
        }) {
            return known
        }
        if partials.count == Self.partialLimit { partials.removeFirst() }
        partials.append(
            Partial(
                space: space,
                identifier: identifier,
                pieces: Array(repeating: nil, count: count)
            )
        )
        return partials.count - 1
    }
}
