import Foundation
import HuddleTesting
import MeshSession
import MeshStore
import MeshWire
import Testing

@testable import Huddle

@Suite("Files for named recipients")
struct AudienceTests {
    /// The ways in which a member can name somebody else's content in an entry of its own.
    enum Forgery: CaseIterable {
        case open, addressedToItself, asMetadata, afterWithdrawal
    }

    private struct Member {
        let participant: SimulatedParticipant
        let sharing: FileSharing

        init(_ name: String, in simulation: Simulation) async throws {
            let participant = try await simulation.participant(name)
            self.participant = participant
            sharing = try await participant.run {
                try await FileSharing("files", in: try #require(await participant.node.room))
            }
        }

        func offer(_ path: String, to recipients: [Member]) async throws -> JournalAttachment {
            let keys = recipients.map(\.participant.node.id)
            return try await participant.run { [sharing] in
                let source = try FileSource(FilePath(path))
                let draft = try await sharing.prepare(source, name: "file", to: keys) { _ in }
                return try await sharing.offer([draft])[0]
            }
        }

        func add(_ entry: JournalEntry) async throws -> JournalAttachment {
            try await participant.run { [sharing] in
                try await sharing.session.handle.perform { try await $0.journal.submit([entry])[0] }
            }
        }

        func load(_ file: JournalAttachment, asMetadata: Bool = false) async throws -> [UInt8] {
            try await participant.run(within: .seconds(120)) { [sharing] in
                let journal = sharing.session.journal
                if asMetadata { return try await journal.metadata(of: file) }
                return try await journal.load(file).value.read(Int(file.size))
            }
        }
    }

    private let bytes = Array("for bob only".utf8)
    private let simulation = Simulation(seed: 5)
    private let path = NSTemporaryDirectory() + "huddle-audience-\(UUID().uuidString)"

    private func members() async throws -> (ada: Member, bob: Member, eve: Member) {
        try Data(bytes).write(to: URL(filePath: path))
        return (
            try await Member("ada", in: simulation), try await Member("bob", in: simulation),
            try await Member("eve", in: simulation)
        )
    }

    @Test("an entry with the same hash gives no access", arguments: Forgery.allCases)
    func forged(forgery: Forgery) async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (ada, bob, eve) = try await members()
        let offer = try await ada.offer(path, to: [bob])
        await simulation.advance(by: .seconds(1))
        #expect(try await bob.load(offer) == bytes)

        let id = try #require(AttachmentID([UInt8](repeating: 7, count: 16)))
        var entry = JournalEntry(id: id, kind: .file, size: offer.size, root: offer.content)
        if forgery == .addressedToItself {
            entry.type = JournalRecord.addressedType
            entry.metadata = ada.participant.node.id.bytes + bob.participant.node.id.bytes
        }
        if forgery == .asMetadata { (entry.root, entry.metadataRoot) = (.zero, offer.content) }
        let copy = try await eve.add(entry)
        if forgery == .afterWithdrawal {
            try await ada.participant.run { try await ada.sharing.session.journal.remove(offer) }
        }
        await simulation.advance(by: .seconds(1))
        await #expect(throws: JournalError.noHolder(missing: 0)) {
            try await eve.load(copy, asMetadata: forgery == .asMetadata)
        }
    }

    @Test(
        "the same bytes can also be offered to somebody else, or to all",
        arguments: [true, false]
    )
    func offeredAgain(toAll: Bool) async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (ada, bob, eve) = try await members()
        let first = try await ada.offer(path, to: [bob])
        let second = try await ada.offer(path, to: toAll ? [] : [eve])
        await simulation.advance(by: .seconds(1))
        #expect(try await eve.load(second) == bytes)
        #expect(try await bob.load(first) == bytes)
    }

    @Test("a recipient serves another recipient after the sender has gone")
    func relayed() async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        let (ada, bob, eve) = try await members()
        let offer = try await ada.offer(path, to: [eve, bob])
        await simulation.advance(by: .seconds(1))
        try await bob.participant.run { [path] in
            try await bob.sharing.serve(offer, from: FileSource(FilePath(path)))
        }
        await ada.participant.kill()
        #expect(try await eve.load(offer) == bytes)
    }
}
