import Foundation
import Huddle
import MeshCrypto
import MeshWire

/// The keys that this node has met, with their last names, oldest first.
///
/// Each line of the file is `FINGERPRINT seen|verified NAME`.
struct KnownKeys {
    private struct Entry {
        let key: NodeID
        let name: String
        var isVerified: Bool
    }

    private static let limit: Int = 1024

    private let path: String
    private var entries: [Entry]

    init(path: String) {
        self.path = path
        let text: String = String(
            decoding: FileManager.default.contents(atPath: path) ?? Data(),
            as: UTF8.self
        )
        entries = text.split(whereSeparator: \.isNewline).suffix(Self.limit).compactMap { line in
            let fields: [Substring] = line.split(separator: " ", maxSplits: 2)
            guard fields.count == 3, let key = NodeID(fingerprint: String(fields[0])) else {
                return nil
            }
            return Entry(key: key, name: String(fields[2]), isVerified: fields[1] == "verified")
        }
    }

    func name(of key: NodeID) -> String { entries.first { $0.key == key }?.name ?? "" }

    /// The key that a member's name was verified for or first seen with, if that is another one.
    func expectedKey(of member: Member) -> NodeID? {
        let named: [Entry] = entries.filter { $0.name == member.name }
        guard !member.isLocal, member.owner == nil,
            !named.contains(where: { $0.key == member.node && $0.isVerified }),
            let key = (named.first(where: \.isVerified) ?? named.first)?.key, key != member.node
        else { return nil }
        return key
    }

    /// Records a member's name, and returns whether that changed anything; a new name is not verified.
    @discardableResult
    mutating func note(_ member: Member, isVerified: Bool = false) -> Bool {
        let known: Entry? = entries.first { $0.key == member.node && $0.name == member.name }
        guard !member.name.isEmpty, !member.hasTemporaryKey,
            known == nil || isVerified && known?.isVerified == false
        else { return false }
        entries.removeAll { $0.key == member.node }
        if entries.count >= Self.limit {
            entries.remove(at: entries.firstIndex { !$0.isVerified } ?? 0)
        }
        entries.append(Entry(key: member.node, name: member.name, isVerified: isVerified))
        return true
    }

    func save() throws {
        let lines: [String] = entries.map {
            "\($0.key.fingerprint) \($0.isVerified ? "verified" : "seen") \($0.name)\n"
        }
        try Data(lines.joined().utf8).write(to: URL(fileURLWithPath: path), options: .atomic)
    }
}
