import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// A snapshot of the room's members, online or not, and of the names by which this node knows them.
struct MemberDirectory: Sendable {
    struct Entry: Sendable {
        let key: NodeID
        /// The name that it shows, or else its last one; empty if this node never saw one.
        let name: String
        /// Whether its node is stopped, so that only the roster lists it.
        var isOffline: Bool = false
        var isLocal: Bool = false
        var isTemporary: Bool = false
        var isProgram: Bool = false
        /// For a program, the node that let it in.
        var owner: NodeID?
    }

    /// The members that a command can act on.
    enum Scope {
        /// Everybody, including this node.
        case members
        /// The other nodes, and programs.
        case peers
        /// The other members, without programs.
        case recipients
    }

    /// The fewest characters that count as the start of a fingerprint.
    private static let prefixMinimum: Int = 4

    /// One for each key.
    let entries: [Entry]
    private let known: KnownKeys
    /// The members that have a name, by its folded form.
    private let namesakes: [String: [Entry]]
    /// The node that let in each present or recent program.
    private let owners: [NodeID: NodeID]

    init(_ entries: [Entry], known: KnownKeys, owners: [NodeID: NodeID] = [:]) {
        (self.entries, self.known, self.owners) = (entries, known, owners)
        namesakes = Dictionary(grouping: entries.filter { !$0.name.isEmpty }) {
            KnownKeys.fold($0.name)
        }
    }

    // MARK: From keys to names

    /// The name of a present or former member, or else the start of its fingerprint.
    func name(of key: NodeID) -> String {
        let name: String = entries.first { $0.key == key }?.name ?? known.name(of: key)
        return name.isEmpty ? key.shortFingerprint : name
    }

    func describe(_ key: NodeID) -> MemberKey {
        MemberKey(name: name(of: key), fingerprint: key.fingerprint)
    }

    /// The node that stands for the person who runs a member; a program can let in another.
    func person(of key: NodeID) -> NodeID {
        Array(sequence(first: key) { owners[$0] }.prefix(Limits.members)).last ?? key
    }

    /// A member's name followed by the start of its fingerprint, if another person has the same name.
    func label(of key: NodeID, in scope: Scope = .members) -> String? {
        let name: String = name(of: key)
        let isShared: Bool = namesakes[KnownKeys.fold(name), default: []].contains {
            person(of: $0.key) != person(of: key) && (scope != .recipients || !$0.isProgram)
        }
        return isShared ? "\(name) (\(person(of: key).shortFingerprint))" : nil
    }

    /// The nodes that are online under a name that belongs to another key.
    var keyChanges: [KeyChange] {
        entries.filter { !$0.isLocal && !$0.isOffline && $0.owner == nil }.compactMap { entry in
            expectedKey(of: entry).map {
                KeyChange(
                    name: entry.name,
                    fingerprint: entry.key.fingerprint,
                    expected: $0.fingerprint
                )
            }
        }
    }

    /// The key that a member's name belongs to, unless that is the member or its owner.
    private func expectedKey(of entry: Entry) -> NodeID? {
        let holders: [NodeID] = known.holders(of: entry.name)
        return holders.contains { $0 == entry.key || $0 == entry.owner } ? nil : holders.first
    }

    // MARK: From names to keys

    /// Returns the key that a user means by a name, a fingerprint or the start of one.
    ///
    /// Members choose their own names. So a name is accepted only if no other member could be meant,
    /// and if this node does not know it with another key. A whole fingerprint is always accepted.
    func resolve(_ text: String, in scope: Scope) throws(ControlFailure) -> NodeID {
        if let key = NodeID(fingerprint: text) { return key }
        let matches: [Entry] = matches(text, in: scope)
        guard let match = matches.first else { throw unknown(text) }
        guard matches.count == 1 else {
            throw refusal(
                "'\(text)' matches more than one member: "
                    + matches.map(summary).joined(separator: ", "),
                hint: "use the fingerprint shown here in place of the name"
            )
        }
        if match.isLocal {
            guard scope == .members else { throw refusal("'\(text)' is this node; specify a peer") }
            return match.key
        }
        guard match.name == text || Self.isPrefix(text, of: match.key) else {
            throw unknown(text, hint: "did you mean '\(match.name)'?")
        }
        // This also keeps a fingerprint that spells a known name from standing in for that name.
        if let expected = expectedKey(of: Entry(key: match.key, name: text, owner: match.owner)) {
            throw refusal(
                "'\(text)' now matches the key \(match.key.shortFingerprint), but this node knows "
                    + "that name with the key \(expected.shortFingerprint)",
                hint: "use the fingerprint \(handle(of: match.key)) in place of the name, or "
                    + "confirm the new key with 'huddle keys verify'"
            )
        }
        return match.key
    }

    private func matches(_ text: String, in scope: Scope) -> [Entry] {
        let named: [NodeID] = namesakes[KnownKeys.fold(text), default: []].map(\.key)
        let found: [Entry] = entries.filter {
            (scope != .recipients || !$0.isProgram)
                && (named.contains($0.key) || Self.isPrefix(text, of: $0.key))
        }
        // A node's programs often share its name, which then means the node.
        let owners: [NodeID?] = found.filter { scope == .members || !$0.isLocal }.map(\.key)
        return found.filter { !owners.contains($0.owner) }
    }

    private static func isPrefix(_ text: String, of key: NodeID) -> Bool {
        let symbols: String = text.uppercased().filter { $0 != " " }
        return symbols.count >= prefixMinimum
            && key.fingerprint.filter { $0 != " " }.hasPrefix(symbols)
    }

    /// The start of a fingerprint, or all of it if the start is also a name or fits another key.
    private func handle(of key: NodeID) -> String {
        let short: String = key.shortFingerprint
        let isUnique: Bool =
            known.holders(of: short).isEmpty
            && matches(short, in: .members).allSatisfy { $0.key == key }
        return isUnique ? short : key.fingerprint.filter { $0 != " " }
    }

    private func summary(_ entry: Entry) -> String {
        let notes: [String?] = [
            entry.name.isEmpty ? nil : entry.name,
            known.isVerified(entry.key, as: entry.name) ? "verified" : nil,
            entry.isLocal ? "this node" : nil,
            entry.isOffline ? "offline" : nil,
            entry.owner.map { "program of \($0.shortFingerprint)" },
        ]
        let text: String = notes.compactMap(\.self).joined(separator: ", ")
        return handle(of: entry.key) + (text.isEmpty ? "" : " (\(text))")
    }

    private func unknown(_ text: String, hint: String? = nil) -> ControlFailure {
        let holders: [NodeID] = known.holders(of: text)
        if hint == nil, let renamed = entries.first(where: { holders.contains($0.key) }) {
            return refusal(
                "'\(text)' is now called '\(renamed.name)'",
                hint: "use that name, or the fingerprint \(handle(of: renamed.key))"
            )
        }
        return refusal("'\(text)' is not the name or fingerprint of a member", hint: hint)
    }

    private func refusal(_ message: String, hint: String? = nil) -> ControlFailure {
        ControlFailure(
            "noPeer",
            message,
            hint: hint ?? "run 'huddle peers' to list the members and their fingerprints",
            exit: 2
        )
    }
}
