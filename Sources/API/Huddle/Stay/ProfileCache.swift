import MeshCrypto
import MeshEngine
import MeshSession
import MeshWire

/// This node's profile, and the members' with verified signatures, kept for a while after a member leaves.
final class ProfileCache {
    typealias Verified = (profile: Profile, person: PersonKey?)

    private(set) var own: Profile

    private let port: any EnginePort
    private var limiter: TokenBucket = TokenBucket(CommandType.profilePace)
    private var entries: [(process: ProcessID, signed: MemberProfile, verified: Verified)] = []

    init(own: Profile, port: any EnginePort) {
        self.own = own
        self.port = port
    }

    /// Replaces ``own`` with a profile whose name is safe to print.
    func setOwn(_ profile: Profile) throws(HuddleError) {
        var profile: Profile = profile
        profile.name = SafeText.clean(profile.name, toBytes: .max)
        guard profile.name.utf8.count <= Profile.nameBytes else {
            throw HuddleError(
                .tooLarge,
                "a name must be at most \(Profile.nameBytes) bytes of UTF-8"
            )
        }
        try limiter.admit("profile changes", now: port.now)
        own = profile
    }

    /// Returns the name that a node shows in the room, or an empty one.
    func name(of node: NodeID) -> String {
        let member: RoomMember? = port.room?.members.first { $0.process.nodeID == node }
        return member.map { self[$0.process].profile.name } ?? ""
    }

    /// Names a node in an error: as it is or was last shown, or else by its fingerprint.
    func label(of node: NodeID) -> String {
        let former: [String] = entries.filter { $0.process.nodeID == node }.map(
            \.verified.profile.name
        )
        return (former + [name(of: node)]).last { !$0.isEmpty } ?? node.shortFingerprint
    }

    /// Returns a participant as the public interface shows it.
    func participant(_ participant: MeshSession.Participant) -> Participant {
        let process: ProcessID = participant.process
        let (profile, person): Verified = self[process]
        return Participant(
            participantID: participant.id,
            node: process.nodeID,
            profile: profile,
            person: person,
            number: Int(participant.number),
            isPresent: participant.isPresent,
            isNearbyWithLocalParticipant: process == port.process || port.isNearby(process.nodeID)
        )
    }

    subscript(process: ProcessID) -> Verified {
        let index: Int? = entries.firstIndex { $0.process == process }
        let member: RoomMember? = port.room?.member(process)
        if let index, member == nil || member?.profile == entries[index].signed {
            return entries[index].verified
        }
        guard let member else { return (Profile(), nil) }
        // A restarted node keeps its name until it has shown its profile again.
        if process.isDurable, member.profile.isEmpty,
            let former = entries.last(where: { $0.process.nodeID == process.nodeID })
        {
            return former.verified
        }
        let signed: MemberProfile? = port.verifiedProfile(of: member)
        let verified: Verified = (
            signed.map { Profile($0) } ?? Profile(), signed?.person.map { PersonKey($0.key) }
        )
        if let index { entries.remove(at: index) }
        entries = entries.suffix(2 * SessionLimits.members) + [(process, member.profile, verified)]
        return verified
    }
}
