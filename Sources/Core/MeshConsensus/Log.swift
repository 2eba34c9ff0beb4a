import MeshWire

/// What an entry of the log says.
enum EntryBody: Hashable, Sendable {
    /// The first entry of a view.
    case view(View)
    /// A command of a member.
    case command(Command)
    /// What became of a branch that the view before it took in; stands right behind its view entry.
    case merge(MergeRecord)
    /// Only in the logs of earlier versions; see ``Unconfirmed``.
    case noop
    /// A page for the next merge entry; its bytes follow the entry's position.
    case page
}

/// One entry of the log.
///
/// The bytes, little-endian: kind u8 (1 view, 2 command, 3 merge, 5 noop, 6 page; 4 trim is reserved) ·
/// epoch 16 · index u64 · body. The chain: `hash[i] = H(hash[i-1] ‖ bytes[i])`.
struct Entry: Hashable, Sendable {
    /// Kind and position.
    private static let headerBytes: Int = 25

    var position: Position
    var body: EntryBody
    var bytes: [UInt8]
    /// The hash of the chain up to here; set when a log takes the entry.
    var hash: Digest = .zero
    /// Whether this process has verified the command's signature.
    var isVerified = false
    private var decodedPage: (any Page)?

    init(position: Position, body: EntryBody) {
        self.position = position
        self.body = body
        var writer = ByteWriter(capacity: 256)
        switch body {
        case .view(let view): writer.put(UInt8(1), position, view)
        case .command(let command): writer.put(UInt8(2), position, command)
        case .merge(let record): writer.put(UInt8(3), position, record)
        case .noop: writer.put(UInt8(5), position)
        case .page: writer.put(UInt8(6), position)
        }
        bytes = writer.bytes
    }

    init(position: Position, page: any Page) {
        self.init(position: position, body: .page)
        bytes += page.bytes
        decodedPage = page
    }

    static func == (left: Entry, right: Entry) -> Bool {
        left.bytes == right.bytes && left.hash == right.hash
    }

    func hash(into hasher: inout Hasher) { hasher.combine(bytes) }

    /// Decodes an entry that fills `bytes` exactly.
    init(decoding bytes: [UInt8]) throws(WireError) {
        var reader = ByteReader(bytes.raw)
        let kind: UInt8 = try reader.read()
        position = try reader.readPosition()
        switch kind {
        case 1:
            let view: View = try reader.take()
            guard view.start == position else { throw .invalid(at: 1) }
            body = .view(view)
        case 2: body = .command(try Command(reading: &reader))
        case 3: body = .merge(try MergeRecord(reading: &reader))
        case 5: body = .noop
        case 6:
            body = .page
            try reader.require(max(reader.remaining, 1))
            reader.advance(reader.remaining)
        default: throw .unknownType(kind, at: 0)
        }
        try reader.finish()
        self.bytes = bytes
    }

    /// Returns the page, if the entry is a valid one.
    func page(of machine: any StateMachine) -> (any Page)? {
        guard case .page = body else { return nil }
        return decodedPage ?? (try? machine.page(decoding: Array(bytes[Self.headerBytes...])))
    }

    mutating func decodePage(for machine: any StateMachine) { decodedPage = page(of: machine) }

    /// The command, if it is one.
    var command: Command? {
        if case .command(let command) = body { command } else { nil }
    }
}

extension Sequence<Entry> {
    var byteCount: Int { reduce(0) { $0 + $1.bytes.count } }
}

/// The hash-chained log from a base on; entries before the base are compacted away.
struct Log: Sendable {
    private(set) var base: Position
    private(set) var baseHash: Digest
    private(set) var entries: [Entry] = []
    private(set) var byteCount = 0

    /// An empty log that continues `base`.
    init(base: Position, hash: Digest) {
        self.base = base
        baseHash = hash
    }

    /// Creates an empty log that continues a state.
    init(after state: Replica) { self.init(base: state.applied, hash: state.appliedHash) }

    /// Indexes from the network are below this, so that arithmetic on them cannot overflow.
    static let indexLimit: UInt64 = 1 << 62

