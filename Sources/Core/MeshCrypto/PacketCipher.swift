import MeshWire

/// Seals and opens the packets of one direction with the cipher that their suite and size select.
///
/// The two ciphers of ``Suite/aegis256`` have independent keys. The caller owns the counter.
struct PacketCipher: ~Copyable {
    private let overhead: PacketOverhead
    private let shortTag: ShortTagCipher
    private let longTag: AEGISCipher?

    /// Creates the ciphers of a suite; `key` derives a key of 32 bytes for each.
    init(_ suite: Suite, slab: SecretSlab?, key: (Suite) -> SecretBytes) {
        overhead = PacketOverhead(suite)
        let short: Suite = suite == .aegis256 ? .aes256GCM : suite
        shortTag = ShortTagCipher(short, key: key(short), slab: slab)
        longTag = suite == .aegis256 ? AEGISCipher(key: key(suite), slab: slab) : nil
        assert(overhead.hasLongTag(plaintextBytes: .max) == (suite == .aegis256))
    }

    /// Appends a datagram: the header, the ciphertext and the tag.
    @inline(__always)
    func seal(_ plaintext: RawSpan, under header: DataHeader, into buffer: inout [UInt8]) {
        if overhead.hasLongTag(plaintextBytes: plaintext.byteCount) {
            longTag?.seal(plaintext, under: header, into: &buffer)
        } else {
            shortTag.seal(plaintext, under: header, into: &buffer)
        }
    }

    /// Returns a copy of an authentic datagram's plaintext.
    func plaintext(of datagram: RawSpan) -> [UInt8]? {
        guard let header = DataHeader(datagram) else { return nil }
        var scratch: [UInt8] = []
        return open(datagram, counter: header.counter, into: &scratch).map { Array(scratch[..<$0]) }
    }

    /// Opens a datagram into the front of `scratch`, and returns the plaintext's size if it is authentic.
    @inline(__always)
    func open(_ datagram: RawSpan, counter: UInt64, into scratch: inout [UInt8]) -> Int? {
        let body: Int = datagram.byteCount - DataHeader.byteCount
        guard overhead.hasLongTag(datagramBytes: datagram.byteCount) else {
            return shortTag.open(datagram, counter: counter, into: &scratch)
                ? body - Sodium.tagBytes : nil
        }
        return longTag?.open(datagram, counter: counter, into: &scratch) == true
            ? body - AEGISCipher.tagBytes : nil
    }
}
