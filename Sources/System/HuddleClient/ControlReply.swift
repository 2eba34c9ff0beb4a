import FoundationEssentials

/// One line received from a node: a response or an event.
package struct ControlReply: Sendable {
    /// The members that any line may have.
    package struct Header: Decodable, Sendable {
        package let id: Int64?
        package let event: String?
        package let error: ControlFailure?
        /// The size of the payload that follows a `message` event.
        let length: Int?
    }

    package let header: Header
    /// The payload of a `message` event.
    package internal(set) var payload: [UInt8] = []
    private let line: [UInt8]

    package init(_ line: [UInt8]) throws(ControlFailure) {
        self.line = line
        header = try Self.decode(line)
    }

    /// The line as the node wrote it, without a response's leading `ok` and trailing `id`.
    package var json: String {
        guard let id = header.id else { return String(decoding: line, as: UTF8.self) }
        let body = line.dropFirst(#"{"ok":true,"#.count).dropLast(#","id":\#(id)}"#.count)
        return "{\(String(decoding: body, as: UTF8.self))}"
    }

    /// Decodes the body, or throws the failure that the line reports.
    package func decode<Body: Decodable>(_: Body.Type = Body.self) throws(ControlFailure) -> Body {
        if let error = header.error { throw error }
        return try Self.decode(line)
    }

    /// Returns the line without types, which is several times as fast for a long one.
    package func parse() throws(ControlFailure) -> JSON {
        if let error = header.error { throw error }
        guard let json = try? JSON(parsing: line) else { throw Self.malformed }
        return json
    }

    private static var malformed: ControlFailure {
        ControlFailure("protocol", "the node's response is not valid JSON of the expected form")
    }

    private static func decode<Body: Decodable>(_ line: [UInt8]) throws(ControlFailure) -> Body {
        do {
            return try JSONDecoder().decode(Body.self, from: Data(line))
        } catch {
            throw malformed
        }
    }
}
