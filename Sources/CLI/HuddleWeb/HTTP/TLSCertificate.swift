import CGnuTLS
import Foundation
package import Huddle
import HuddleClient
package import HuddleConsole
import MeshStore
import MeshWire

/// A TLS certificate chain and its private key, in PEM.
///
/// The calls into GnuTLS are safe because they keep no pointer, and get buffers of the stated sizes.
package struct TLSCertificate: Sendable {
    private static let validDays: UInt32 = 397
    private static let renewalSeconds: Double = 365 * 86_400

    let chain: String
    let key: String
    /// The SHA-256 of the certificate, as browsers show it.
    package let fingerprint: String

    package init(chainFile: String, keyFile: String) throws(Failure) {
        (chain, key) = (try Self.read(chainFile), try Self.read(keyFile))
        var digest: [UInt8] = Array(repeating: 0, count: 32)
        let code: Int32 = unsafe huddle_tls_inspect(chain, key, &digest)
        try Self.check(code, "\(chainFile) and \(keyFile) are not a PEM certificate and its key")
        fingerprint = digest.map { hexadecimal([$0]).uppercased() }.joined(separator: ":")
    }

    /// Loads the user's self-signed certificate, or generates one.
    ///
    /// Reusing it spares guests a new warning.
    package init(selfSignedIn places: Places) throws(Failure) {
        let path: String = places.data + "/web.pem"
        if case .file(_, let seconds)? = try? FilePath(path).kind(),
            Date().timeIntervalSince1970 - Double(seconds) < Self.renewalSeconds,
            let stored = try? TLSCertificate(chainFile: path, keyFile: path)
        {
            self = stored
            return
        }
        var pem: [CChar] = Array(repeating: 0, count: 4096)
        let code: Int32 = unsafe huddle_tls_generate(
            "\(hostName()).local",
            Self.validDays,
            &pem,
            4095
        )
        try Self.check(code, "cannot generate a certificate")
        makeDirectories(places.data)
        let temporary: String = "\(path).\(randomToken())"
        try OpenFile(creating: FilePath(temporary)).write(pem.prefix { $0 != 0 }.map(UInt8.init))
        defer { unsafe rename(temporary, path) }
        try self.init(chainFile: temporary, keyFile: temporary)
    }

    private static func read(_ path: String) throws(Failure) -> String {
        do {
            return String(decoding: try FilePath(path).resolved().read(1 << 18), as: UTF8.self)
        } catch {
            throw Failure(
                "file",
                "cannot read \(path): \(systemMessage(error.code))",
                exit: ExitCode.usage
            )
        }
    }

    private static func check(_ code: Int32, _ action: String) throws(Failure) {
        guard code < 0 else { return }
        let reason: String = unsafe String(cString: gnutls_strerror(code))
        throw Failure("certificate", "\(action): \(reason)", exit: ExitCode.usage)
    }
}
