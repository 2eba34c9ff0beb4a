package import MeshWire

/// A recorded link in Mahimahi's format: the milliseconds at which 1,500 bytes may pass.
///
/// The trace repeats, with its last time as the period.
package struct LinkTrace: Hashable, Sendable {
    package static let opportunityBytes: Int = 1500
    package static let byteLimit: Int = 16 << 20
    /// One day, in milliseconds.
    private static let timeLimit: Int = 86_400_000

    package let name: String
    /// When the trace begins; `nil` for the first datagram of each link.
    package var origin: Instant?
    private let times: [Int32]

    /// Reads one time per line; blank lines and comments that begin with `#` are skipped.
    package init(name: String, parsing bytes: [UInt8]) throws(FaultSyntaxError) {
        var times: [Int32] = []
        var (start, number): (Int, Int) = (0, 0)
        func error(_ reason: String) -> FaultSyntaxError {
            FaultSyntaxError(key: "trace", reason: "\(name):\(max(number, 1)): \(reason)")
        }
        guard bytes.count <= Self.byteLimit else {
            number = bytes[..<Self.byteLimit].count { $0 == 0x0a } + 1
            throw error("a trace file has at most 16 MiB; keep only the lines before this one")
        }
        while start < bytes.count {
            let end: Int = bytes[start...].firstIndex { $0 == 0x0a || $0 == 0x0d } ?? bytes.count
            var line: ArraySlice<UInt8> = bytes[start..<end].prefix { $0 != UInt8(ascii: "#") }
            (start, number) = (
                end + (bytes[end...].starts(with: [0x0d, 0x0a]) ? 2 : 1), number + 1
            )
            while line.first == 0x20 || line.first == 0x09 { line.removeFirst() }
            while line.last == 0x20 || line.last == 0x09 { line.removeLast() }
            guard !line.isEmpty else { continue }
            guard line.allSatisfy({ (0x30...0x39).contains($0) }) else {
                let text: String = String(decoding: line.prefix(24), as: UTF8.self)
                throw error("expected one whole number of milliseconds, not `\(text)`")
            }
            let time: Int = line.reduce(0) { min($0 * 10 + Int($1 - 0x30), Self.timeLimit + 1) }
            guard time <= Self.timeLimit else {
                throw error(
                    "a time counts from the start of the trace, and is at most \(Self.timeLimit) ms"
                )
            }
            if let last = times.last, time < last {
                throw error(
                    "\(time) is less than the time before it, \(last); times must not decrease"
                )
            }
            times.append(Int32(time))
        }
        guard times.last ?? 0 > 0 else {
            throw error("a trace needs a last time above 0, which is its period")
        }
        (self.name, self.times) = (name, times)
    }

    package var meanBitsPerSecond: Double {
        Double(times.count * Self.opportunityBytes * 8) * 1000 / Double(period)
    }

    /// The time after which the trace repeats, in milliseconds.
    package var period: Int { Int(times[times.count - 1]) }

    /// Returns the number of opportunities before `elapsed`, which is also the index of the next one.
    package func opportunities(before elapsed: Duration) -> Int {
        let milliseconds: Int = Int((elapsed.wholeNanoseconds + 999_999) / 1_000_000)
        guard milliseconds > 0 else { return 0 }
        let (cycles, rest): (Int, Int) = (milliseconds - 1).quotientAndRemainder(dividingBy: period)
        return cycles * times.count + times.partitionPoint { $0 > rest }
    }

    /// Returns the time of an opportunity, counted over all repetitions.
    func time(of index: Int) -> Duration {
        .milliseconds(index / times.count * period + Int(times[index % times.count]))
    }
}
