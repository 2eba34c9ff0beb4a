import MeshWire

/// The timetable of an office's week, with days and nights of less than a minute.
struct OfficeWeek {
    enum Event {
        case start
        case stop(Machine.End)
        /// The laptop's lid is closed, and its network is gone, for this long.
        case sleep(Duration)
        case wake
        /// The container ends, and one with a new key and an empty disk takes its place.
        case replace(Machine.End)
    }

    private static let days: Int = 7
    private static let dayLength: Duration = .seconds(24)

    /// Sorted by time.
    private(set) var events: [(time: Duration, machine: Machine, event: Event)] = []
    let end: Duration

    private let ledger: Ledger
    /// When each day begins, and last when the week is over.
    private let mornings: [Duration]

    init(_ office: Office, ledger: Ledger) {
        self.ledger = ledger
        var mornings: [Duration] = [ledger.now]
        for _ in 0..<Self.days {
            // A long night outlasts the 30 s for which sessions and connections keep an absent member.
            let night: Duration = ledger.seconds(ledger.happens(0.3) ? 40...45 : 12...16)
            mornings.append(mornings[mornings.count - 1] + Self.dayLength + night)
        }
        self.mornings = mornings
        end = mornings[Self.days]
        for laptop in office.laptops { planNights(of: laptop) }
        for server in office.servers { planOutages(of: server) }
        for container in office.containers { planReplacements(of: container) }
        events = events.enumerated().sorted {
            ($0.element.time, $0.offset) < ($1.element.time, $1.offset)
        }
        .map(\.element)
    }

    /// Laptops leave in any order, and some stay at home for a day or more.
    private mutating func planNights(of laptop: Machine) {
        var day: Int = 0
        while day < Self.days {
            let evening: Duration = mornings[day] + Self.dayLength + ledger.seconds(0...10)
            repeat { day += 1 } while day < Self.days && ledger.happens(0.2)
            let morning: Duration = mornings[day] + ledger.seconds(0...8)
            if ledger.happens(0.6) {
                events += [(evening, laptop, .sleep(morning - evening)), (morning, laptop, .wake)]
            } else {
                events += [(evening, laptop, .stop(drawEnd())), (morning, laptop, .start)]
            }
        }
    }

    /// The outages of different servers overlap, so the ones that come back need not be the last that ran.
    private mutating func planOutages(of server: Machine) {
        var time: Duration = mornings[0] + ledger.seconds(0...150)
        while time < end {
            let stop: Machine.End = drawEnd()
            // A shutdown may take 13 s.
            let pause: Duration = .seconds(stop == .shutdown ? 13 : 1) + ledger.seconds(0...50)
            events += [(time, server, .stop(stop)), (time + pause, server, .start)]
            time += pause + ledger.seconds(5...200)
        }
    }

    private mutating func planReplacements(of container: Machine) {
        var time: Duration = mornings[0] + ledger.seconds(0...60)
        while time < end {
            let stop: Machine.End = drawEnd()
            let pause: Duration = .seconds(stop == .shutdown ? 13 : 0) + ledger.seconds(0.2...2)
            events += [(time, container, .replace(stop)), (time + pause, container, .start)]
            time += pause + ledger.seconds(1...70)
        }
    }

    private func drawEnd() -> Machine.End { ledger.pick([.shutdown, .kill, .powerCut]) ?? .kill }
}
