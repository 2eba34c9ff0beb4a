import MeshCrypto
import MeshEngine
import MeshNet
import MeshStore
import MeshTransport
import MeshWire

/// The file of the invitations that outlast a node's process, and the rule for their remaining time.
///
/// ```
/// "huddle/1" 03 · digest of the room's secret 16 · boot ID · uptime i64 ns · wall clock i64 s
/// count · [slot u8 · flags u8 · secret 32 · end i64 ns · uses u16 · count · reserved keys] · check 16
/// ```
enum InviteFile {
    /// A reading of the two clocks; uptimes can be compared only within one boot.
    struct Time {
        let boot: [UInt8]
        let uptime: Instant
        let unixSeconds: Int64

        static var now: Time {
            Time(
                boot: (try? FilePath("/proc/sys/kernel/random/boot_id").read(36)) ?? [],
                uptime: SystemClock.now(),
                unixSeconds: SystemClock.unixSeconds()
            )
        }

        /// Returns the longest time that a clock shows since an earlier reading, or `nil` if none can tell.
        func elapsed(since earlier: Time) -> Duration? {
            let wall: Duration = .seconds(unixSeconds) - .seconds(earlier.unixSeconds)
            if !boot.isEmpty, boot == earlier.boot, uptime >= earlier.uptime {
                return max(wall, uptime - earlier.uptime)
            }
            return wall < .zero ? nil : wall
        }
    }

    enum Failure: Error {
        case damaged
        /// The wall clock is behind the file, so the links may have expired.
        case clockSetBack
    }

    private static let head: [UInt8] = Array("huddle/1".utf8) + [3]
    private static let checkBytes: Int = 16
    private static let singleUse: UInt8 = 1
    private static let temporary: UInt8 = 2

    static func encode(
        _ entries: [LastingInvites.Entry],
        secret: RoomSecret,
        at time: Time
    ) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(head + digest(of: secret))
        writer.writeBlob(time.boot)
        writer.write(time.uptime.nanoseconds)
        writer.write(time.unixSeconds)
        writer.writeCount(entries.count)
        for entry in entries {
            assert(entry.guests != .program, "a program's invitation ends with its owner")
            let link: LastingLink = entry.link
            writer.write(link.slot)
            writer.write(
                (link.isSingleUse ? singleUse : 0) | (entry.guests == .member ? 0 : temporary)
            )
            writer.write(link.secret.bytes)
            writer.write(link.expires.nanoseconds)
            writer.write(UInt16(link.usesLeft))
            writer.writeCount(link.reserved.count)
            for guest in link.reserved { writer.write(guest) }
        }
        return writer.bytes + Hash.plain(writer.bytes.raw, outputBytes: checkBytes)
    }

    /// Returns the invitations that are still open in the room with this secret.
    static func decode(
        _ bytes: [UInt8],
        secret: RoomSecret,
        at time: Time
    ) throws(Failure) -> [LastingInvites.Entry] {
        let body: [UInt8] = Array(bytes.dropLast(checkBytes))
        guard Hash.plain(body.raw, outputBytes: checkBytes) == bytes.suffix(checkBytes),
            body.starts(with: head)
        else { throw .damaged }
        let prefix: [UInt8] = head + digest(of: secret)
        guard body.starts(with: prefix) else { return [] }
        guard let (saved, entries) = try? read(Array(body.dropFirst(prefix.count))) else {
            throw .damaged
        }
        guard let elapsed = time.elapsed(since: saved) else { throw .clockSetBack }
        return entries.compactMap { stored in
            let left: Duration = stored.link.expires - saved.uptime - elapsed
            guard left > .zero else { return nil }
            var entry: LastingInvites.Entry = stored
            entry.link.expires = time.uptime + left
            return entry
        }
    }

    private static func read(_ bytes: [UInt8]) throws(WireError) -> (Time, [LastingInvites.Entry]) {
        var reader: ByteReader = ByteReader(bytes.raw)
        let saved: Time = Time(
            boot: try reader.readBlob(limit: 64),
            uptime: Instant(nanoseconds: try reader.read()),
            unixSeconds: try reader.read()
        )
        var entries: [LastingInvites.Entry] = []
        for _ in 0..<(try reader.readCount(limit: 100)) {
            let slot: UInt8 = try reader.read()
            let flags: UInt8 = try reader.read()
            let secret: [UInt8] = try reader.readBytes(32)
            var link: LastingLink = LastingLink(
                slot: slot,
                secret: Secret(secret.raw),
                isSingleUse: flags & singleUse != 0,
                expires: Instant(nanoseconds: try reader.read()),
                usesLeft: Int(try reader.read(UInt16.self)),
                reserved: []
            )
            for _ in 0..<(try reader.readCount(limit: Limits.members)) {
                link.reserved.append(try reader.read())
            }
            guard slot < 100 else { throw .invalid(at: reader.offset) }
            entries.append(.init(link: link, guests: flags & temporary == 0 ? .member : .temporary))
        }
        try reader.finish()
        return (saved, entries)
    }

    private static func digest(of secret: RoomSecret) -> [UInt8] {
        Hash.plain(secret.secret.bytes, outputBytes: checkBytes)
    }
}
