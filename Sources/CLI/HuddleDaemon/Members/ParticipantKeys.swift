import Foundation
import MeshCrypto
import MeshStore
import MeshWire

/// The keys behind the participants that this node has met, oldest first.
///
/// A conflict names its authors by participant, and the room's state forgets a participant when its
/// node stops. Each line of the file is `PARTICIPANT FINGERPRINT`.
struct ParticipantKeys {
    private static let limit: Int = 4096

    private var file: StateFile
    private var keys: [ParticipantID: NodeID] = [:]
    private var order: [ParticipantID] = []
    private var isChanged: Bool = false
    /// A message for the user if the file was damaged.
    private(set) var damage: String?

    init(path: String) {
        file = StateFile(path)
        var loaded: StateFile = file
        loaded.load { parse(String(decoding: $0, as: UTF8.self)) }
        damage = loaded.setAside()
        (file, isChanged) = (loaded, damage != nil)
    }

    /// Takes the valid lines, and returns whether all were.
    private mutating func parse(_ text: String) -> Bool {
        var isIntact: Bool = true
        for line in text.split(separator: "\n").suffix(Self.limit) {
            let fields: [Substring] = line.split(separator: " ", maxSplits: 1)
            guard fields.count == 2, let bytes = bytes(hexadecimal: fields[0]),
                let id = ParticipantID(bytes), let key = NodeID(fingerprint: fields[1])
            else {
                isIntact = false
                continue
            }
            if keys.updateValue(key, forKey: id) == nil { order.append(id) }
        }
        return isIntact
    }

    subscript(id: ParticipantID) -> NodeID? { keys[id] }

    var isOverfull: Bool { order.count > Self.limit }

    mutating func note(_ id: ParticipantID, of key: NodeID) {
        guard keys.updateValue(key, forKey: id) == nil else { return }
        order.append(id)
        isChanged = true
    }

    /// Forgets the oldest participants above the limit, beginning with those that are not `needed`.
    mutating func trim(keeping needed: Set<ParticipantID>) {
        order = order.filter { !needed.contains($0) } + order.filter(needed.contains)
        for id in order.dropLast(Self.limit) { keys[id] = nil }
        order = order.suffix(Self.limit)
    }

    mutating func save() throws {
        guard isChanged else { return }
        let lines: [String] = order.compactMap { id in
            keys[id].map { "\(hexadecimal(id.bytes)) \($0.fingerprint)\n" }
        }
        try file.write(Data(lines.joined().utf8))
        isChanged = false
    }
}
