extension CMTime {
    /// The sum; exact wherever a timescale has room for it.
    public static func + (left: CMTime, right: CMTime) -> CMTime {
        guard left.isNumeric, right.isNumeric else { return noNumber(left, right) }
        let divisor = divisor(UInt64(left.timescale), UInt64(right.timescale))
        let common = Int64(left.timescale) / Int64(divisor) * Int64(right.timescale)
        let sum =
            Int128(left.value) * Int128(common / Int64(left.timescale))
            + Int128(right.value) * Int128(common / Int64(right.timescale))
        if let timescale = CMTimeScale(exactly: common) {
            return CMTime(sum, over: timescale, epoch: left.epoch)
        }
        let timescale = max(left.timescale, right.timescale)
        return rounded(sum * Int128(timescale), over: Int128(common), timescale, left.epoch)
    }

    /// The difference.
    public static func - (left: CMTime, right: CMTime) -> CMTime { left + -right }

    /// The time as far on the other side of zero.
    public static prefix func - (time: CMTime) -> CMTime {
        if time.isPositiveInfinity { return .negativeInfinity }
        if time.isNegativeInfinity { return .positiveInfinity }
        guard time.isNumeric else { return time }
        return CMTime(-Int128(time.value), over: time.timescale, epoch: time.epoch)
    }

    /// Adds a time.
    public static func += (left: inout CMTime, right: CMTime) { left = left + right }

    /// Subtracts a time.
    public static func -= (left: inout CMTime, right: CMTime) { left = left - right }

    /// What two times make of which at least one is no number.
    private static func noNumber(_ left: CMTime, _ right: CMTime) -> CMTime {
        guard left.isValid, right.isValid else { return .invalid }
        let times = [left, right]
        let isUp = times.contains(where: \.isPositiveInfinity)
        let isDown = times.contains(where: \.isNegativeInfinity)
        if isUp, isDown { return .invalid }
        if isUp { return .positiveInfinity }
        return isDown ? .negativeInfinity : .indefinite
    }

    private static func rounded(
        _ value: Int128,
        over divisor: Int128,
        _ timescale: CMTimeScale,
        _ epoch: CMTimeEpoch
    ) -> CMTime {
        // Half away from zero, as `CMTimeConvertScale` does by default.
        let half = value < 0 ? -divisor / 2 : divisor / 2
        var time = CMTime((value + half) / divisor, over: timescale, epoch: epoch)
        if value % divisor != 0, time.isNumeric { time.flags.insert(.hasBeenRounded) }
        return time
    }

    /// The nearest time of another timescale; a time that is no number stays what it is.
    public func convertScale(_ timescale: CMTimeScale, method: CMTimeRoundingMethod) -> CMTime {
        guard isNumeric else { return self }
        guard timescale > 0 else { return .invalid }
        let parts = Int128(value) * Int128(timescale)
        let divisor = Int128(self.timescale)
        let (quotient, remainder) = parts.quotientAndRemainder(dividingBy: divisor)
        guard remainder != 0 else { return CMTime(quotient, over: timescale, epoch: epoch) }
        let away: Int128 = parts < 0 ? -1 : 1
        let isAway =
            switch method {
            case .roundHalfAwayFromZero: remainder.magnitude * 2 >= divisor.magnitude
            case .roundTowardZero: false
            case .roundAwayFromZero: true
            case .roundTowardPositiveInfinity: parts > 0
            case .roundTowardNegativeInfinity: parts < 0
            }
        var time = CMTime(quotient + (isAway ? away : 0), over: timescale, epoch: epoch)
        if time.isNumeric { time.flags.insert(.hasBeenRounded) }
        return time
    }
}

/// Which of two neighbours a time becomes that lies between them.
public enum CMTimeRoundingMethod: UInt32, Sendable {
    /// The nearest; from the middle the one farther from zero.
    case roundHalfAwayFromZero = 1
    /// The one nearer to zero.
    case roundTowardZero = 2
    /// The one farther from zero.
    case roundAwayFromZero = 3
    /// The later one.
    case roundTowardPositiveInfinity = 5
    /// The earlier one.
    case roundTowardNegativeInfinity = 6

    /// What is taken unless something else is said.
    public static let `default` = roundHalfAwayFromZero
}

// MARK: The same by C's names

/// `value / timescale` seconds.
public func CMTimeMake(value: Int64, timescale: Int32) -> CMTime {
    CMTime(value: value, timescale: timescale)
}

/// The nearest time of this timescale.
public func CMTimeMakeWithSeconds(_ seconds: Double, preferredTimescale: Int32) -> CMTime {
    CMTime(seconds: seconds, preferredTimescale: preferredTimescale)
}

/// The time in seconds; not a number if it is none.
public func CMTimeGetSeconds(_ time: CMTime) -> Double { time.seconds }

/// The sum.
public func CMTimeAdd(_ lhs: CMTime, _ rhs: CMTime) -> CMTime { lhs + rhs }

/// The difference.
public func CMTimeSubtract(_ lhs: CMTime, _ rhs: CMTime) -> CMTime { lhs - rhs }

/// -1, 0 or 1 as the first is earlier, the same, or later.
public func CMTimeCompare(_ time1: CMTime, _ time2: CMTime) -> Int32 { time1.compare(to: time2) }

/// The time that many times over.
public func CMTimeMultiplyByFloat64(_ time: CMTime, multiplier: Double) -> CMTime {
    guard time.isNumeric else { return time }
    return CMTime(seconds: time.seconds * multiplier, preferredTimescale: max(time.timescale, 1))
}
