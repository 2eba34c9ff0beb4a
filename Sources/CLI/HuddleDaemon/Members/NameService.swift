import Foundation
import Huddle
import HuddleClient
import MeshCrypto
import MeshNet
import MeshWire

/// Remembers who is called what, so that members keep their names while they are offline.
actor NameService: LoopActor {
    private let node: Node
    nonisolated let loop: EventLoop
    private let log: @Sendable (String) -> Void
    /// Messages for the user about files that were damaged.
    nonisolated let damage: [String]
    private var known: KnownKeys
    private var hasUnsavedKeys: Bool = false
    private var participants: ParticipantKeys

    init(node: Node, log: @escaping @Sendable (String) -> Void) {
        (self.node, loop, self.log) = (node, node.loop, log)
        let places: Places = node.configuration.places
        var known: KnownKeys = KnownKeys(in: places)
        let participants: ParticipantKeys = ParticipantKeys(path: places.state + "/participants")
        damage = [known.repair(), participants.damage].compactMap(\.self)
        (self.known, self.participants) = (known, participants)
    }

    /// Follows the node's rooms until the task is cancelled.
    func run() async {
        for await update in await node.updates() {
            switch update {
            case .nameChanged(let key, _):
                let changes: [KeyChange] = await directory().keyChanges
                for change in changes where change.fingerprint == key.fingerprint {
                    log(change.message)
                }
            case .view:
                _ = await directory()
                await noteParticipants()
            // From now on, the files may be the only record of this member's name.
            case .memberLeft: save()
            case .conflictFound:
                await noteParticipants()
                saveParticipants()
            default: break
            }
        }
    }

    /// Does the periodic work; one write covers a group of members that arrive together.
    func tick() async {
        await noteParticipants()
        saveKeys()
    }

    /// Writes what is not stored yet.
    func save() {
        saveKeys()
        saveParticipants()
    }

    /// Returns the members as they are now, and remembers their names; `former` are listed as offline.
    func directory(adding former: [NodeID] = []) async -> MemberDirectory {
        // A restarted node can be listed twice, and its running process has its present name.
        let members: [Member] = await node.read(\.stay.members.all)
        var seen: Set<NodeID> = []
        let listed: [Member] = (members.filter(\.isPresent) + members).filter {
            seen.insert($0.node).inserted
        }
        var entries: [MemberDirectory.Entry] = listed.map { member in
            // A program borrows its node's name, and a container passes its name to the next one.
            if !member.isTemporary, member.owner == nil,
                known.note(member.node, as: member.name)
            {
                hasUnsavedKeys = true
                if member.node == node.id { known.forgetFormerNames(of: node.id) }
            }
            return MemberDirectory.Entry(
                key: member.node,
                name: member.name.isEmpty ? known.name(of: member.node) : member.name,
                isLocal: member.node == node.id,
                isTemporary: member.isTemporary,
                isProgram: member.isProgram,
                owner: member.owner
            )
        }
        for key in await node.read(\.stay.members.admittedKeys) + former where !seen.contains(key) {
            entries.append(
                MemberDirectory.Entry(
                    key: key,
                    name: known.name(of: key),
                    isOffline: key != node.id,
                    isLocal: key == node.id
                )
            )
        }
        let owners: [NodeID: NodeID] = await node.read(\.stay.members.programOwners)
        return MemberDirectory(entries, known: known, owners: owners)
    }

    /// The name under which a key was last seen; empty if there is none.
    func lastName(of key: NodeID) -> String { known.name(of: key) }

    /// Returns the peer with this name, fingerprint or start of a fingerprint.
    func peer(_ text: String) async throws -> NodeID {
        try await directory().resolve(text, in: .peers)
    }

    /// Confirms the member whose whole fingerprint the user has compared.
    func verify(_ text: String) async throws -> KeyOwner {
        guard let wanted = NodeID(fingerprint: text) else {
            throw ControlFailure(
                "mistyped",
                "invalid fingerprint: a full fingerprint has 52 characters",
                hint: "run 'huddle keys' on the other machine to show it",
                exit: 2
            )
        }
        let directory: MemberDirectory = await directory()
        guard let found = directory.entries.first(where: { $0.key == wanted }) else {
            throw ControlFailure(
                "noMatch",
                "no member of this room has that fingerprint",
                hint: "'huddle peers --json' lists the members' fingerprints"
            )
        }
        try verify(found)
        return KeyOwner(name: directory.name(of: wanted), isLocal: found.isLocal)
    }

    /// Records that a member's present name belongs to its key.
    private func verify(_ member: MemberDirectory.Entry) throws(ControlFailure) {
        guard !member.isTemporary else { return }
        known.note(member.key, as: member.name, isVerified: true)
        do {
            try known.save()
        } catch {
            throw ControlFailure(
                "file",
                "the fingerprint matches, but that cannot be stored: \(error)",
                hint: "free some disk space or correct the permissions, then verify it again"
            )
        }
    }

    /// The key behind a present or former participant.
    func key(of participant: ParticipantID) async -> NodeID? {
        if participants[participant] == nil { await noteParticipants() }
        return participants[participant]
    }

    private func noteParticipants() async {
        for (id, key) in await node.read(\.stay.summary.participantKeys) {
            participants.note(id, of: key)
        }
        guard participants.isOverfull else { return }
        let authors: [ParticipantID] = await node.room?.conflicts.flatMap(\.authors) ?? []
        participants.trim(keeping: Set(authors))
    }

    private func saveKeys() {
        guard exchange(&hasUnsavedKeys, with: false) else { return }
        do {
            try known.save()
        } catch {
            log("cannot save the known keys: \(error)")
        }
    }

    private func saveParticipants() {
        do {
            try participants.save()
        } catch {
            log("cannot save the list of participants: \(error)")
        }
    }
}
