import Foundation
import Huddle
import MeshCrypto
import MeshStore
import MeshWire

/// The keys that this node has met, and the names that they have used, oldest first.
///
/// Each line of the file is `FINGERPRINT seen|verified NAME`. A key's last line has its present name.
/// Its earlier lines keep its former names from passing to another key unnoticed.
struct KnownKeys {
    private struct Entry {
        let key: NodeID
        let name: String
        let folded: String
        var isVerified: Bool

        init(_ key: NodeID, _ name: String, isVerified: Bool) {
            (self.key, self.name, self.isVerified) = (key, name, isVerified)
            folded = KnownKeys.fold(name)
        }
    }

    private static let limit: Int = 1024
    /// Keeps a member that renames itself from displacing the others.
    private static let limitPerKey: Int = 8

    private var file: StateFile
    private var entries: [Entry] = []

    init(in places: Places) {
        var file: StateFile = StateFile(places.data + "/known-keys")
        var entries: [Entry] = []
        file.load { bytes in
            let lines: [Substring] = String(decoding: bytes, as: UTF8.self)
                .split(whereSeparator: \.isNewline).suffix(Self.limit)
            entries = Self.parse(lines)
            return entries.count == lines.count
        }
        (self.file, self.entries) = (file, entries)
    }

    /// Replaces a damaged file by its readable lines, keeps the original, and returns a message about that.
    mutating func repair() -> String? {
        guard let message = file.setAside() else { return nil }
        try? save()
        return message
    }

    private static func parse(_ lines: [Substring]) -> [Entry] {
        lines.compactMap { line in
            // Fingerprints and names both contain spaces.
            let words: [String] = line.utf8.split(separator: 0x20, omittingEmptySubsequences: false)
                .map { String(decoding: $0, as: UTF8.self) }
            guard let mark = words.firstIndex(where: { $0 == "seen" || $0 == "verified" }),
                let key = NodeID(fingerprint: words[..<mark].joined()), mark + 1 < words.count
            else { return nil }
            let name: String = words[(mark + 1)...].joined(separator: " ")
            return Entry(key, name, isVerified: words[mark] == "verified")
        }
    }

    /// Equal for names that differ only in case or in invisible characters.
    static func fold(_ name: String) -> String {
        String(name.unicodeScalars.filter { !$0.properties.isDefaultIgnorableCodePoint })
            .lowercased()
    }

    /// The last name of a key; empty if none is known.
    func name(of key: NodeID) -> String { entries.last { $0.key == key }?.name ?? "" }

    func isVerified(_ key: NodeID, as name: String) -> Bool {
        entries.contains { $0.key == key && $0.isVerified && $0.name == name }
    }

    /// The keys that a name belongs to: those verified with it, or else the first one seen with it.
    func holders(of name: String) -> [NodeID] {
        let folded: String = Self.fold(name)
        let named: [Entry] = entries.filter { $0.folded == folded }
        let verified: [Entry] = named.filter(\.isVerified)
        return (verified.isEmpty ? Array(named.prefix(1)) : verified).map(\.key)
    }

    /// Records a key's present name, and returns whether that changed anything.
    ///
    /// A verification holds for one name.
    @discardableResult
    mutating func note(_ key: NodeID, as name: String, isVerified: Bool = false) -> Bool {
        guard !name.isEmpty else { return false }
        if let last = entries.lastIndex(where: { $0.key == key }), entries[last].name == name {
            guard isVerified, !entries[last].isVerified else { return false }
            entries[last].isVerified = true
            return true
        }
        let own: [Int] = entries.indices.filter { entries[$0].key == key }
        let evictable: [Int] =
            own.count >= Self.limitPerKey
            ? own : entries.count >= Self.limit ? Array(entries.indices) : []
        if let index = evictable.first(where: { !entries[$0].isVerified }) ?? evictable.first {
            entries.remove(at: index)
        }
        entries.append(Entry(key, name, isVerified: isVerified))
        return true
    }

    /// Frees the names that a key no longer uses.
    mutating func forgetFormerNames(of key: NodeID) {
        let name: String = name(of: key)
        entries.removeAll { $0.key == key && $0.name != name }
    }

    mutating func save() throws {
        let lines: [String] = entries.map {
            "\($0.key.fingerprint) \($0.isVerified ? "verified" : "seen") \($0.name)\n"
        }
        try file.write(Data(lines.joined().utf8))
    }
}
