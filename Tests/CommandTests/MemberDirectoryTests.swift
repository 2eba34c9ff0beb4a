import Foundation
import Huddle
import HuddleClient
import MeshCrypto
import MeshWire
import Testing

@testable import HuddleDaemon

@Suite("Resolving a member's name", .sideBySide)
struct MemberDirectoryTests {
    private typealias Entry = MemberDirectory.Entry

    /// The fingerprints of these keys begin with 04, 08 and 0C.
    private let bob = key(1)
    private let cy = key(2)
    private let ada = key(3)

    private static func key(_ byte: UInt8) -> NodeID {
        NodeID(Array(repeating: byte, count: 32)) ?? .zero
    }

    /// A directory of this node and `entries`, after it has met the names in `past`.
    private func directory(
        _ entries: [Entry],
        past: [(key: NodeID, name: String, isVerified: Bool)] = []
    ) -> MemberDirectory {
        var known = KnownKeys(in: Places(below: "/nonexistent"))
        for (key, name, isVerified) in past { known.note(key, as: name, isVerified: isVerified) }
        for entry in entries where entry.owner == nil { known.note(entry.key, as: entry.name) }
        return MemberDirectory(
            [Entry(key: ada, name: "ada", isLocal: true)] + entries,
            known: known
        )
    }

    private func refusal(_ text: String, _ directory: MemberDirectory) throws -> String {
        var words = ""
        for scope in [MemberDirectory.Scope.members, .peers, .recipients] {
            let failure = try #require(throws: ControlFailure.self) {
                try directory.resolve(text, in: scope)
            }
            #expect(failure.code == "noPeer" && failure.exit == 2)
            words = "\(failure.message); \(failure.hint ?? "")"
        }
        return words
    }

    @Test func findsAnOfflineMemberByNameAndByKey() throws {
        let members = directory([Entry(key: bob, name: "bob", isOffline: true)])
        for text in ["bob", bob.fingerprint, bob.shortFingerprint.lowercased(), "040G"] {
            #expect(try members.resolve(text, in: .recipients) == bob)
        }
        #expect(try refusal("040", members).contains("not the name"))
        #expect(try refusal("", members).contains("not the name"))
        #expect(try refusal("Bob", members).contains("did you mean 'bob'"))
    }

    @Test(arguments: ["bob", "Bob", "b\u{200b}ob"], [false, true])
    func refusesANameThatTwoMembersHave(name: String, isVerified: Bool) throws {
        let members = directory(
            [Entry(key: bob, name: "bob", isOffline: true), Entry(key: cy, name: name)],
            past: [(bob, "bob", isVerified)]
        )
        let words = try refusal(name, members)
        #expect(
            words.contains(
                "\(bob.shortFingerprint) (bob, \(isVerified ? "verified, " : "")offline)"
            )
        )
        #expect(words.contains(cy.shortFingerprint))
        #expect(members.keyChanges.map(\.fingerprint) == [cy.fingerprint])
        #expect(members.label(of: cy) == "\(name) (\(cy.shortFingerprint))")
        #expect(try members.resolve(cy.shortFingerprint, in: .recipients) == cy)
    }

    @Test(arguments: [true, false])
    func labelsAProgramOnlyIfItBorrowsAnotherPersonsName(isOwn: Bool) {
        let owner = isOwn ? bob : ada
        let members = MemberDirectory(
            [Entry(key: bob, name: "bob"), Entry(key: cy, name: "bob", owner: owner)],
            known: KnownKeys(in: Places(below: "/nonexistent")),
            owners: [cy: owner]
        )
        #expect(members.label(of: cy) == (isOwn ? nil : "bob (\(ada.shortFingerprint))"))
        #expect((members.label(of: bob) == nil) == isOwn)
    }

    @Test(arguments: [false, true])
    func refusesAChangedKeyUntilItIsVerified(wasVerified: Bool) throws {
        let entries = [Entry(key: cy, name: "bob")]
        let words = try refusal("bob", directory(entries, past: [(bob, "bob", wasVerified)]))
        #expect(words.contains("with the key \(bob.shortFingerprint)"))
        #expect(words.contains("use the fingerprint \(cy.shortFingerprint)"))
        let verified = directory(entries, past: [(bob, "bob", wasVerified), (cy, "bob", true)])
        #expect(try verified.resolve("bob", in: .recipients) == cy)
    }

    @Test func aFormerNameDoesNotPassToAnotherKey() throws {
        let renamed = Entry(key: bob, name: "rob")
        let alone = directory([renamed], past: [(bob, "bob", false)])
        #expect(try alone.resolve("rob", in: .recipients) == bob)
        #expect(try refusal("bob", alone).contains("now called 'rob'"))
        let taken = directory([renamed, Entry(key: cy, name: "bob")], past: [(bob, "bob", false)])
        #expect(try refusal("bob", taken).contains("with the key \(bob.shortFingerprint)"))
        let back = directory(
            [Entry(key: bob, name: "bob")],
            past: [(bob, "bob", false), (bob, "rob", false), (cy, "bob", false)]
        )
        #expect(try back.resolve("bob", in: .recipients) == bob)
    }

    @Test func namesAndFingerprintsDoNotStandInForEachOther() throws {
        let named = Entry(key: bob, name: "bob")
        let members = directory([named, Entry(key: cy, name: bob.shortFingerprint)])
        let whole = bob.fingerprint.replacing(" ", with: "")
        #expect(try refusal(bob.shortFingerprint, members).contains(whole))
        let copied = directory([named, Entry(key: cy, name: whole)])
        #expect(try copied.resolve(whole, in: .recipients) == bob)
        let spelled = directory([named], past: [(cy, "040g", false)])
        #expect(try refusal("040g", spelled).contains("with the key \(cy.shortFingerprint)"))
    }

    @Test func aProgramYieldsOnlyToItsOwnNode() throws {
        let node = Entry(key: bob, name: "bob", isOffline: true)
        let own = directory([node, Entry(key: cy, name: "bob", isProgram: true, owner: bob)])
        #expect(try own.resolve("bob", in: .peers) == bob)
        let other = directory([
            node, Entry(key: cy, name: "bob", isProgram: true, owner: ada),
        ])
        #expect(throws: ControlFailure.self) { try other.resolve("bob", in: .peers) }
        #expect(try other.resolve("bob", in: .recipients) == bob)
    }

    @Test func aStoredFileOpensWholeAndSurvivesManyRenames() throws {
        let home = try Home()
        defer { home.remove() }
        let places = Places(below: home.folder)
        try FileManager.default.createDirectory(
            atPath: places.data,
            withIntermediateDirectories: true
        )
        let stored = "\(bob.fingerprint) verified bob  seen\n\(cy.fingerprint) seen cy\n"
        try Data(stored.utf8).write(to: URL(filePath: places.data + "/known-keys"))
        var known = KnownKeys(in: places)
        for number in 0..<2000 { known.note(bob, as: "name \(number)") }
        try known.save()
        known = KnownKeys(in: places)
        #expect(known.isVerified(bob, as: "bob  seen"))
        #expect(known.name(of: bob) == "name 1999")
        #expect(known.holders(of: "cy") == [cy])
    }
}
