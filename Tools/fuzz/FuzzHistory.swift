// The reader of histories, and the built-in checkers behind it.
import HuddleLab

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzHistory(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    let bytes: [UInt8] = unsafe Array(UnsafeBufferPointer(start: start, count: count))
    let text: String = String(decoding: bytes, as: UTF8.self)
    for model in HistoryModel.allCases { _ = try? model.judge(text, name: "").witnessLines }
    return 0
}
