import CSodium
import MeshWire

/// Seals and opens the packets of one direction with libsodium's AEGIS-256.
///
/// The nonce is the counter, little-endian, and 24 zero bytes. The associated data is the header.
/// Every pointer comes from a span or an array whose length is checked here.
@safe
struct AEGISCipher: ~Copyable {
    /// The 32 bytes of a nonce.
    typealias Nonce = InlineArray<4, UInt64>

    static let tagBytes: Int = 32

    private let key: SecretBytes

    /// Copies a key of 32 bytes; ``Sodium/hasAEGIS`` must be true.
    init(key: borrowing SecretBytes, slab: SecretSlab?) {
        precondition(key.count == 32, "a traffic key has 32 bytes")
        precondition(Sodium.hasAEGIS, "AEGIS-256 was chosen, but is not available")
        self.key = SecretBytes(key.bytes, in: slab)
    }

    /// Appends a datagram: the header, the ciphertext and the tag.
    func seal(_ plaintext: RawSpan, under header: DataHeader, into buffer: inout [UInt8]) {
        buffer.append(littleEndian: header.word)
        let associated: InlineArray<1, UInt128> = [header.word.littleEndian]
        unsafe encrypt(
            plaintext,
            associated: associated.span.bytes,
            nonce: Self.nonce(header.counter),
            into: &buffer
        )
    }

    /// Opens a datagram into the front of `scratch`, and returns whether it is authentic.
    func open(_ datagram: RawSpan, counter: UInt64, into scratch: inout [UInt8]) -> Bool {
        decrypt(
            datagram.extracting(droppingFirst: DataHeader.byteCount),
            associated: datagram.extracting(first: DataHeader.byteCount),
            nonce: Self.nonce(counter),
            into: &scratch
        )
    }

    /// Appends the ciphertext and the tag.
    func encrypt(
        _ plaintext: RawSpan,
        associated: RawSpan,
        nonce: Nonce,
        into buffer: inout [UInt8]
    ) {
        let size: Int = plaintext.byteCount + Self.tagBytes
        buffer.append(addingCapacity: size) { output in
            unsafe output.withUnsafeMutableBufferPointer { room, count in
                guard let target = room.baseAddress else { return }
                count = size
                unsafe plaintext.withPointer { source, length in
                    unsafe withInputs(associated, nonce) { associatedBytes, nonce, key in
                        _ = unsafe crypto_aead_aegis256_encrypt(
                            target,
                            nil,
                            source,
                            UInt64(length),
                            associatedBytes,
                            UInt64(associated.byteCount),
                            nil,
                            nonce,
                            key
                        )
                    }
                }
            }
        }
    }

    /// Decrypts into the front of `scratch`, which grows if necessary; a wrong tag leaves zeros there.
    func decrypt(
        _ sealed: RawSpan,
        associated: RawSpan,
        nonce: Nonce,
        into scratch: inout [UInt8]
    ) -> Bool {
        guard sealed.byteCount >= Self.tagBytes else { return false }
        // At least one byte, so that the buffer has an address.
        let size: Int = max(sealed.byteCount - Self.tagBytes, 1)
        if scratch.count < size { scratch = [UInt8](repeating: 0, count: size) }
        return unsafe scratch.withUnsafeMutableBufferPointer { room in
            guard let target = room.baseAddress else { return false }
            return unsafe sealed.withPointer { source, length in
                unsafe withInputs(associated, nonce) { associatedBytes, nonce, key in
                    unsafe crypto_aead_aegis256_decrypt(
                        target,
                        nil,
                        nil,
                        source,
                        UInt64(length),
                        associatedBytes,
                        UInt64(associated.byteCount),
                        nonce,
                        key
                    ) == 0
                }
            }
        }
    }

    private static func nonce(_ counter: UInt64) -> Nonce { [counter.littleEndian, 0, 0, 0] }

    /// Lends the associated data, the nonce and the key.
    @unsafe
    private func withInputs<Result>(
        _ associated: RawSpan,
        _ nonce: Nonce,
        _ body: (UnsafePointer<UInt8>, UnsafePointer<UInt8>, UnsafePointer<UInt8>) -> Result
    ) -> Result {
        unsafe associated.withPointer { associated, _ in
            unsafe nonce.span.bytes.withPointer { nonce, _ in
                unsafe key.bytes.withPointer { key, _ in unsafe body(associated, nonce, key) }
            }
        }
    }
}