    /// The last entry's index.
    var head: UInt64 { base.index &+ UInt64(entries.count) }
    // Each of these projects a field, so that no entry with its arrays is copied.
    var headPosition: Position {
        entries.isEmpty ? base : entries[entries.count - 1].position
    }
    var headHash: Digest { entries.isEmpty ? baseHash : entries[entries.count - 1].hash }

    /// The entry at `index`, unless it is compacted or not there yet.
    subscript(index: UInt64) -> Entry? {
        guard index > base.index, index <= head else { return nil }
        return entries[Int(index - base.index) - 1]
    }

    /// The chain's hash at `index`, known from the base to the head.
    func hash(at index: UInt64) -> Digest? {
        guard index > base.index, index <= head else {
            return index == base.index ? baseHash : nil
        }
        return entries[Int(index - base.index) - 1].hash
    }

    func position(at index: UInt64) -> Position? {
        guard index > base.index, index <= head else { return index == base.index ? base : nil }
        return entries[Int(index - base.index) - 1].position
    }

    /// Returns the entries after `index`, as far as the log has them.
    func entries(after index: UInt64) -> ArraySlice<Entry> {
        entries.suffix(Int(head - min(max(index, base.index), head)))
    }

    /// Whether the log holds this point of a chain.
    func holds(_ index: UInt64, _ hash: Digest) -> Bool {
        self.hash(at: index) == hash
    }

    /// Appends an entry whose index is the next one.
    mutating func append(_ entry: Entry, digest: (_ bytes: [UInt8]) -> Digest) {
        precondition(entry.position.index == head + 1, "entries are appended in order")
        var entry = entry
        var link = ByteWriter(capacity: 32 + entry.bytes.count)
        link.write(headHash)
        link.write(entry.bytes)
        entry.hash = digest(link.bytes)
        byteCount += entry.bytes.count
        entries.append(entry)
    }

    /// Appends a log that begins at this one's head, without hashing its entries again.
    mutating func append(contentsOf other: Log) {
        precondition(
            other.base.index == head && other.baseHash == headHash,
            "it continues this log"
        )
        entries += other.entries
        byteCount += other.byteCount
    }

    /// Appends a batch's new entries up to the index `last`, if its chain passes through this log's head.
    mutating func extend(
        with batch: Message.Append,
        through last: UInt64,
        digest: ([UInt8]) -> Digest
    ) {
        // The sender may have changed its branch since it sent the entries that overlap.
        var overlap: Log = Log(
            base: Position(epoch: .zero, index: batch.previous),
            hash: batch.previousHash
        )
        for entry in batch.entries where overlap.head < head && overlap.accepts(entry) {
            overlap.append(entry, digest: digest)
        }
        guard overlap.holds(head, headHash) else { return }
        for entry in batch.entries where head < last && accepts(entry) {
            append(entry, digest: digest)
        }
    }

    /// Returns an empty log that continues this one at `index`.
    func empty(at index: UInt64) -> Log? {
        guard let position = position(at: index), let hash = hash(at: index) else { return nil }
        return Log(base: position, hash: hash)
    }

    /// Returns the last index that both logs share, or this log's base if it lacks the other's.
    func fork(from other: Log) -> UInt64 {
        guard holds(other.base.index, other.baseHash) else { return base.index }
        return other.base.index
            + UInt64(other.entries.prefix { holds($0.position.index, $0.hash) }.count)
    }

    /// Cuts everything after `index`.
    mutating func truncate(after index: UInt64) {
        precondition(index >= base.index, "the base is never cut")
        while head > index {
            byteCount -= entries.removeLast().bytes.count
        }
    }

    /// Forgets every entry up to `index`, which becomes the base.
    mutating func compact(through index: UInt64) {
        guard let entry = self[index] else { return }
        let count = Int(index - base.index)
        for dropped in entries.prefix(count) { byteCount -= dropped.bytes.count }
        entries.removeFirst(count)
        base = entry.position
        baseHash = entry.hash
    }

    mutating func markVerified(_ index: UInt64) {
        guard index > base.index, index <= head else { return }
        entries[Int(index - base.index) - 1].isVerified = true
    }

    /// Whether the chain fits: the next index, and an epoch that does not fall.
    func accepts(_ entry: Entry) -> Bool {
        entry.position.index == head &+ 1 && entry.position.epoch >= headPosition.epoch
    }
}
