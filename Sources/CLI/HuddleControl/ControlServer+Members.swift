package import Huddle
import MeshCrypto
import MeshStore
import MeshWire

// The requests that name a member.
extension ControlServer {
    /// Returns the peer with this name, fingerprint or start of a fingerprint.
    func member(_ text: String) async throws -> NodeID {
        try await names.directory().resolve(text, in: .peers)
    }

    /// Every member, online or not.
    func allMembers() async -> [MemberKey] {
        let directory: MemberDirectory = await names.directory()
        return directory.entries.map { directory.describe($0.key) }
    }

    func sendFiles(_ paths: [String], to texts: [String], guest: String?) async throws -> FileReply
    {
        let directory: MemberDirectory = await names.directory()
        let recipients: [NodeID] = try texts.map { try directory.resolve($0, in: .recipients) }
        let sources: [FilePath] = paths.map(FilePath.init(percentEncoded:))
        let offers: [FileInfo] = try await files.send(sources, to: recipients, guest: guest)
        return FileReply(file: offers[0], more: paths.count > 1 ? Array(offers.dropFirst()) : nil)
    }

    /// Returns the offer with an ID, and the session through which it can be fetched.
    package func offer(_ id: String) async throws -> (Attachment, FileSharing) {
        try await files.offer(id)
    }

    func verify(_ text: String) async throws -> KeyOwner {
        guard let wanted = NodeID(fingerprint: text) else {
            throw ControlFailure(
                "mistyped",
                "invalid fingerprint: a full fingerprint has 52 characters",
                hint: "run 'huddle keys' on the other machine to show it",
                exit: 2
            )
        }
        let directory: MemberDirectory = await names.directory()
        guard let found = directory.entries.first(where: { $0.key == wanted }) else {
            throw ControlFailure(
                "noMatch",
                "no member of this room has that fingerprint",
                hint: "'huddle peers --json' lists the members' fingerprints"
            )
        }
        try await names.verify(found)
        return KeyOwner(name: directory.name(of: wanted), isLocal: found.isLocal)
    }

    /// Removes the member with this name, fingerprint or start of a fingerprint.
    func removeMember(_ text: String) async throws -> MemberKey {
        let room: Room = try await requireRoom()
        let directory: MemberDirectory = await names.directory()
        let key: NodeID = try directory.resolve(text, in: .members)
        try await room.remove(key)
        return directory.describe(key)
    }
}
