import MeshEngine
import MeshMessaging
import MeshNet
import MeshPlayback
import MeshWire
import Synchronization

/// A clock that shows the same time on all connected members of a room.
///
/// It is the leader's monotonic clock, which the others estimate twice a second. A new leader
/// continues it if that member had been reading it.
public struct RoomClock: Sendable {
    /// The clock's time at one moment.
    public struct Reading: Hashable, Sendable {
        /// The time since an arbitrary origin.
        public let time: Duration
        /// How far the leader's clock may be from `time`: about half of the round trip to it.
        public let errorBound: Duration
        /// Changes when the clock jumps on this node, as it may after a merge or an election.
        public let generation: UInt32
    }

    fileprivate let node: Node
    fileprivate let membership: MembershipID

    /// Reads the clock without suspending, from any thread.
    ///
    /// It is `nil` from an election until the new leader has answered, and after leaving the room.
    public var now: Reading? {
        guard let map = node.clockMap(in: membership) else { return nil }
        let instant: Instant = node.instant
        // Only the leader has no uncertainty; other clocks may drift by 100 ppm since their last sample.
        let drift: Duration = map.uncertainty == .zero ? .zero : (instant - map.origin) / 10_000
        return Reading(
            time: .nanoseconds(map.session(at: instant).nanoseconds),
            errorBound: map.uncertainty + drift,
            generation: map.generation
        )
    }
}

extension Room {
    /// Synchronizes with the room's shared clock, which then stays synchronized until the room is left.
    ///
    /// The first call takes about 200 ms. Throws `timedOut` if the leader does not answer.
    public func clock() async throws(HuddleError) -> RoomClock {
        try await node.act(in: membership) { node throws(HuddleError) in
            node.handle(.synchronizeClock)
            _ = try await node.waitForClock(in: membership)
            return RoomClock(node: node, membership: membership)
        }
    }
}

extension Node {
    /// The shared clock relative to this node's, while it is known and the membership lasts.
    nonisolated func clockMap(in membership: MembershipID) -> ClockMap? {
        let map: ClockMap? = observers.sharedClock
        return membership == self.membership ? map : nil
    }

    func waitForClock(in membership: MembershipID) async throws(HuddleError) -> ClockMap {
        let deadline: Instant = instant + .seconds(5) + driver.engine.messaging.roundTrip * 4
        while instant < deadline {
            try require(membership)
            if let map = clockMap(in: membership) { return map }
            guard !Task.isCancelled else { throw .cancelled }
            await loop.sleep(for: .milliseconds(50))
        }
        throw .unresponsive("cannot synchronize the clock: the room's leader is not responding")
    }
}
