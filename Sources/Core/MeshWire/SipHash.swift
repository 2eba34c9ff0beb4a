import CSodium

/// SipHash-2-4 with a 64-bit result, from libsodium.
///
/// For names of random streams and for trace hashes: short, equal on every machine, and not for
/// secrets.
package enum SipHash {
    /// The 16 bytes of a key, as two little-endian words.
    package typealias Key = (UInt64, UInt64)

    /// The bytes 00 01 … 0f.
    package static let fixedKey: Key = (0x0706_0504_0302_0100, 0x0f0e_0d0c_0b0a_0908)

    package static func hash(_ bytes: RawSpan, key: Key = fixedKey) -> UInt64 {
        var result: UInt64 = 0
        let keyWords: Key = (key.0.littleEndian, key.1.littleEndian)
        // The function reads 16 bytes of key and writes 8 bytes. It needs no `sodium_init`.
        unsafe withUnsafeMutableBytes(of: &result) { output in
            unsafe withUnsafeBytes(of: keyWords) { key in
                unsafe bytes.withUnsafeBytes { input in
                    guard let output = output.baseAddress, let key = key.baseAddress else { return }
                    _ = unsafe crypto_shorthash_siphash24(
                        output,
                        input.baseAddress ?? key,
                        UInt64(input.count),
                        key
                    )
                }
            }
        }
        return UInt64(littleEndian: result)
    }

    package static func hash(_ bytes: some Sequence<UInt8>) -> UInt64 {
        let array: [UInt8] = Array(bytes)
        return hash(array.raw)
    }

    /// The hash of the words' little-endian bytes, followed by `suffix`.
    package static func hash(words: [UInt64], suffix: [UInt8] = [], key: Key = fixedKey) -> UInt64 {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(8 * words.count + suffix.count)
        for word in words { bytes.append(littleEndian: word) }
        bytes += suffix
        return hash(bytes.raw, key: key)
    }
}
