import MeshPlayback
import MeshWire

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

    fileprivate let stay: StayHandle

    /// Reads the clock without suspending, from any thread.
    ///
    /// It is `nil` from an election until the new leader has answered, and after leaving the room.
    public var now: Reading? {
        guard let map = stay.clock.map else { return nil }
        let instant: Instant = stay.node.instant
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
        try await stay.perform { stay throws(HuddleError) in try await stay.clock.synchronize() }
        return RoomClock(stay: stay)
    }
}
