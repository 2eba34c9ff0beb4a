package import MeshWire

/// What a log keeps beside its entries when they are the commands of a state machine.
package struct LogMachine: Hashable, Sendable {
    /// Commands of a losing side that a merge could not take over.
    package struct Loss: Hashable, Sendable {
        package let merge: Position
        package let count: UInt32
    }

    package private(set) var snapshot: MachineSnapshot
    /// The entry of the room's log that stored the snapshot.
    package private(set) var savedAt: Position
    package internal(set) var writers: WriterTable = WriterTable()
    /// The newest, oldest first.
    package private(set) var losses: [Loss] = []

    init(_ snapshot: MachineSnapshot, at position: Position) {
        self.snapshot = snapshot
        savedAt = position
    }

    mutating func save(_ snapshot: MachineSnapshot, at position: Position) {
        assert(snapshot.mark.count >= self.snapshot.mark.count)
        self.snapshot = snapshot
        savedAt = position
    }

    mutating func noteLoss(of count: UInt32, at position: Position) {
        losses = losses.suffix(MachineLimits.losses - 1) + [Loss(merge: position, count: count)]
    }

    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        snapshot = try MachineSnapshot(reading: &reader)
        savedAt = try reader.readPosition()
        writers = try WriterTable(reading: &reader)
        for _ in 0..<(try reader.readCount(limit: MachineLimits.losses)) {
            losses.append(Loss(merge: try reader.readPosition(), count: try reader.read()))
        }
    }

    func encode(into writer: inout ByteWriter) {
        snapshot.encode(into: &writer)
        writer.write(savedAt)
        writers.encode(into: &writer)
        writer.writeCount(losses.count)
        for loss in losses {
            writer.write(loss.merge)
            writer.write(loss.count)
        }
    }
}
