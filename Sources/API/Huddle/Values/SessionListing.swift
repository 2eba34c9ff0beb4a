import MeshSession
package import MeshWire

/// The values of one session, for an export.
package struct SessionListing: Sendable {
    package static let nameLimit: Int = SessionID.nameLimit

    package let id: SessionID
    /// `room`, the name of another standing session, or a session's activity; unique in an export.
    package let name: String
    package let listing: ValueListing

    /// Whether an import can start a session of this name; it takes 32 hexadecimal digits for an ID.
    package static func canRestore(as name: String) -> Bool {
        (1...nameLimit).contains(name.utf8.count) && name != SessionID.sharedName
            && bytes(hexadecimal: name)?.count != SessionID.byteCount
    }
}

extension SessionListing {
    /// Returns the sessions that have values, oldest first.
    static func listings(of all: [RoomSession]) -> [SessionListing] {
        let names: [String] = all.map { String($0.activity.identifier.trimmingPrefix("huddle.")) }
        return zip(all, names).filter { $0.0.values.count > 0 }
            .sorted { $0.0.startedAt < $1.0.startedAt }
            .map { session, name in
                // Several sessions can have one activity, and must not be restored into one.
                let isPlain: Bool =
                    session.id == .shared
                    || SessionListing.canRestore(as: name)
                        && names.count(where: { $0 == name }) == 1
                let stem: String = String(name.unicodeScalars.prefix(32))
                return SessionListing(
                    id: session.id,
                    name: isPlain ? name : "\(stem)-\(hexadecimal(session.id.bytes))",
                    listing: ValueListing(session.values, prefix: "")
                )
            }
    }
}
