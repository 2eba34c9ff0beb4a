/// Identifies the certificate on which this node's membership rests.
package struct Credential: Sendable {
    let serial: UInt32
    let fingerprint: UInt32

    package init(serial: UInt32, fingerprint: UInt32) {
        (self.serial, self.fingerprint) = (serial, fingerprint)
    }
}

/// The certificates of a key that a member knows to have ended.
///
/// A refusal carries it, so that a node can tell its own removal from a member that has missed its return.
package struct Revocation: Sendable {
    /// As many as fit into the text of a CLOSE frame.
    private static let fingerprintLimit: Int = 13

    private let serial: UInt32
    private let fingerprints: [UInt32]

    /// Covers the certificates up to `serial`, and the first few of `fingerprints`.
    package init(serial: UInt32 = 0, fingerprints: [UInt32] = []) {
        (self.serial, self.fingerprints) = (
            serial, Array(fingerprints.prefix(Self.fingerprintLimit))
        )
    }

    /// Reads ``text``; what is malformed covers nothing.
    init(text: String) {
        let numbers: [UInt32] = text.split(separator: " ").map { UInt32($0, radix: 16) ?? 0 }
        self.init(serial: numbers.first ?? 0, fingerprints: Array(numbers.dropFirst()))
    }

    var text: String {
        ([serial] + fingerprints).map { String($0, radix: 16) }.joined(separator: " ")
    }

    func covers(_ credential: Credential) -> Bool {
        credential.serial <= serial || fingerprints.contains(credential.fingerprint)
    }
}
