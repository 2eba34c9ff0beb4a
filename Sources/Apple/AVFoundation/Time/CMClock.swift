import Huddle
package import MeshTimeline
package import MeshWire
import Synchronization

/// A clock; there is one, that of the machine.
public final class CMClock: Sendable {
    private init() {}

    /// The machine's clock: it never steps, and goes on while the machine sleeps.
    ///
    /// Inside a simulation of `HuddleTesting` it shows virtual time.
    public static let hostTimeClock = CMClock()

    /// What it shows now.
    public var time: CMTime { CMTime(Self.instant) }

    static var instant: Instant { Conversation.current.instant }
}

/// The machine's clock.
public func CMClockGetHostTimeClock() -> CMClock { .hostTimeClock }

/// What a clock shows now.
public func CMClockGetTime(_ clock: CMClock) -> CMTime { clock.time }

/// A time that goes at a rate beside a clock, as that of an item that plays.
///
/// It stands at zero until it is set.
public final class CMTimebase: Sendable {
    private struct Line {
        var time = CMTime.zero
        var rate = 0.0
        var since = CMClock.instant

        func time(at instant: Instant) -> CMTime {
            guard rate != 0 else { return time }
            let passed = Double((instant - since).wholeNanoseconds) / 1e9 * rate
            return time + CMTime(seconds: passed, preferredTimescale: CMTime.nanoseconds)
        }
    }

    private let line = Mutex(Line())

    /// A time beside a clock.
    public init(sourceClock: CMClock) throws {}

    /// The time now.
    public var time: CMTime { line.withLock { $0.time(at: CMClock.instant) } }

    /// How fast it goes; 0 if it stands.
    public var rate: Double { line.withLock { $0.rate } }

    /// Goes on from another time.
    public func setTime(_ time: CMTime) throws {
        line.withLock { line in
            line.since = CMClock.instant
            line.time = time
        }
    }

    /// Goes at another rate from now on; what is no number stops it.
    public func setRate(_ rate: Double) throws {
        line.withLock { line in
            let now = CMClock.instant
            line.time = line.time(at: now)
            line.since = now
            line.rate = rate.isFinite ? rate : 0
        }
    }
}

extension CMTime {
    /// The timescale of what is told in nanoseconds.
    static let nanoseconds: CMTimeScale = 1_000_000_000

    /// A position in an item.
    package init(itemTime: Int64) {
        self.init(value: itemTime, timescale: Self.nanoseconds)
    }

    /// An instant of the machine's clock.
    package init(_ instant: Instant) {
        self.init(value: instant.nanoseconds, timescale: Self.nanoseconds)
    }

    /// The time in nanoseconds; `nil` if it is no number, the nearest there is if it is too large.
    package var inNanoseconds: Int64? {
        guard isNumeric else { return nil }
        let nanoseconds = Int128(value) * Int128(Self.nanoseconds) / Int128(timescale)
        return Int64(clamping: nanoseconds)
    }

    /// The time as a position that a timeline can have; `nil` if it is no number.
    package var itemTime: Int64? {
        inNanoseconds.map { min(max($0, 0), Timeline.itemTimes.upperBound) }
    }
}

extension Timeline {
    /// A rate as timelines have it; `nil` if no player runs at it.
    package static func rate(_ rate: Float) -> Int32? {
        let millionths = Double(rate) * Double(normalRate)
        guard millionths >= Double(rates.lowerBound), millionths <= Double(rates.upperBound) else {
            return nil
        }
        return Int32(millionths.rounded())
    }

    /// A rate as programs have it.
    package static func rate(_ millionths: Int32) -> Float {
        Float(Double(millionths) / Double(normalRate))
    }
}
