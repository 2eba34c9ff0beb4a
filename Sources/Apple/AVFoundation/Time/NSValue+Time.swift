public import Foundation

/// Lets `NSValue` make objects of its own heir.
public protocol TimeBoxing {}

extension NSValue: TimeBoxing {}

extension TimeBoxing where Self: NSValue {
    /// A time for lists that hold objects.
    public init(time: CMTime) {
        guard let value = TimeValue(time) as? Self else {
            preconditionFailure("\(Self.self) cannot store a CMTime")
        }
        self = value
    }

    /// The time that it holds; invalid if it is another value.
    public var timeValue: CMTime { (self as? TimeValue)?.time ?? .invalid }
}

private final class TimeValue: NSValue, @unchecked Sendable {
    // Unchecked for the sake of `NSValue` alone.
    private(set) var time = CMTime.invalid

    convenience init(_ time: CMTime) {
        self.init()
        self.time = time
    }
}
