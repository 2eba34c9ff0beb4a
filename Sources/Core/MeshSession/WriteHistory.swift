import MeshWire

/// What a merge needs to know of the writes to a session's lasting values and to its log.
struct WriteHistory: Hashable, Sendable {
    /// A merge that brought values from another branch, and the lowest of their revisions.
    private struct Arrival: Hashable, Sendable {
        let merge: Position
        var lowestRevision: Position
    }

    private static let arrivalLimit: Int = 8

    /// Whether a final write has changed the session.
    private(set) var hasFinalWrites: Bool = false
    /// The last entry that made a change which a merge must take over, or zero.
    private(set) var lastMergeable: Position = .zero
    /// The last of those entries that may have deleted a value, or zero.
    private(set) var lastDeletion: Position = .zero
    /// Ascending in both fields; the first one stands for all earlier ones.
    private var arrivals: [Arrival] = []

    mutating func record(isFinal: Bool, mayDelete: Bool, at position: Position) {
        guard !isFinal else { return hasFinalWrites = true }
        lastMergeable = position
        if mayDelete { lastDeletion = position }
    }

    /// Notes that a merge has brought values, which keep the revisions of their own branch.
    mutating func recordArrival(from lowestRevision: Position, at merge: Position) {
        arrivals.removeAll { $0.lowestRevision >= lowestRevision }
        arrivals.append(Arrival(merge: merge, lowestRevision: lowestRevision))
        guard arrivals.count > Self.arrivalLimit else { return }
        let oldest: Arrival = arrivals.removeFirst()
        arrivals[0].lowestRevision = oldest.lowestRevision
    }

    /// Returns an entry of this branch's own log by which a value with this revision was here.
    func arrival(of revision: Position) -> Position {
        max(revision, arrivals.last { $0.lowestRevision <= revision }?.merge ?? .zero)
    }

    /// Appends flags u8 (1 final writes, 2 arrivals) · both positions (· count · merge 24 · revision 24 …).
    func encode(into writer: inout ByteWriter) {
        writer.write(UInt8((hasFinalWrites ? 1 : 0) | (arrivals.isEmpty ? 0 : 2)))
        writer.write(lastMergeable)
        writer.write(lastDeletion)
        if !arrivals.isEmpty { writer.writeCount(arrivals.count) }
        for arrival in arrivals {
            writer.write(arrival.merge)
            writer.write(arrival.lowestRevision)
        }
    }
}

extension WriteHistory {
    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        let flags: UInt8 = try reader.read()
        hasFinalWrites = flags & 1 != 0
        lastMergeable = try reader.readPosition()
        lastDeletion = try reader.readPosition()
        for _ in 0..<(flags & 2 == 0 ? 0 : try reader.readCount(limit: Self.arrivalLimit)) {
            arrivals.append(
                Arrival(merge: try reader.readPosition(), lowestRevision: try reader.readPosition())
            )
        }
        guard flags <= 3, arrivals.isEmpty == (flags & 2 == 0), self != WriteHistory() else {
            throw .invalid(at: reader.offset)
        }
    }
}
