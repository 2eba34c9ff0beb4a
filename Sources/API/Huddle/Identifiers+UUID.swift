public import FoundationEssentials
public import MeshWire

extension SessionID {
    /// The identifier as Foundation has it.
    public var uuid: UUID { UUID(bytes) }
}

extension ParticipantID {
    /// The identifier as Foundation has it.
    public var uuid: UUID { UUID(bytes) }
}

extension UUID {
    init(_ bytes: [UInt8]) {
        func byte(_ index: Int) -> UInt8 { index < bytes.count ? bytes[index] : 0 }
        self.init(
            uuid: (
                byte(0), byte(1), byte(2), byte(3), byte(4), byte(5), byte(6), byte(7), byte(8),
                byte(9), byte(10), byte(11), byte(12), byte(13), byte(14), byte(15)
            )
        )
    }
}

extension AttachmentID {
    /// The identifier as Foundation has it.
    public var uuid: UUID { UUID(bytes) }
}
