import HuddleConsole
import MeshSimulator
import MeshWire

/// `huddle bench grid`: the controller over the links of `20-transport.md` §5.6, in virtual time.
///
/// It counts the cells in which each bar holds, and names every one in which it does not.
struct GridBench {
    let isJSON: Bool

    private typealias Cell = (name: String, figure: Double)
    private static let bulk = FlowRun.Source.bulk(messageBytes: 16 << 10)

    func run() -> Int32 {
        alone()
        amongOurs()
        besideCubic()
        behindPolicer()
        onUnevenLinks()
        return ExitCode.success
    }

    private func alone() {
        var (shares, queues): ([Cell], [Cell]) = ([], [])
        for var link in links(roundTrips: [0.002, 0.02, 0.1, 0.28], buffers: [0.5, 1, 2, 8]) {
            for loss in [0, 0.01, 0.05, 0.1, 0.2] {
                link.loss = loss
                var run = link.bulk
                let start = max(4, 50 * link.roundTrip)
                let (rates, queue) = run.measure(from: start, to: 3 * start)
                shares.append(("\(link)", rates[0] / link.capacity))
                queues.append(("\(link)", queue / link.queueBar))
            }
        }
        show("one flow uses 0.95 of what gets through", shares, within: 0.95...)
        show("its queue is within 1 × the bar", queues, within: ...1)
    }

    private func amongOurs() {
        var cells: [Cell] = []
        for link in links(roundTrips: [0.02, 0.1], buffers: [1, 2]) {
            // Four packets for each at least.
            for count in [2, 4, 8] where link.capacity * link.roundTrip >= Double(count * 4 * 1426)
            {
                for spacing in [0, 2] {
                    var run = link.run(
                        (0..<count).map { FlowRun.Plan(Self.bulk, start: .seconds($0 * spacing)) }
                    )
                    let fairness = FlowRun.fairness(of: run.measure(from: 40, to: 60).rates)
                    cells.append(("\(link), \(count) flows \(spacing) s apart", fairness))
                }
            }
        }
        show("own flows share with a Jain index of 0.95", cells, within: 0.95...)
    }

    private func besideCubic() {
        var cells: [Cell] = []
        for link in links(roundTrips: [0.002, 0.02, 0.1], buffers: [1, 2]) {
            for isFirst in [true, false] {
                var run = link.run([
                    FlowRun.Plan(Self.bulk, start: .seconds(isFirst ? 0 : 5)),
                    FlowRun.Plan(.rival, start: .seconds(isFirst ? 5 : 0)),
                ])
                let rates = run.measure(from: 15, to: 60).rates
                cells.append(("\(link), \(isFirst ? "before" : "after") it", rates[0] / rates[1]))
            }
        }
        show("a flow has 0.5 to 2 × the rate of CUBIC beside it", cells, within: 0.5...2)
    }

    private func behindPolicer() {
        var (shares, drops): ([Cell], [Cell]) = ([], [])
        for megabits in [2.0, 10, 100] {
            for roundTrip in [0.002, 0.02, 0.1] {
                let link: FlowLink = FlowLink(megabits: megabits, roundTrip: roundTrip, buffer: 0)
                for kilobytes in [15, 60, 200, 500] {
                    var run: FlowRun = link.policed(burstBytes: 1000 * kilobytes)
                    let name: String =
                        "\(Int(megabits)) Mbit/s, \(roundTrip * 1000) ms, \(kilobytes) kB"
                    shares.append((name, run.measure(from: 0, to: 20).rates[0] / link.capacity))
                    drops.append((name, run.droppedShare))
                }
            }
        }
        show("one flow uses 0.8 of a policer's rate", shares, within: 0.8...)
        show("the policer drops under 0.1 of its packets", drops, within: ..<0.1)
    }

    private func onUnevenLinks() {
        var (messages, files, queues): ([Cell], [Cell], [Cell]) = ([], [], [])
        var (besideBulk, besideCubic): ([Cell], [Cell]) = ([], [])
        let variations: [(jitter: Double, slot: Double)] = [
            (0.0005, 0), (0.001, 0), (0.002, 0), (0, 0.002), (0, 0.004), (0, 0.008), (0.002, 0.004),
        ]
        for var link in links(roundTrips: [0.006], buffers: [8]) {
            for variation in variations {
                (link.jitter, link.slot) = variation
                /// Returns the share of the link that the first flow gets, and the queue.
                func measure(_ flows: FlowRun.Plan...) -> (share: Double, queue: Double) {
                    var run: FlowRun = link.run(flows)
                    let (rates, queue) = run.measure(from: 4, to: 12)
                    return (rates[0] / link.capacity, queue)
                }
                let file: FlowRun.Plan = FlowRun.Plan(
                    Self.bulk,
                    start: .seconds(1),
                    class: .background
                )
                let alone: (share: Double, queue: Double) = measure(file)
                files.append(("\(link)", alone.share))
                queues.append(("\(link)", alone.queue * 1000))
                messages.append(("\(link)", measure(FlowRun.Plan(Self.bulk)).share))
                besideCubic.append(("\(link)", measure(file, FlowRun.Plan(.rival)).share))
                for start in [0, 2] {
                    let bulk: FlowRun.Plan = FlowRun.Plan(Self.bulk, start: .seconds(start))
                    let order: String = start == 0 ? "after" : "before"
                    besideBulk.append(("\(link), \(order) them", measure(file, bulk).share))
                }
            }
        }
        show("messages use 0.9 of an uneven link", messages, within: 0.9...)
        show("a file uses 0.9 of an uneven link", files, within: 0.9...)
        show("its queue is within 10 ms", queues, within: ...10)
        show("a file takes at most 0.25 beside CUBIC", besideCubic, within: ...0.25)
        show("a file takes at most 0.25 beside messages", besideBulk, within: ...0.25)
    }

    private func links(roundTrips: [Double], buffers: [Double]) -> [FlowLink] {
        [10.0, 100].flatMap { megabits in
            roundTrips.flatMap { roundTrip in
                buffers.map { FlowLink(megabits: megabits, roundTrip: roundTrip, buffer: $0) }
            }
        }
    }

    private func show(_ claim: String, _ cells: [Cell], within bar: some RangeExpression<Double>) {
        let misses = cells.filter { !bar.contains($0.figure) }
        let count = Double(cells.count - misses.count)
        BenchRow(
            name: claim,
            figure: count,
            unit: "of \(cells.count)",
            digits: 0,
            isSimulated: true
        ).show(asJSON: isJSON)
        for (name, figure) in misses {
            BenchRow(name: "  not \(name)", figure: figure, unit: "", digits: 2, isSimulated: true)
                .show(asJSON: isJSON)
        }
    }
}
