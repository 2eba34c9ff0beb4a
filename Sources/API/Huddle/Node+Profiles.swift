import MeshEngine
import MeshSession
import MeshWire

// What the members show of themselves, as far as their keys vouch for it.
extension Node {
    /// Shows this to the others, in this room and in those to come.
    ///
    /// It is signed with the node's key, and what the others see comes from that alone. In no room it is kept
    /// for the next one. Throws `tooLarge` if the name has more than 64 bytes once control characters and
    /// marks of direction are taken out; `tooFast` beyond 5 changes and one more a second; `timedOut`,
    /// `suspended` if the room does not take it, which it then learns with the next change.
    public func setProfile(_ profile: Profile) async throws(HuddleError) {
        guard !isStopped, !Task.isCancelled else { throw abandoned }
        var profile = profile
        profile.name = SafeText.clean(profile.name, toBytes: .max)
        guard profile.name.utf8.count <= Profile.nameBytes else {
            throw HuddleError(
                .tooLarge,
                "a name must be at most \(Profile.nameBytes) bytes of UTF-8"
            )
        }
        try profiles.setOwn(profile, now: instant)
        let shown = profile.inner
        do {
            _ = try await committed(within: .seconds(20)) { .setProfile($0, shown) }
        } catch {
            // Who is in no room shows it in the next one.
            guard error.kind != .noRoom else { return }
            throw error
        }
    }

    func shown(_ process: ProcessID) -> ProfileCache.Verified {
        profiles.profile(of: process, in: driver.engine)
    }

    /// A member shows something else: all that it takes part in hears of it.
    func changedProfile(of process: ProcessID) {
        for hub in registry.hubs {
            guard let who = state(of: hub.key)?.participant(of: process) else {
                continue
            }
            hub.publish(.profile(participant(who)))
        }
    }
}
