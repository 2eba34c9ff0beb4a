// The parsers of experiment files and of requests on the control socket.
import Huddle
import HuddleClient
import HuddleControl
import HuddleLab

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzJSON(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes: [UInt8] = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    _ = try? Experiment(parsing: String(decoding: bytes, as: UTF8.self))
    _ = try? RequestTable.decode(JSON(parsing: bytes, uniqueKeys: true), line: bytes, payloads: [])
    return 0
}
