// What a client writes to the control socket: lines, payloads and binary batches.
import Glibc
@testable import HuddleControl
import MeshNet

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzRequests(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    var ends: [Int32] = [0, 0]
    precondition(unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends) == 0)
    defer { close(ends[0]) }
    guard let socket = try? UnixConnection(descriptor: ends[1]) else { preconditionFailure() }
    var reader: RequestReader = RequestReader()
    // Two parts make the reader stop in the middle of a request.
    for part in [0..<count / 2, count / 2..<count] where !part.isEmpty {
        _ = unsafe write(ends[0], start?.advanced(by: part.lowerBound), part.count)
        _ = reader.receive(from: socket, expectsEnd: false)
        while !reader.isBroken {
            do { guard try reader.next() != nil else { break } } catch { continue }
        }
    }
    return 0
}
