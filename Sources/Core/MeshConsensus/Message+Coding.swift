import MeshWire

// The manual's Wire Format page lists the codes and their fields.
extension Message {
    /// The whole message.
    func encoded(_ header: MessageHeader) -> [UInt8] {
        var writer: ByteWriter = ByteWriter(capacity: 160)
        func put<each Field: WireEncodable>(_ code: UInt8, _ fields: repeat each Field) {
            writer.write(code)
            header.encode(into: &writer)
            writer.put(repeat each fields)
        }
        switch self {
        case .beacon(let beacon): put(0x01, beacon.epoch)
        case .heartbeat(let beat): put(0x02, beat)
        case .heartbeatAnswer(let beat): put(0x03, beat)
        case .append(let batch): put(0x04, batch)
        case .acknowledgment(let match, let durable): put(0x05, match, durable)
        case .missing(let first): put(0x06, first)
        case .propose(let floor, let command): put(0x07, floor, command)
        case .reply(let reply): put(0x08, reply)
        case .probe(let probe): put(0x09, probe)
        case .probeRequest(let probe): put(0x0a, probe)
        case .probeAnswer(let probe): put(0x0b, probe)
        case .probeFailure(let probe): put(0x0c, probe)
        case .head(let head): put(0x0d, head)
        case .relay(let relay): put(0x0e, relay)
        case .prevote(let listedIn): put(0x10, listedIn)
        case .would(let vote): put(0x11, vote)
        case .prepare(let prepare): put(0x12, prepare.tags, prepare.proof)
        case .promise(let promise): put(0x13, promise)
        case .reject(let promised, let isVeto): put(0x14, promised, isVeto)
        case .fetch(let first, let previousHash): put(0x15, first, previousHash)
        case .entries(let batch): put(0x16, batch)
        case .install(let install): put(0x17, install)
        case .installed(let head, let hash): put(0x18, head, hash)
        case .handover(let successor): put(0x19, successor)
        case .leave: put(0x1a)
        case .leaveAnswer: put(0x1b)
        case .kicked: put(0x1c)
        case .planning: put(0x1e)
        case .join(let join): put(0x20, join)
        case .offer(.delta(let genesis, let index)): put(0x21, UInt8(0), genesis, index)
        case .offer(.manifest(let manifest)): put(0x21, UInt8(1), manifest)
        case .offer(.redirect(let process)): put(0x21, UInt8(2), process)
        case .offer(.refusal(let refusal)): put(0x21, UInt8(3), refusal)
        case .chunk(let chunk): put(0x22, chunk)
        case .chunkRequest(let request): put(0x23, request.position, request.first, request.count)
        case .pageRequest(let digests): put(0x24, digests)
        case .page(let bytes): put(0x25, bytes)
        case .preview(let join): put(0x26, join)
        case .mergeOffer(let offer):
            put(0x28, offer.nonce, offer.echoed, offer.summary, offer.bulk, offer.hasFork)
        case .preparation(let notice): put(0x29, notice.percent, notice.invites)
        case .branch(let branch): put(0x2a, branch)
        case .draft(let branch): put(0x2c, branch)
        case .mergeEnd(let nonce): put(0x2b, nonce)
        case .readIndex(let nonce): put(0x30, nonce)
        case .readAnswer(let nonce, let position): put(0x31, nonce, position)
        }
        return writer.bytes
    }

    /// Reads a whole message; throws unless every byte is as it should be.
    static func decode(_ bytes: RawSpan) throws(WireError) -> (MessageHeader, Message) {
        var reader: ByteReader = ByteReader(bytes)
        let (code, header): (UInt8, MessageHeader) = try (reader.take(), reader.take())
        let message: Message = try reader.takeMessage(code)
        try reader.finish()
        return (header, message)
    }
}

