/// The number of an mpv.
package struct MPVVersion: Hashable, Comparable, Sendable {
    /// The part behind `0.`, by which releases are counted.
    package var minor: Int
    /// As mpv writes it.
    package var text: String

    /// The oldest that was tried with the commands of this module.
    package static let oldest = "0.34"
    private static let oldestMinor = 34

    /// The version in a text like `mpv 0.35.1 Copyright …`; `nil` if there is none.
    package init?(_ text: String) {
        guard let found = text.firstMatch(of: /mpv v?([0-9]+)\.([0-9]+)[^\s]*/) else { return nil }
        self.text = String(found.0)
        // From 1.0 on all are new enough.
        minor = (Int(found.1) ?? 0) > 0 ? .max : Int(found.2) ?? 0
    }

    /// Whether it lacks what we need.
    package var isTooOld: Bool { minor < Self.oldestMinor }

    package static func < (left: MPVVersion, right: MPVVersion) -> Bool { left.minor < right.minor }
}
