import MeshCrypto
import MeshWire
import Testing

@Suite("The datagrams of a lobby") struct LobbyMessageTests {
    private var secrets = SeededSecrets(seed: 1)
    private let identity: Identity
    private let lobby: LobbyKey
    private let guest: LobbyChannel
    private let host: LobbyChannel

    init() throws {
        identity = Identity(from: &secrets)
        lobby = LobbyKey(from: &secrets)
        guest = try #require(LobbyKey(from: &secrets).channel(toLobby: lobby.publicKey))
        host = try #require(lobby.channel(toGuest: guest.guestKey))
    }

    /// The datagram with each byte changed in turn, and at two wrong lengths.
    private func damaged(_ datagram: [UInt8]) -> [[UInt8]] {
        datagram.indices.map { index in
            var copy = datagram
            copy[index] ^= 1
            return copy
        } + [datagram + [0], datagram.dropLast()]
    }

    @Test("a listing reads back, and only as its host has signed it") func listing() {
        var listing = LobbyListing(
            host: identity.nodeID,
            key: lobby.publicKey,
            topic: LobbyListing.topic(of: "chess"),
            port: 9,
            capacity: 4,
            name: String(repeating: "n", count: 64)
        )
        listing.players = 3
        let datagram = listing.encode(signedBy: identity)
        #expect(datagram.count == 256 && LobbyListing(datagram) == listing)
        #expect(damaged(datagram).allSatisfy { LobbyListing($0) == nil })
    }

    @Test("only the lobby that was asked can read a request") mutating func request() {
        let name = String(repeating: "n", count: 64)
        let datagram = guest.sealRequest(of: identity, name: name, from: &secrets)
        #expect(host.openRequest(datagram)?.guest == identity.nodeID)
        #expect(host.openRequest(datagram)?.name == name)
        #expect(damaged(datagram).allSatisfy { host.openRequest($0) == nil })
        #expect(
            LobbyKey(from: &secrets).channel(toGuest: guest.guestKey)?.openRequest(datagram) == nil
        )
        #expect(guest.openAnswer(datagram) == nil)
    }

    @Test("only the guest that has asked can read its link") mutating func answer() {
        let secret = secrets.secret()
        let datagram = host.sealAnswer(.admitted(secret), from: &secrets)
        guard case .admitted(let received)? = guest.openAnswer(datagram) else {
            Issue.record("the answer does not read back")
            return
        }
        #expect(received.equals(secret) && !datagram.contains(secret.bytes.copied))
        #expect(damaged(datagram).allSatisfy { guest.openAnswer($0) == nil })
        #expect(
            LobbyKey(from: &secrets).channel(toLobby: lobby.publicKey)?.openAnswer(datagram) == nil
        )
    }

    @Test("a key of low order opens no channel") func weakKey() {
        #expect(lobby.channel(toGuest: [UInt8](repeating: 0, count: 32)) == nil)
    }
}
