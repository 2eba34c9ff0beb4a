import Foundation
import Huddle
import MeshCrypto
import MeshWire

// Names members, verifies their keys and removes them.
extension ControlServer {
    /// Remembers the members' names, and logs a name that has come with another key.
    func noteMembers(renamed: NodeID) async {
        var isChanged: Bool = false
        for member in await node.members {
            if knownKeys.note(member) { isChanged = true }
            if member.node == renamed, let change = keyChange(of: member) { log(change.message) }
        }
        guard isChanged, !isSavingKeys else { return }
        // One write covers a group that arrives together.
        isSavingKeys = true
        watch { server in
            try? await Task.sleep(for: .seconds(1))
            server.saveKeys()
        }
    }

    func saveKeys() {
        guard exchange(&isSavingKeys, with: false) else { return }
        do {
            try knownKeys.save()
        } catch {
            log("cannot save the known keys: \(error.localizedDescription)")
        }
    }

    func keyChange(of member: Member) -> KeyChange? {
        knownKeys.expectedKey(of: member).map {
            KeyChange(
                name: member.name,
                fingerprint: member.node.fingerprint,
                expected: $0.fingerprint
            )
        }
    }

    /// A name followed by the start of its fingerprint, if another member has the same name.
    func label(_ name: String, _ key: NodeID) async -> String? {
        let isShared: Bool = await node.members.contains { $0.name == name && $0.node != key }
        return isShared && !name.isEmpty ? "\(name) (\(key.shortFingerprint))" : nil
    }

    /// The admitted keys that the room's state does not list, because their nodes are stopped.
    func offlineMembers() async -> [MemberKey] {
        let listed: Set<NodeID> = Set(await node.members.map(\.node) + [node.id])
        return await node.admittedKeys.filter { !listed.contains($0) }.map(describe)
    }

    private func describe(_ key: NodeID) -> MemberKey {
        MemberKey(name: shown(knownKeys.name(of: key), key), fingerprint: key.fingerprint)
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
        guard let found = await node.members.first(where: { $0.node == wanted }) else {
            throw ControlFailure(
                "noMatch",
                "no member of this room has that fingerprint",
                hint: "'huddle status --json' lists the members' fingerprints"
            )
        }
        if knownKeys.note(found, isVerified: true) { try knownKeys.save() }
        return KeyOwner(name: shown(found.name, found.node), isLocal: found.isLocal)
    }

    /// Removes the member with this name, fingerprint or start of a fingerprint.
    func removeMember(_ text: String) async throws -> MemberKey {
        let room: Room = try await requireRoom()
        let listed: [Member] = await node.members
        let all: [MemberKey] =
            listed.map { MemberKey(name: $0.name, fingerprint: $0.node.fingerprint) }
            + (await offlineMembers())
        let exact: NodeID? = NodeID(fingerprint: text)
        var matches: Set<MemberKey> = Set(
            all.filter {
                // A name must not be able to stand in for another member's fingerprint.
                exact == nil
                    ? $0.name == text
                        || text.count >= 4 && $0.fingerprint.hasPrefix(text.uppercased())
                    : $0.fingerprint == exact?.fingerprint
            }
        )
        // A node's programs often share its name, and go with it.
        for program in listed
        where matches.contains(where: { $0.fingerprint == program.owner?.fingerprint }) {
            matches = matches.filter { $0.fingerprint != program.node.fingerprint }
        }
        let keys: [String] = Set(matches.map(\.fingerprint)).sorted()
        guard keys.count <= 1, let key = keys.first.flatMap({ NodeID(fingerprint: $0) }) ?? exact
        else {
            throw ControlFailure(
                "noPeer",
                keys.isEmpty
                    ? "'\(text)' is not the name or fingerprint of a member"
                    : "'\(text)' matches more than one member: "
                        + keys.map { $0.prefix(8) }.joined(separator: ", "),
                hint: "run 'huddle peers' to list the members and their fingerprints",
                exit: 2
            )
        }
        try await room.remove(key)
        return matches.first { !$0.name.isEmpty } ?? describe(key)
    }
}
