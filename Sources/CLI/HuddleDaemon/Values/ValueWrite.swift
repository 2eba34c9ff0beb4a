import Huddle

/// A checked request to set one value.
struct ValueWrite {
    let key: String
    let bytes: [UInt8]
    /// `nil` is the room's.
    let session: String?
    let conditions: WriteConditions
    let isEphemeral: Bool
    let isMergeable: Bool
    let fences: FenceList

    /// Returns `nil` for any other request.
    init?(_ request: Request) throws {
        guard
            case .setValue(
                let key,
                let text,
                let session,
                let ifAbsent,
                let old,
                let revision,
                let encoding,
                let isEphemeral,
                let isMergeable,
                let fence
            ) = request
        else { return nil }
        self.key = key
        self.session = session
        self.isEphemeral = isEphemeral == true
        self.isMergeable = isMergeable == true
        bytes = try ValueInfo.bytes(of: text, encoding: encoding)
        conditions = try WriteConditions(ifAbsent: ifAbsent, value: old, revision: revision)
        fences = try FenceList(fence)
    }
}