extension ByteReader {
    @_lifetime(self: copy self) fileprivate mutating func takeMessage(
        _ code: UInt8
    ) throws(WireError) -> Message {
        switch code {
        case 0x01: return try .beacon(.init(epoch: take()))
        case 0x02: return try .heartbeat(take())
        case 0x03: return try .heartbeatAnswer(take())
        case 0x04: return try .append(take())
        case 0x05: return try .acknowledgment(match: take(), durable: take())
        case 0x06: return try .missing(from: take())
        case 0x07: return try .propose(floor: take(), take())
        case 0x08: return try .reply(take())
        case 0x09: return try .probe(take())
        case 0x0a: return try .probeRequest(take())
        case 0x0b: return try .probeAnswer(take())
        case 0x0c: return try .probeFailure(take())
        case 0x0d: return try .head(take())
        case 0x0e: return try .relay(take())
        case 0x10: return try .prevote(listedIn: take())
        case 0x11: return try .would(take())
        case 0x12:
            let tags: [UInt64] = try take(atMost: Limits.members)
            return try .prepare(.init(tags: tags, proof: take(atMost: ConsensusLimits.parents)))
        case 0x13: return try .promise(take())
        case 0x14: return try .reject(promised: take(), isVeto: take())
        case 0x15: return try .fetch(from: take(), previousHash: take())
        case 0x16: return try .entries(take())
        case 0x17: return try .install(take())
        case 0x18: return try .installed(head: take(), hash: take())
        case 0x19: return try .handover(to: take())
        case 0x1a: return .leave
        case 0x1b: return .leaveAnswer
        case 0x1c: return .kicked
        case 0x1e: return .planning
        case 0x20: return try .join(take())
        case 0x21:
            switch try read(UInt8.self) {
            case 0: return try .offer(.delta(genesis: take(), index: take()))
            case 1: return try .offer(.manifest(take()))
            case 2: return try .offer(.redirect(take()))
            case 3: return try .offer(.refusal(take()))
            case let kind: throw .unknownType(kind, at: offset - 1)
            }
        case 0x22: return try .chunk(take())
        case 0x23: return try .chunkRequest(.init(position: take(), first: take(), count: take()))
        case 0x24: return try .pageRequest(take(atMost: ConsensusLimits.pagesPerRequest))
        case 0x25: return try .page(readBlob(limit: ConsensusLimits.entriesBytes))
        case 0x26: return try .preview(take())
        case 0x28:
            return try .mergeOffer(
                .init(nonce: take(), echoed: take(), summary: take(), bulk: take(), hasFork: take())
            )
        case 0x29: return try .preparation(.init(percent: take(), invites: take()))
        case 0x2a: return try .branch(take())
        case 0x2b: return try .mergeEnd(nonce: take())
        case 0x2c: return try .draft(take())
        case 0x30: return try .readIndex(nonce: take())
        case 0x31: return try .readAnswer(nonce: take(), take())
        default: throw .unknownType(code, at: 0)
        }
    }
}

/// The header without its first byte, which is the message's code.
extension MessageHeader: WireValue {
    func encode(into writer: inout ByteWriter) {
        let (low, high): (UInt32, UInt16) = (
            UInt32(truncatingIfNeeded: roomTag), UInt16(truncatingIfNeeded: roomTag >> 32)
        )
        writer.put(UInt8(1), flags, sender, receiver, epoch, low, high)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        let version: UInt8 = try reader.take()
        guard version == 1 else { throw .unknownType(version, at: 1) }
        flags = try reader.take()
        guard flags & ~Self.known == 0 else { throw .reserved(at: 2) }
        (sender, receiver, epoch) = try (reader.take(), reader.take(), reader.take())
        roomTag = try UInt64(reader.read(UInt32.self)) | UInt64(reader.read(UInt16.self)) << 32
        if flags & Self.extended != 0 { try reader.skipExtensions() }
        flags &= ~Self.extended
    }
}

extension Message.Heartbeat: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(sequence, commit, head, hasQuorum, promised, sentAt, echoed)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (sequence, commit, head) = try (reader.take(), reader.take(), reader.take())
        (hasQuorum, promised) = try (reader.take(), reader.take())
        (sentAt, echoed) = try (reader.take(), reader.take())
    }
}

extension Message.Append: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(previous, previousHash, commit, entries)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (previous, previousHash, commit) = try (reader.take(), reader.take(), reader.take())
        entries = try reader.take(atMost: ConsensusLimits.entriesPerMessage)
        for (count, entry) in entries.enumerated()
        where entry.position.index <= previous || entry.position.index - previous != count + 1 {
            throw .invalid(at: reader.offset)
        }
    }
}

/// In a message, an entry is a blob.
extension Entry: WireValue {
    func encode(into writer: inout ByteWriter) { writer.writeBlob(bytes) }

