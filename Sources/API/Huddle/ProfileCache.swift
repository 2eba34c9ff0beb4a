import MeshEngine
import MeshSession
import MeshWire

/// This node's profile, and the members' with verified signatures, kept for a while after a member leaves.
struct ProfileCache {
    typealias Verified = (profile: Profile, person: PersonKey?)

    private(set) var own: Profile
    private var limiter: TokenBucket = TokenBucket(CommandType.profilePace)
    private var entries: [(process: ProcessID, signed: MemberProfile, verified: Verified)] = []

    init(own: Profile) { self.own = own }

    mutating func setOwn(_ profile: Profile, now: Instant) throws(HuddleError) {
        try limiter.admit("profile changes", now: now)
        own = profile
    }

    mutating func profile(of process: ProcessID, in engine: borrowing Engine) -> Verified {
        let index: Int? = entries.firstIndex { $0.process == process }
        let member: RoomMember? = engine.room?.member(process)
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
        let signed: MemberProfile? = engine.verifiedProfile(of: member)
        let verified: Verified = (
            signed.map { Profile($0) } ?? Profile(), signed?.person.map { PersonKey($0.key) }
        )
        if let index { entries.remove(at: index) }
        entries = entries.suffix(2 * SessionLimits.members) + [(process, member.profile, verified)]
        return verified
    }
}
