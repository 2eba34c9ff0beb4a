/// Names one grant of a lock, so that a write that carries it is refused once that grant has ended.
package struct Fence: Hashable, Sendable {
    /// The most fences of one write, which is how deeply locks can be nested.
    package static let limit: Int = 16

    /// Part of a hash of the room's identifier, so that writes to other rooms are not affected.
    package let room: UInt64
    /// The tag of the holder's process, because two sides can issue the same token after an adoption.
    package let holder: UInt64
    package let token: UInt64

    package init(room: UInt64, holder: UInt64, token: UInt64) {
        self.room = room
        self.holder = holder
        self.token = token
    }
}

extension Fence: LosslessStringConvertible {
    package var description: String {
        [room, holder, token].map { String($0, radix: 16) }.joined(separator: "-")
    }

    package init?(_ text: String) {
        let numbers: [UInt64] = text.split(separator: "-").compactMap { UInt64($0, radix: 16) }
        guard numbers.count == 3 else { return nil }
        self.init(room: numbers[0], holder: numbers[1], token: numbers[2])
        guard description == text else { return nil }
    }
}
