import MeshEngine
import MeshMessaging
import MeshSession
import MeshWire
import TestSupport
import Testing

@testable import MeshConsensus

@Suite("The packets of a room, and the logs that released versions have stored")
struct TrafficFormatTests {
    private func frames(in packet: [UInt8]) throws -> [Frame] {
        var reader = ByteReader(packet.raw)
        var frames: [Frame] = []
        while reader.remaining > 0 { frames.append(try Frame(reading: &reader)) }
        return frames
    }

    private func messages(in packet: [UInt8]) throws -> [[UInt8]] {
        try frames(in: packet).compactMap {
            if case .control(ControlProtocol.consensus.rawValue, let bytes) = $0 {
                bytes
            } else {
                nil
            }
        }
    }

    /// Lets the members of a room write, split and merge; `run` lets time pass.
    private func play(in world: EngineWorld, run: (Duration) throws -> Void) throws {
        let (kept, ended) = (SessionID(Array(1...16)) ?? .zero, SessionID(Array(2...17)) ?? .zero)
        func submit(_ command: RoomCommand, to session: SessionID, on index: Int) throws {
            let request = RequestID(world.sent.count)
            world.command(index, .submit(request, command, session: session, level: .majority))
            world.command(index, .read(request + 1_000_000, .linearizable))
            try run(.milliseconds(200))
        }
        let start = RoomCommand.startSession(SessionBlueprint(activity: Activity(identifier: "a")))
        for session in [kept, ended] { try submit(start, to: session, on: 1) }
        for index in 0..<3 { try submit(.join(nonce: 1), to: kept, on: index) }
        world.passes = { $0 != 0 && $1 != 0 }
        try run(.seconds(5))
        for index in 0..<3 { try submit(.put(key: "k\(index)", value: [1]), to: kept, on: index) }
        world.passes = { _, _ in true }
        try run(.seconds(5))
        try submit(.endSession(isExpiry: false), to: ended, on: 1)
    }

    /// Keeps two packets of each composition.
    private func capturePackets() throws -> [[UInt8]] {
        let world = try EngineWorld.room(3)
        var (items, seen): ([Recording.Item], Int) = ([], 0)
        func run(_ time: Duration) throws {
            world.run(time)
            for (from, _, datagram) in world.sent[exchange(&seen, with: world.sent.count)...] {
                guard let packet = world.nodes[from].engine.inspect(datagram.raw, isOutgoing: true)
                else { continue }
                let codes = try messages(in: packet).map { [$0[0]] }
                let name = ([[packet[0]]] + codes).map { hexadecimal($0) }.joined(separator: "-")
                if items.count(where: { $0.name == name }) < 2 { items.append((name, packet)) }
            }
        }
        try play(in: world, run: run)
        for index in 0..<2 {
            world.command(index, .leaveRoom(8))
            for _ in 0..<20 { try run(.milliseconds(1)) }
        }
        return items.map(\.bytes)
    }

    private func recordState() throws -> [Recording.Item] {
        let world = try EngineWorld.room(3, isDurable: true)
        try play(in: world, run: world.run)
        var stored = StoredState()
        for case .store(let write) in world.nodes[1].events { stored.apply(write) }
        return [("header", stored.header)] + stored.snapshots.map { ("snapshot", $0) }
            + stored.entries.map { ("entry", $0) }
    }

    @Test("frames, consensus messages and entries are read, and written the same again")
    func readBack() throws {
        var (codes, kinds): (Set<UInt8>, Set<UInt8>) = ([], [])
        for packet in try capturePackets() {
            var again: [UInt8] = []
            for frame in try frames(in: packet) { frame.encode(into: &again) }
            #expect(again == packet)
            for bytes in try messages(in: packet) {
                let (header, message) = try Message.decode(bytes.raw)
                #expect(message.encoded(header) == bytes)
                codes.insert(bytes[0])
                if case .append(let batch) = message {
                    kinds.formUnion(batch.entries.map { $0.bytes[0] })
                }
                if case .install(let install) = message { kinds.insert(install.entry.bytes[0]) }
            }
        }
        #expect(codes.count >= 15)
        #expect(kinds.isSuperset(of: [1, 2]))
    }

    @Test("a stored state with every kind of entry is read whole")
    func storedState() throws {
        for items in try Recording.load("state.txt", record: recordState) {
            var stored = StoredState()
            stored.header = try #require(items.first { $0.name == "header" }).bytes
            stored.snapshots = items.filter { $0.name == "snapshot" }.map(\.bytes)
            stored.entries = items.filter { $0.name == "entry" }.map(\.bytes)
            #expect(Set(stored.entries.map { $0[0] }).isSuperset(of: [1, 2, 3, 5]))
            let state = try #require(try RecoveredState(room: stored))
            let room = try #require(state.machine(committedOnly: true) as? RoomState)
            #expect(room.sessions.flatMap(\.values.entries).map(\.key) == ["k0", "k1", "k2"])
            #expect(room.members.count == 3)
        }
    }

    @Test("a consensus message is read the same with fields of a later version")
    func extendedMessage() throws {
        for bytes in try capturePackets().flatMap(messages) {
            var later = bytes
            later[2] |= 16
            later.insert(contentsOf: [3, 1, 1, 0xab], at: 42)
            let (header, message) = try Message.decode(later.raw)
            #expect(message.encoded(header) == bytes)
        }
    }

    @Test("so is a snapshot")
    func extendedSnapshot() throws {
        let room = try #require(try EngineWorld.room(2).nodes[0].engine.room)
        let bytes = Replica(machine: room, genesis: .zero).snapshot(genesis: .zero)
        let later: [UInt8] = [2, 3, 1, 1, 0xab] + bytes.dropFirst()
        let restored = try Replica(restoring: later, machine: room, genesis: .zero)
        #expect(restored.snapshot(genesis: .zero) == bytes)
    }
}
