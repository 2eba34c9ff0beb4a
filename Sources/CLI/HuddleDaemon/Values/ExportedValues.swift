package import Huddle
import MeshWire

/// The response to `values.export`: the values of all sessions in one state of the room.
package struct ExportedValues: Encodable, Sendable {
    private struct Session: Encodable {
        let id: String
        let name: String
        let values: [StoredValue]
    }

    package let sessions: [SessionListing]

    package func encode(to encoder: any Encoder) throws {
        let encoded: [Session] = sessions.map {
            Session(
                id: hexadecimal($0.id.bytes),
                name: $0.name,
                values: $0.listing.parts.flatMap(StoredValues.values(in:))
            )
        }
        try ["sessions": encoded].encode(to: encoder)
    }
}
