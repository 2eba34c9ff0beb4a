// The datagrams of a lobby all have 256 bytes, so that no answer is larger than its request:
//
//   listing  24 · version · 01 · 0 × 5 · body 184 · signature 64
//     body   host 32 · lobby key 32 · topic 32 · port u16 · players u8 · capacity u8 · name · zeros
//   request  24 · version · 02 · 0 × 5 · guest key 32 · nonce 24 · sealed 176 · tag 16
//     sealed body 112 · signature 64
//     body   guest 32 · name · zeros
//   answer   24 · version · 03 · 0 × 5 · guest key 32 · nonce 24 · sealed 176 · tag 16
//     sealed verdict u8 · link secret 32 · zeros
package import MeshWire

/// What a lobby's datagram is, which its third byte says.
package enum LobbyMessageKind: UInt8, Sendable {
    case listing = 1
    case request, answer

    fileprivate static let headerBytes: Int = 8

    package init?(of datagram: [UInt8]) {
        guard datagram.count == MessageType.lobby.byteCount, let kind = Self(rawValue: datagram[2]),
            datagram.starts(with: kind.header)
        else { return nil }
        self = kind
    }

    fileprivate var header: [UInt8] {
        [MessageType.lobby.rawValue, MessageType.version, rawValue, 0, 0, 0, 0, 0]
    }
}

/// The public description of an open lobby, which its host signs.
package struct LobbyListing: Hashable, Sendable {
    /// The most bytes of a room's or a guest's name.
    package static let nameBytes: Int = 64
    private static let bodyBytes: Int = 184

    package let host: NodeID
    /// The X25519 key of this lobby, to which guests seal their requests.
    package let key: [UInt8]
    /// The hash of the application's name.
    package let topic: Digest
    package let port: UInt16
    package let capacity: UInt8
    package let name: String
    package var players: UInt8 = 0

    package init(
        host: NodeID,
        key: [UInt8],
        topic: Digest,
        port: UInt16,
        capacity: UInt8,
        name: String
    ) {
        assert(name.utf8.count <= Self.nameBytes)
        self.host = host
        self.key = key
        self.topic = topic
        self.port = port
        self.capacity = capacity
        self.name = name
    }

    /// Reads a listing; returns `nil` if it is malformed or its host has not signed it.
    package init?(_ datagram: [UInt8]) {
        guard LobbyMessageKind(of: datagram) == .listing else { return nil }
        let body: [UInt8] = Array(
            datagram.dropFirst(LobbyMessageKind.headerBytes).prefix(Self.bodyBytes)
        )
        guard let listing = try? Self.decode(body),
            Signature(datagram.suffix(Signature.byteCount))?
                .isValid(.listing, room: .zero, body, by: listing.host) == true
        else { return nil }
        self = listing
    }

    package static func topic(of application: String) -> Digest {
        Hash.digest(.lobbyTopic, Array(application.utf8))
    }

    package func encode(signedBy identity: Identity) -> [UInt8] {
        assert(identity.nodeID == host)
        var writer: ByteWriter = ByteWriter(capacity: Self.bodyBytes)
        writer.write(host)
        writer.write(key)
        writer.write(topic)
        writer.write(port)
        writer.write(players)
        writer.write(capacity)
        writer.writeString(name)
        let body: [UInt8] = writer.bytes.padded(to: Self.bodyBytes)
        return LobbyMessageKind.listing.header + body
            + identity.sign(.listing, room: .zero, body).bytes
    }

    private static func decode(_ body: [UInt8]) throws(WireError) -> LobbyListing {
        var reader: ByteReader = ByteReader(body.raw)
        let host: NodeID = try reader.read()
        let key: [UInt8] = try reader.readBytes(LobbyKey.byteCount)
        let topic: Digest = try reader.read()
        let port: UInt16 = try reader.read()
        let players: UInt8 = try reader.read()
        var listing: LobbyListing = LobbyListing(
            host: host,
            key: key,
            topic: topic,
            port: port,
            capacity: try reader.read(),
            name: try reader.readString(limit: nameBytes)
        )
        listing.players = players
        return listing
    }
}

/// What a host answers to a request.
package enum LobbyVerdict: Sendable {
    /// The application has not decided yet.
    case pending
    case declined
    case full
    /// Carries the secret of a single-use link.
    case admitted(Secret)
}

