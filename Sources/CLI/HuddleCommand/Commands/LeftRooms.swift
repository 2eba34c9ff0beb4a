import Huddle
import HuddleConsole
import MeshStore

/// The names of the rooms with other members that this node has left, one percent-encoded name in a line.
///
/// Such a room goes on without the node, so a boot script's `--resume --room` must not create its twin.
struct LeftRooms: Sendable {
    private static let fileName: String = "left-rooms"
    private static let limit: Int = 64

    private let folder: String

    init(_ places: Places) { folder = places.state }

    func contains(_ name: String) -> Bool { lines.contains(FilePath(name).percentEncoded) }

    /// A failure does not keep the node in the room.
    func add(_ name: String) {
        let line: String = FilePath(name).percentEncoded
        let kept: [String] = (lines.filter { $0 != line } + [line]).suffix(Self.limit)
        do {
            try PrivateFile.replace(
                Self.fileName,
                in: folder,
                with: Array((kept.joined(separator: "\n") + "\n").utf8)
            )
        } catch {
            Terminal.log("cannot remember that this node has left the room: \(error)")
        }
    }

    private var lines: [String] {
        let bytes: [UInt8] = (try? FilePath("\(folder)/\(Self.fileName)").read(1 << 16)) ?? []
        return bytes.split(separator: 0x0a).map { String(decoding: $0, as: UTF8.self) }
    }
}