    init(reading reader: inout ByteReader) throws(WireError) {
        try self.init(decoding: reader.readBlob(limit: ConsensusLimits.entryBytes))
    }
}

extension Message.Reply.Status: WireValue {}
extension Message.Bulk: WireValue {}

extension Message.Reply: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(sequence, status, position, isPrimary, result)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (sequence, status) = try (reader.take(), reader.take())
        (position, isPrimary) = try (reader.take(), reader.take())
        result = try reader.readBlob(limit: ConsensusLimits.resultBytes)
    }
}

extension Message.Probe: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(nonce, target) }

    init(reading reader: inout ByteReader) throws(WireError) {
        nonce = try reader.take()
        target = try reader.take()
    }
}

extension SignedHead: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(epoch, index, hash)
        writer.write(signature)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (epoch, index, hash) = try (reader.take(), reader.take(), reader.take())
        signature = try reader.readBytes(Command.signatureBytes)
    }
}

extension Message.Relay: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(origin, target, counter, isDeaf, inner)
        writer.write(signature)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (origin, target, counter) = try (reader.take(), reader.take(), reader.take())
        isDeaf = try reader.take()
        inner = try reader.readBlob(limit: ConsensusLimits.relayedBytes)
        signature = try reader.readBytes(Command.signatureBytes)
    }
}

extension Message.Would: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(yes, lastView, listedIn, promised) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (yes, lastView) = try (reader.take(), reader.take())
        (listedIn, promised) = try (reader.take(), reader.take())
    }
}

extension Message.Promise: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(lastView, head, headHash, ability, primary, required)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (lastView, head, headHash) = try (reader.take(), reader.take(), reader.take())
        ability = try reader.take()
        primary = try reader.take()
        required = try reader.take(atMost: ConsensusLimits.requiredConfigurations)
    }
}

extension Message.Install: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(previous, previousHash, entry, merge) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (previous, previousHash) = try (reader.take(), reader.take())
        (entry, merge) = try (reader.take(), reader.take())
    }
}

extension Message.Head: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(index, hash) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (index, hash) = try (reader.take(), reader.take())
    }
}

extension Message.Join: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(ability, heads) }

    init(reading reader: inout ByteReader) throws(WireError) {
        ability = try reader.take()
        heads = try reader.take(atMost: ConsensusLimits.heads)
    }
}

extension Message.Manifest: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(genesis, genesisPolicy, position, hash, byteCount, chunkBytes, digest)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        genesis = try reader.take()
        genesisPolicy = try reader.take()
        position = try reader.take()
        (hash, byteCount) = try (reader.take(), reader.take())
        (chunkBytes, digest) = try (reader.take(), reader.take())
    }
}

extension Message.Chunk: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(position, index, bytes) }

    init(reading reader: inout ByteReader) throws(WireError) {
        (position, index) = try (reader.take(), reader.take())
        bytes = try reader.readBlob(limit: ConsensusLimits.entriesBytes)
    }
}

/// A process stores its pending branch in this encoding too.
extension Message.Branch: WireValue {
    func encode(into writer: inout ByteWriter) {
        writer.put(nonce, echoed, epoch, head, members, views, buried, estranged, origins)
        writer.put(commands, isComplete, base, state)
        absences.append(to: &writer)
    }

    init(reading reader: inout ByteReader) throws(WireError) {
        (nonce, echoed, epoch) = try (reader.take(), reader.take(), reader.take())
        (head, members) = try (reader.take(), Member.readList(&reader))
        views = try reader.take(atMost: ConsensusLimits.lineage)
        buried = try reader.take(atMost: ConsensusLimits.tombstones, where: <)
        estranged = try reader.take(atMost: ConsensusLimits.estranged)
        origins = try reader.take(atMost: ConsensusLimits.origins)
        commands = try reader.take(atMost: ConsensusLimits.mergedCommands)
        (isComplete, base) = try (reader.take(), reader.take())
        state = try reader.readBlob(limit: ConsensusLimits.snapshotBytes)
        absences = try Absences(endOf: &reader)
    }
}

extension Message.Branch.State: WireValue {
    func encode(into writer: inout ByteWriter) { writer.put(position, bytes) }

    init(reading reader: inout ByteReader) throws(WireError) {
        position = try reader.take()
        bytes = try reader.readBlob(limit: ConsensusLimits.snapshotBytes)
    }
}
