// What a client writes to the control socket: lines, payloads and binary batches.
import Glibc
@testable import HuddleControl
@testable import MeshNet

/// The entry point of libFuzzer.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzzRequests(_ start: UnsafePointer<UInt8>?, _ count: Int) -> CInt {
    var ends: [Int32] = [0, 0]
    let kind: Int32 = Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue)
    let result: Int32 = unsafe socketpair(AF_UNIX, kind, 0, &ends)
    guard result == 0, let socket = try? UnixConnection(Descriptor("socketpair", ends[1])) else {
        preconditionFailure("cannot make a pair of sockets")
    }
    defer { close(ends[0]) }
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
