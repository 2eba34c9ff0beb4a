/// Counts the parts of a second that a ``CMTime`` is made of.
public typealias CMTimeValue = Int64

/// Parts of a second: 600 of them suit most frame rates.
public typealias CMTimeScale = Int32

/// Tells times of several rounds of something that starts again.
public typealias CMTimeEpoch = Int64

/// A time as a fraction of seconds, or one of the values that are no number.
///
/// Arithmetic never traps: what does not fit is rounded, and beyond that infinite; what is done with an invalid
/// time is invalid.
public struct CMTime: Sendable {
    /// The numerator.
    public var value: CMTimeValue
    /// The denominator, above 0 in every time that is a number.
    public var timescale: CMTimeScale
    /// What kind of time it is.
    public var flags: CMTimeFlags
    /// The round that it belongs to, 0 in most.
    public var epoch: CMTimeEpoch

    /// The invalid time.
    public init() {
        self.init(value: 0, timescale: 0, flags: [], epoch: 0)
    }

    /// A time with all its fields.
    public init(
        value: CMTimeValue,
        timescale: CMTimeScale,
        flags: CMTimeFlags,
        epoch: CMTimeEpoch
    ) {
        self.value = value
        self.timescale = timescale
        self.flags = flags
        self.epoch = epoch
    }

    /// `value / timescale` seconds; invalid if the timescale is not above 0.
    public init(value: CMTimeValue, timescale: CMTimeScale) {
        self.init(
            value: value,
            timescale: timescale,
            flags: timescale > 0 ? .valid : [],
            epoch: 0
        )
    }

    /// The nearest time of this timescale; invalid if `seconds` is no number.
    ///
    /// What is too large for the timescale gets a smaller one, and is infinite if there is none.
    public init(seconds: Double, preferredTimescale: CMTimeScale) {
        guard !seconds.isNaN, preferredTimescale > 0 else {
            self = .invalid
            return
        }
        // Beyond this no timescale helps, and the product below would not fit.
        guard abs(seconds) < 0x1p63 else {
            self = seconds > 0 ? .positiveInfinity : .negativeInfinity
            return
        }
        let parts = (seconds * Double(preferredTimescale)).rounded(.toNearestOrEven)
        self.init(Int128(parts), over: preferredTimescale)
        if seconds * Double(preferredTimescale) != parts { flags.insert(.hasBeenRounded) }
    }

    /// `value / timescale`, with as small a timescale as it takes.
    init(_ value: Int128, over timescale: CMTimeScale, epoch: CMTimeEpoch = 0) {
        var (value, timescale, flags) = (value, timescale, CMTimeFlags.valid)
        while CMTimeValue(exactly: value) == nil, timescale > 1 {
            value /= 2
            timescale /= 2
            flags.insert(.hasBeenRounded)
        }
        guard let fitting = CMTimeValue(exactly: value) else {
            self = value > 0 ? .positiveInfinity : .negativeInfinity
            return
        }
        self.init(value: fitting, timescale: timescale, flags: flags, epoch: epoch)
    }

    /// No time at all.
    public static let zero = CMTime(value: 0, timescale: 1)
    /// What a wrong time is.
    public static let invalid = CMTime()
    /// A time that nobody knows, as the duration of what is live.
    public static let indefinite = CMTime(
        value: 0,
        timescale: 0,
        flags: [.valid, .indefinite],
        epoch: 0
    )
    /// Later than every number.
    public static let positiveInfinity = CMTime(
        value: 0,
        timescale: 0,
        flags: [.valid, .positiveInfinity],
        epoch: 0
    )
    /// Earlier than every number.
    public static let negativeInfinity = CMTime(
        value: 0,
        timescale: 0,
        flags: [.valid, .negativeInfinity],
        epoch: 0
    )

    /// The time in seconds; not a number if it is none.
    public var seconds: Double {
        if isPositiveInfinity { return .infinity }
        if isNegativeInfinity { return -.infinity }
        return isNumeric ? Double(value) / Double(timescale) : .nan
    }

