import MeshCrypto
import MeshEngine
import MeshTransport
import MeshWire
import TestSupport
import Testing

@testable import Huddle
@testable import HuddleStorage

@Suite("The file of lasting invitations")
struct InviteFileTests {
    private let secret = RoomSecret(room: .zero, counter: 1, secret: Self.key(1))

    private static func key(_ byte: UInt8) -> Secret {
        let bytes = [UInt8](repeating: byte, count: 32)
        return Secret(bytes.raw)
    }

    private func time(boot: UInt8, uptime: Int64, wall: Int64) -> InviteFile.Time {
        InviteFile.Time(boot: [boot], uptime: .zero + .seconds(uptime), unixSeconds: wall)
    }

    /// A link with 100 s left, stored at an uptime of 50 s and a wall clock of 1,000 s.
    private var file: [UInt8] {
        let link = LastingLink(
            slot: 7,
            secret: Self.key(2),
            isSingleUse: false,
            expires: .zero + .seconds(150),
            usesLeft: 1000,
            reserved: [.zero]
        )
        let saved = time(boot: 1, uptime: 50, wall: 1000)
        return InviteFile.encode([.init(link: link, guests: .temporary)], secret: secret, at: saved)
    }

    private func secondsLeft(boot: UInt8, uptime: Int64, wall: Int64) throws -> [Int64] {
        let now = time(boot: boot, uptime: uptime, wall: wall)
        return try InviteFile.decode(file, secret: secret, at: now)
            .map { ($0.link.expires - now.uptime).components.seconds }
    }

    @Test("a link loses the longest time that either clock shows")
    func remainingTime() throws {
        #expect(try secondsLeft(boot: 1, uptime: 80, wall: 1030) == [70])
        #expect(try secondsLeft(boot: 2, uptime: 5, wall: 1030) == [70])
        #expect(try secondsLeft(boot: 1, uptime: 60, wall: 1030) == [70])
        #expect(try secondsLeft(boot: 2, uptime: 5, wall: 1100) == [])
    }

    @Test("the file of each released version is read, and written the same again")
    func readsRecordedFiles() throws {
        let files = try Recording.load("invites.txt", since: "1.1") { [("invites", file)] }
        #expect(!files.isEmpty)
        let saved = time(boot: 1, uptime: 50, wall: 1000)
        for (_, bytes) in files.joined() {
            let entries = try InviteFile.decode(bytes, secret: secret, at: saved)
            #expect(entries.map(\.link.usesLeft) == [1000])
            #expect(InviteFile.encode(entries, secret: secret, at: saved) == bytes)
        }
    }

    @Test("a clock that is set back revives no link")
    func clockSetBack() throws {
        #expect(try secondsLeft(boot: 1, uptime: 80, wall: 0) == [70])
        #expect(try secondsLeft(boot: 1, uptime: 150, wall: 1001) == [])
        #expect(throws: InviteFile.Failure.clockSetBack) {
            try secondsLeft(boot: 2, uptime: 60, wall: 999)
        }
    }

    @Test("it keeps every field, holds for one secret, and is refused with any damage")
    func contents() throws {
        let now = time(boot: 1, uptime: 50, wall: 1000)
        let entry = try #require(try InviteFile.decode(file, secret: secret, at: now).first)
        #expect(entry.guests == .temporary && entry.link.secret.equals(Self.key(2)))
        #expect(
            entry.link.slot == 7 && entry.link.usesLeft == 1000 && entry.link.reserved == [.zero]
        )
        let next = RoomSecret(room: .zero, counter: 2, secret: Self.key(3))
        #expect(try InviteFile.decode(file, secret: next, at: now).isEmpty)
        for index in file.indices {
            var flipped = file
            flipped[index] ^= 1
            for bytes in [flipped, Array(file.prefix(index))] {
                #expect(throws: InviteFile.Failure.damaged) {
                    try InviteFile.decode(bytes, secret: secret, at: now)
                }
            }
        }
    }
}
