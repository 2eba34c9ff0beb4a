// The parsers of a room's record and of the log beside its database.
@testable import HuddleStorage

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzStorage(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes: [UInt8] = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    _ = try? RecordState(decoding: bytes)
    guard let write = try? LoggedWrite(decoding: bytes) else { return 0 }
    let again: LoggedWrite? = try? LoggedWrite(decoding: write.encoded)
    precondition(again?.encoded == write.encoded, "a write reads back")
    return 0
}