    /// Whether it is a time at all.
    public var isValid: Bool { flags.contains(.valid) }
    /// Whether it is later than every number.
    public var isPositiveInfinity: Bool { isValid && flags.contains(.positiveInfinity) }
    /// Whether it is earlier than every number.
    public var isNegativeInfinity: Bool { isValid && flags.contains(.negativeInfinity) }
    /// Whether nobody knows it.
    public var isIndefinite: Bool { isValid && flags.contains(.indefinite) }
    /// Whether it is a number of seconds.
    public var isNumeric: Bool {
        isValid && flags.isDisjoint(with: .impliedValueFlagsMask) && timescale > 0
    }
    /// Whether it lies beside what was asked for.
    public var hasBeenRounded: Bool { isNumeric && flags.contains(.hasBeenRounded) }
}

/// What kind of time a ``CMTime`` is.
public struct CMTimeFlags: OptionSet, Hashable, Sendable {
    /// The flags as bits.
    public let rawValue: UInt32

    /// Flags from their bits.
    public init(rawValue: UInt32) {
        self.rawValue = rawValue
    }

    /// It is a time.
    public static let valid = CMTimeFlags(rawValue: 1)
    /// It lies beside what was asked for.
    public static let hasBeenRounded = CMTimeFlags(rawValue: 2)
    /// It is later than every number.
    public static let positiveInfinity = CMTimeFlags(rawValue: 4)
    /// It is earlier than every number.
    public static let negativeInfinity = CMTimeFlags(rawValue: 8)
    /// Nobody knows it.
    public static let indefinite = CMTimeFlags(rawValue: 16)
    /// All that make a time no number.
    public static let impliedValueFlagsMask: CMTimeFlags = [
        .positiveInfinity, .negativeInfinity, .indefinite,
    ]
}

// MARK: Order

extension CMTime: Comparable {
    /// Whether both are the same time, whatever their timescales.
    public static func == (left: CMTime, right: CMTime) -> Bool {
        left.compare(to: right) == 0
    }

    /// Whether `left` is earlier.
    ///
    /// Negative infinity comes first, then the numbers, what is indefinite, positive infinity and what is
    /// invalid.
    public static func < (left: CMTime, right: CMTime) -> Bool {
        left.compare(to: right) < 0
    }

    func compare(to other: CMTime) -> Int32 {
        guard isNumeric, other.isNumeric else { return Self.sign(rank, other.rank) }
        guard epoch == other.epoch else { return Self.sign(epoch, other.epoch) }
        return Self.sign(
            Int128(value) * Int128(other.timescale),
            Int128(other.value) * Int128(timescale)
        )
    }

    private static func sign<Number: Comparable>(_ left: Number, _ right: Number) -> Int32 {
        left < right ? -1 : left == right ? 0 : 1
    }

    private var rank: Int {
        if isNumeric { return 1 }
        if isNegativeInfinity { return 0 }
        if isIndefinite { return 2 }
        return isPositiveInfinity ? 3 : 4
    }
}

extension CMTime: Hashable {
    /// Equal times of different timescales have the same hash.
    public func hash(into hasher: inout Hasher) {
        hasher.combine(rank)
        guard isNumeric else { return }
        let divisor = Self.divisor(value.magnitude, UInt64(timescale))
        hasher.combine(epoch)
        hasher.combine(Int128(value) / Int128(divisor))
        hasher.combine(UInt64(timescale) / divisor)
    }

    /// The greatest number that divides both, of which the second is not 0.
    static func divisor(_ left: UInt64, _ right: UInt64) -> UInt64 {
        var (left, right) = (left, right)
        while left != 0 { (left, right) = (right % left, left) }
        return right
    }
}

extension CMTime: Codable {}
extension CMTimeFlags: Codable {}

extension CMTime: CustomStringConvertible {
    /// The seconds, or what it is instead.
    public var description: String {
        if isNumeric { return "\(value)/\(timescale) = \(seconds)" }
        if isPositiveInfinity { return "+infinity" }
        if isNegativeInfinity { return "-infinity" }
        return isIndefinite ? "indefinite" : "invalid"
    }
}