/// An X25519 key pair for one lobby, or for one request to a lobby.
package struct LobbyKey: Sendable {
    fileprivate static let byteCount: Int = 32

    package let publicKey: [UInt8]
    private let secret: Secret

    package init(from source: inout some SecretSource) {
        let bytes: SecretBytes = source.secretBytes(Self.byteCount)
        publicKey = Sodium.publicKey(bytes)
        secret = Secret(bytes)
    }

    /// Returns the guest's end of a channel, or `nil` if the lobby's key is invalid.
    package func channel(toLobby key: [UInt8]) -> LobbyChannel? {
        channel(peer: key, lobby: key, guest: publicKey)
    }

    /// Returns the host's end of a channel, or `nil` if the guest's key is invalid.
    package func channel(toGuest key: [UInt8]) -> LobbyChannel? {
        channel(peer: key, lobby: publicKey, guest: key)
    }

    private func channel(peer: [UInt8], lobby: [UInt8], guest: [UInt8]) -> LobbyChannel? {
        guard let product = Sodium.agree(SecretBytes(secret.bytes), peer.raw) else { return nil }
        let keys: [UInt8] = lobby + guest
        let shared: Secret = Secret(Hash.derive(.lobbyChannel, key: product.bytes, keys.raw))
        return LobbyChannel(guestKey: guest, lobbyKey: lobby, shared: shared)
    }
}

/// Seals one guest's request and the answers to it.
package struct LobbyChannel: Sendable {
    private static let nonceBytes: Int = 24
    private static let sealedBytes: Int = 176
    private static let bodyBytes: Int = sealedBytes - Signature.byteCount
    private static let prefixBytes: Int = LobbyMessageKind.headerBytes + LobbyKey.byteCount

    /// Names the request.
    package let guestKey: [UInt8]
    fileprivate let lobbyKey: [UInt8]
    fileprivate let shared: Secret

    /// Returns the key that a request or an answer names.
    package static func guestKey(in datagram: [UInt8]) -> [UInt8] {
        Array(datagram.dropFirst(LobbyMessageKind.headerBytes).prefix(LobbyKey.byteCount))
    }

    /// The signature covers both keys, so nobody can ask in another node's name or reuse its request.
    package func sealRequest(
        of identity: Identity,
        name: String,
        from source: inout some SecretSource
    ) -> [UInt8] {
        assert(name.utf8.count <= LobbyListing.nameBytes)
        var writer: ByteWriter = ByteWriter(capacity: Self.bodyBytes)
        writer.write(identity.nodeID)
        writer.writeString(name)
        let body: [UInt8] = writer.bytes.padded(to: Self.bodyBytes)
        let signature: Signature = identity.sign(.joinRequest, room: .zero, signed(body))
        return seal(body + signature.bytes, as: .request, from: &source)
    }

    package func openRequest(_ datagram: [UInt8]) -> (guest: NodeID, name: String)? {
        guard let opened = open(datagram, as: .request) else { return nil }
        let body: [UInt8] = Array(opened.prefix(Self.bodyBytes))
        var reader: ByteReader = ByteReader(body.raw)
        guard let guest: NodeID = try? reader.read(),
            let name = try? reader.readString(limit: LobbyListing.nameBytes),
            Signature(opened.suffix(Signature.byteCount))?
                .isValid(.joinRequest, room: .zero, signed(body), by: guest) == true
        else { return nil }
        return (guest, name)
    }

    package func sealAnswer(
        _ verdict: LobbyVerdict,
        from source: inout some SecretSource
    ) -> [UInt8] {
        let body: [UInt8] =
            switch verdict {
            case .pending: [0]
            case .declined: [1]
            case .full: [2]
            case .admitted(let secret): [3] + secret.bytes.copied
            }
        return seal(body.padded(to: Self.sealedBytes), as: .answer, from: &source)
    }

    package func openAnswer(_ datagram: [UInt8]) -> LobbyVerdict? {
        guard let body = open(datagram, as: .answer) else { return nil }
        return switch body[0] {
        case 0: .pending
        case 2: .full
        case 3: .admitted(Secret(body.raw.extracting(1..<33)))
        default: .declined
        }
    }

    private func signed(_ body: [UInt8]) -> [UInt8] { lobbyKey + guestKey + body }

    private func seal(
        _ plaintext: [UInt8],
        as kind: LobbyMessageKind,
        from source: inout some SecretSource
    ) -> [UInt8] {
        assert(plaintext.count == Self.sealedBytes)
        let prefix: [UInt8] = kind.header + guestKey
        let nonce: [UInt8] = source.bytes(Self.nonceBytes)
        let sealed: [UInt8]? = Sodium.sealExtended(
            plaintext.raw,
            data: prefix.raw,
            nonce: nonce.raw,
            key: shared.bytes
        )
        return prefix + nonce + (sealed ?? [])
    }

    private func open(_ datagram: [UInt8], as kind: LobbyMessageKind) -> [UInt8]? {
        guard LobbyMessageKind(of: datagram) == kind else { return nil }
        let start: Int = Self.prefixBytes + Self.nonceBytes
        return Sodium.openExtended(
            datagram.raw.extracting(start..<datagram.count),
            data: datagram.raw.extracting(0..<Self.prefixBytes),
            nonce: datagram.raw.extracting(Self.prefixBytes..<start),
            key: shared.bytes
        )
    }
}

extension [UInt8] {
    fileprivate func padded(to size: Int) -> [UInt8] {
        self + repeatElement(0, count: size - count)
    }
}
