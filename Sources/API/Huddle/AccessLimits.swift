import FoundationEssentials
package import HuddleClient
import MeshStore

/// How far the last `huddle up` has narrowed access to this user's node.
package struct AccessLimits: Codable, Equatable, Sendable {
    private enum CodingKeys: String, CodingKey { case interfaces, isLoopback, refusesFiles }

    private static let fileName: String = "limits.json"

    package var interfaces: [String]?
    package var isLoopback: Bool?
    package var refusesFiles: Bool?

    /// Throws for a file that it does not understand, because going on without it could open the node.
    package init(storedIn places: Places) throws(ControlFailure) {
        let path: String = "\(places.state)/\(Self.fileName)"
        guard FileManager.default.fileExists(atPath: path) else { return }
        guard let data = FileManager.default.contents(atPath: path),
            let members = (try? JSON(parsing: Array(data)))?.members,
            members.allSatisfy({ CodingKeys(stringValue: $0.key) != nil }),
            let limits = try? JSONDecoder().decode(Self.self, from: data)
        else {
            throw ControlFailure(
                "file",
                "cannot read the node's limits from \(path)",
                hint: "delete that file, and give --interface, --loopback or --accept again",
                exit: 2
            )
        }
        self = limits
    }

    package func store(in places: Places) throws {
        let text: String = JSON(encoding: self).description + "\n"
        try PrivateFile.replace(Self.fileName, in: places.state, with: Array(text.utf8))
    }
}
