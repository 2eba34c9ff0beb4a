// The parsers of what people type or save.
import MeshCrypto
import MeshFaults
import MeshScenarios
import MeshSimulator
import MeshWire

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzText(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes: [UInt8] = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    let text: String = String(decoding: bytes, as: UTF8.self)
    _ = (InviteLink(text), InviteCode(text), SocketAddress(text), NodeID(fingerprint: text))
    _ = Fence(text)
    _ = try? LinkConditions(parsing: text)
    _ = try? Scenario(parsing: text)
    _ = try? RunScript(parsing: text)
    return 0
}
