/// The features of the protocol up to a version of Huddle: level N came with version 1.N.
///
/// A version that adds nothing to the protocol keeps the level of the one before it.
package struct FeatureLevel: Hashable, Comparable, Sendable {
    /// The level of version 1.0, at which every room begins.
    package static let base: FeatureLevel = FeatureLevel(number: 0)
    /// The level of version 1.1.
    package static let one: FeatureLevel = FeatureLevel(number: 1)
    /// The highest level that this build supports.
    package static let current: FeatureLevel = one

    package let number: UInt8

    package init(number: UInt8) { self.number = number }

    /// The level that a command needs, which is the high byte of its type.
    package init(ofCommandType type: UInt16) { number = UInt8(type >> 8) }

    /// The first version of Huddle that supports this level.
    package var version: String { "1.\(number)" }

    package static func < (left: FeatureLevel, right: FeatureLevel) -> Bool {
        left.number < right.number
    }
}
