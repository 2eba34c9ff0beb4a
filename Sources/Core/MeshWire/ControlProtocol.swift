/// The protocols that exchange datagrams in CONTROL frames.
package enum ControlProtocol: UInt8, Sendable {
    case consensus = 1
    case clock, directory, directoryQuery, rosterDigest
}
