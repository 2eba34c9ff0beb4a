// The parsers of what a member sends after its handshake. The first byte chooses one.
@testable import MeshConsensus
import MeshContent
import MeshCrypto
@testable import MeshEngine
import MeshMessaging
import MeshPlayback
@testable import MeshSession
@testable import MeshStore
import MeshWire
import MessageCoding

private indirect enum Sample: Codable {
    case text(String, Int8?)
    case numbers([Double], [UInt32], Bool)
    case table([String: Sample], [Int: [UInt8]])
}

private func parse(_ bytes: [UInt8], as choice: UInt8) throws {
    var reader: ByteReader = ByteReader(bytes.raw)
    var room: RoomState = RoomState(digest: { Hash.digest(.participant, $0) })
    switch choice % 21 {
    case 0, 1: _ = try MeshConsensus.Message.decode(bytes.raw)
    case 2, 3:
        try room.restore(from: bytes.raw)
        precondition(room.snapshot() == bytes, "a state has one encoding")
    case 4: room.merge(bytes, buried: [], at: .zero)
    case 5: _ = try RoomCommand(type: UInt16(bytes.first ?? 0), payload: Array(bytes.dropFirst()))
    case 6: _ = try CommandResult(decoding: bytes)
    case 7: _ = (try? Envelope.read(from: bytes.raw), try Acknowledgment(reading: &reader))
    case 8: _ = try StreamHeader(decoding: bytes)
    case 9: _ = try StateMessage(decoding: bytes)
    case 10: _ = try ContentMessage(decoding: bytes)
    case 11: _ = try ContentRecord(decoding: bytes)
    case 12: _ = try Roster(decoding: bytes)
    case 13: _ = (try? DirectoryMessage(reading: bytes.raw), try ClockMessage(reading: bytes.raw))
    case 14: _ = try MessageDecoder().decode(Sample.self, from: bytes)
    case 16: _ = try Manifest(decoding: bytes)
    case 17: _ = Array(try Payloads(Array(bytes.dropFirst()), isRow: bytes.first != 0))
    case 18:
        let message: InterestMessage = try InterestMessage(decoding: bytes)
        let again: InterestMessage? = try? InterestMessage(decoding: message.encoded)
        precondition(again == message, "a message reads back")
    case 19:
        let batch: MeshConsensus.Command = MeshConsensus.Command(
            type: WriteBatch.type,
            level: .durable,
            requiresPrimary: true,
            origin: Origin(nodeID: .zero, incarnation: 1),
            sequence: 1,
            acknowledgedUpTo: 0,
            session: .zero,
            payload: bytes,
            signature: []
        )
        let results: [CommandResult] = batch.parts.map { room.result(of: $0, at: .zero) }
        precondition(
            WriteBatch.results(in: WriteBatch.encode(results))?.count == results.count,
            "each write has a result"
        )
    case 20: _ = WriteBatch.results(in: bytes)
    default: _ = try Replica(restoring: bytes, machine: room, genesis: .zero)
    }
}

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzMembers(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes: [UInt8] = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    try? parse(Array(bytes.dropFirst()), as: bytes.first ?? 0)
    return 0
}
