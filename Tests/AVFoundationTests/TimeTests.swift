import AVFoundation
import Testing

@Suite("Times as fractions")
struct TimeTests {
    struct Row: CustomTestStringConvertible, Sendable {
        var time: CMTime
        var text: String
        var seconds: Double
        var testDescription: String { text }

        init(_ time: CMTime, _ text: String, _ seconds: Double) {
            (self.time, self.text, self.seconds) = (time, text, seconds)
        }
    }

    private static let third = CMTime(value: 1, timescale: 3)
    private static let large = CMTime(value: .max, timescale: 1)

    static let rows = [
        Row(CMTime(seconds: 1.5, preferredTimescale: 600), "900/600 = 1.5", 1.5),
        Row(CMTime(value: 1, timescale: 2) + third, "5/6 = 0.8333333333333334", 5 / 6),
        Row(third - third, "0/3 = 0.0", 0),
        Row(-third, "-1/3 = -0.3333333333333333", -1 / 3),
        Row(CMTime(seconds: .nan, preferredTimescale: 600), "invalid", .nan),
        Row(CMTime(seconds: 1, preferredTimescale: 0), "invalid", .nan),
        Row(CMTime(value: 1, timescale: -1), "invalid", .nan),
        Row(CMTime(seconds: .infinity, preferredTimescale: 600), "+infinity", .infinity),
        Row(CMTime(seconds: -1e300, preferredTimescale: 600), "-infinity", -.infinity),
        Row(large + large, "+infinity", .infinity),
        Row(CMTime.positiveInfinity - .positiveInfinity, "invalid", .nan),
        Row(CMTime.indefinite + third, "indefinite", .nan),
        Row(CMTime.invalid + .positiveInfinity, "invalid", .nan),
        Row(third.convertScale(100, method: .default), "33/100 = 0.33", 0.33),
        Row(third.convertScale(100, method: .roundAwayFromZero), "34/100 = 0.34", 0.34),
        Row(third.convertScale(0, method: .default), "invalid", .nan),
    ]

    @Test("sums, roundings and what is no number", arguments: rows)
    func value(_ row: Row) {
        #expect(row.time.description == row.text)
        #expect(row.time.seconds == row.seconds || row.time.seconds.isNaN && row.seconds.isNaN)
    }

    @Test("what lies between the largest timescales is rounded, not lost")
    func rounding() {
        let (left, right) = (
            CMTime(value: 1, timescale: 2_147_483_647), CMTime(value: 1, timescale: 2_147_483_629)
        )
        let sum = left + right
        #expect(sum.hasBeenRounded)
        #expect(abs(sum.seconds - 2 / 2_147_483_638) < 1e-9)
    }

    @Test("equal times are equal and hash alike, whatever their timescales; others have an order")
    func order() {
        let half = [CMTime(value: 1, timescale: 2), CMTime(value: 300, timescale: 600)]
        #expect(half[0] == half[1])
        #expect(Set(half).count == 1)
        let ascending: [CMTime] = [
            .negativeInfinity, CMTime(value: .min, timescale: 1), .zero, Self.third, Self.large,
            .indefinite, .positiveInfinity, .invalid,
        ]
        #expect(ascending.reversed().sorted() == ascending)
    }

    @Test("a range holds its start and not its end")
    func range() {
        let range = CMTimeRange(start: .zero, duration: Self.third)
        #expect(range.containsTime(.zero))
        #expect(!range.containsTime(range.end))
        #expect(!range.containsTime(.invalid))
        #expect(!CMTimeRange(start: .zero, end: -Self.third).isValid)
        #expect(CMTimeRange.zero.isEmpty)
    }

    @Test("a timebase stands until it has a rate, then goes beside the machine's clock")
    func timebase() throws {
        let timebase = try CMTimebase(sourceClock: CMClockGetHostTimeClock())
        try timebase.setTime(Self.third)
        #expect(timebase.time == Self.third)
        let clock = CMClock.hostTimeClock
        let before = clock.time
        try timebase.setRate(2)
        repeat {} while clock.time - before < CMTime(value: 1, timescale: 1000)
        let (earliest, time, latest) = (clock.time, timebase.time, clock.time)
        // It was set between `before` and the first later reading.
        #expect(time - Self.third <= (latest - before) + (latest - before))
        #expect(time > Self.third)
        #expect(earliest <= latest)
        try timebase.setRate(.nan)
        #expect(timebase.rate == 0)
    }
}
