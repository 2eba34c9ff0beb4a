import Foundation
import HuddleConsole

/// A line chart as inline SVG, whose colors come from the report's style sheet.
struct Plot {
    typealias Point = (x: Double, y: Double)

    /// A scale from values to coordinates, with round numbers as ticks.
    struct Axis {
        let ticks: [Double]
        private let isLogarithmic: Bool
        private let extent: (start: Double, end: Double)
        private let range: (low: Double, high: Double)

        init(
            linearTo limit: Double,
            lowest: Double = 0,
            isExact: Bool = false,
            from start: Double,
            to end: Double
        ) {
            let high: Double = limit - lowest > 1e-12 ? limit : lowest + 1
            let decade: Double = pow(10, log10((high - lowest) / 6).rounded(.down))
            let step: Double =
                [1, 2, 5, 10].map { $0 * decade }.first { (high - lowest) / $0 <= 6 } ?? decade
            let steps: ClosedRange<Int> =
                Int(
                    (lowest / step).rounded(.down)
                )...Int((high / step).rounded(isExact ? .down : .up))
            ticks = steps.map { Double($0) * step }
            (isLogarithmic, extent, range) = (
                false, (start, end), (ticks[0], max(high, Double(steps.upperBound) * step))
            )
        }

        /// Has exactly these ticks, and some room beside the outer ones.
        init(ticks: [Double], from start: Double, to end: Double) {
            let low: Double = ticks.min() ?? 0
            let high: Double = ticks.max() ?? 1
            self.ticks = ticks
            isLogarithmic = false
            extent = (start, end)
            range = (low - (high - low) / 20, high + (high - low) / 20)
        }

        init(logarithmic values: [Double], from start: Double, to end: Double) {
            let (low, high): (Double, Double) = (
                max(values.min() ?? 1, 0.01), max(values.max() ?? 1, 0.01)
            )
            let marks: [Double] = (-3...9).flatMap { power in
                (high / low > 1000 ? [1] : [1, 2, 5]).map { $0 * pow(10, Double(power)) }
            }
            let (first, last): (Double, Double) = (
                marks.last { $0 < low } ?? low, marks.first { $0 > high } ?? high * 2
            )
            ticks = marks.filter { (first...last).contains($0) }
            (isLogarithmic, extent, range) = (true, (start, end), (log(first), log(last)))
        }

        func position(_ value: Double) -> Double {
            let share: Double =
                ((isLogarithmic ? log(max(value, 0.01)) : value) - range.low)
                / (range.high - range.low)
            return extent.start + min(max(share, 0), 1) * (extent.end - extent.start)
        }
    }

    static let (left, right): (Double, Double) = (70, 700)
    static let (colorCount, dashCount): (Int, Int) = (8, 4)
    private static let (top, bottom): (Double, Double) = (24, 240)

    let title: String
    let yLabel: String
    var series: [(name: String, points: [Point])]
    /// The length of the run if the x axis is time; otherwise it is latency, on a logarithmic scale.
    var duration: Double?
    var faults: [RoomHistory.Interval] = []
    /// For each series, the outline of an area that is shaded behind it.
    var areas: [[Point]] = []
    /// The color and dash pattern of each series; by default, each has the next color.
    var styles: [(color: Int, dash: Int)] = []

    /// The parameter of the matrix, if the x axis shows that, and where each of its values is.
    var parameter: (name: String, values: [(x: Double, text: String)])?
    /// For each point of each series, half the height of its error bar.
    var margins: [[Double]] = []

    var html: String {
        let points: [Point] = series.flatMap(\.points)
        guard !points.isEmpty else { return "" }
        let x: Axis =
            duration.map { Axis(linearTo: $0, isExact: true, from: Self.left, to: Self.right) }
            ?? parameter.map { Axis(ticks: $0.values.map(\.x), from: Self.left, to: Self.right) }
            ?? Axis(logarithmic: points.map(\.x), from: Self.left, to: Self.right)
        let tops: [Point] = zip(series, margins).flatMap { line, margins in
            zip(line.points, margins).map { ($0.x, $0.y + $1) }
        }
        let heights: [Double] = (points + tops + areas.joined()).map(\.y).filter(\.isFinite) + [0]
        let y: Axis = Axis(
            linearTo: heights.max() ?? 0,
            lowest: heights.min() ?? 0,
            from: Self.bottom,
            to: Self.top
        )
        var body: String = Self.frame(
            x,
            label: parameter?.name ?? (duration == nil ? "Latency (ms)" : "Time (s)"),
            bottom: Self.bottom,
            faults: faults,
            tickLabels: parameter?.values.map { String($0.text.prefix(20)) }
        )
        for tick in y.ticks {
            body +=
                Self.line(Self.left, y.position(tick), Self.right, y.position(tick))
                + Self.text(Self.number(tick), Self.left - 6, y.position(tick) + 4, anchor: "end")
        }
        body += "<g transform=\"translate(16 132) rotate(-90)\">\(Self.text(yLabel, 0, 0))</g>"
        for (index, outline) in areas.enumerated() where !outline.isEmpty {
            body +=
                "<path class=\"area c\(index % Self.colorCount)\" d=\"\(path(outline, x, y))Z\"/>"
        }
        let classes: [String] = styles.map { "c\($0.color) d\($0.dash)" }
        for (index, (_, points)) in series.enumerated() {
            body +=
                "<path class=\"line \(Self.style(index, classes))\" d=\"\(path(points, x, y))\"/>"
        }
        for (index, (line, margins)) in zip(series, margins).enumerated() {
            let bars: [String] = zip(line.points, margins).map { point, margin in
                let ends: [String] = [margin, -margin].map { decimals(y.position(point.y + $0), 1) }
                let place: String = decimals(x.position(point.x), 1)
                return "M\(place) \(ends[0])m-4 0h8m-4 0V\(ends[1])m-4 0h8"
            }
            body +=
                "<path class=\"line margin c\(index % Self.colorCount)\" d=\"\(bars.joined())\"/>"
        }
        return Self.figure(
            title,
            body,
            height: Self.bottom + 42,
            legend: series.map(\.name),
            classes: classes
        )
    }

    private static func style(_ index: Int, _ classes: [String]) -> String {
        index < classes.count ? classes[index] : "c\(index % colorCount)"
    }

    /// Leaves a gap at each NaN; a lone point shows as a dot.
    private func path(_ points: [Point], _ x: Axis, _ y: Axis) -> String {
        points.split { $0.y.isNaN }.map { run in
            "M"
                + run.map { "\(decimals(x.position($0.x), 1)) \(decimals(y.position($0.y), 1))" }
                .joined(separator: "L")
                + (run.count == 1 ? "h.1" : "")
        }.joined()
    }

    /// Draws the x axis, and shades the faults.
    static func frame(
        _ x: Axis,
        label: String,
        bottom: Double,
        faults: [RoomHistory.Interval],
        tickLabels: [String]? = nil
    ) -> String {
        var body: String = ""
        var labelEnd: Double = 0
        for fault in faults {
            let start: Double = x.position(fault.start)
            body += rectangle(
                "fault",
                start,
                top,
                max(x.position(fault.end) - start, 1),
                bottom - top,
                title: fault.label
            )
            let width: Double = 6.5 * Double(fault.label.count)
            guard start >= labelEnd, start + width <= right + 20 else { continue }
            body += text(fault.label, start, top - 6, anchor: "start")
            labelEnd = start + width + 6
        }
        var labeled: [(position: Double, width: Double)] = []
        for (tick, name) in zip(x.ticks, tickLabels ?? x.ticks.map(number)) {
            let position: Double = x.position(tick)
            let width: Double = 6.5 * Double(name.count)
            body += line(position, top, position, bottom)
            guard labeled.allSatisfy({ abs($0.position - position) > ($0.width + width) / 2 })
            else { continue }
            labeled.append((position, width))
            body += text(name, position, bottom + 16)
        }
        return body + text(label, (left + right) / 2, bottom + 35)
    }

    static func figure(
        _ title: String,
        _ body: String,
        height: Double,
        legend: [String],
        classes: [String] = []
    ) -> String {
        let keys: [String] = legend.enumerated().map {
            "<span><svg viewBox=\"0 0 34 8\"><path class=\"line \(style($0, classes))\" d=\"M1 4H33\"/></svg>\($1.escaped)</span>"
        }
        return
            "<figure><figcaption>\(title.escaped)</figcaption><svg role=\"img\" aria-label=\"\(title.escaped)\" "
            + "viewBox=\"0 0 720 \(Int(height))\">\(body)</svg><p class=\"legend\">\(keys.joined(separator: " "))</p></figure>\n"
    }

    static func rectangle(
        _ style: String,
        _ x: Double,
        _ y: Double,
        _ width: Double,
        _ height: Double,
        title: String
    ) -> String {
        "<rect class=\"\(style)\" x=\"\(decimals(x, 1))\" y=\"\(decimals(y, 1))\" width=\"\(decimals(width, 1))\" "
            + "height=\"\(decimals(height, 1))\"><title>\(title.escaped)</title></rect>"
    }

    static func text(_ text: String, _ x: Double, _ y: Double, anchor: String = "middle") -> String
    {
        "<text x=\"\(decimals(x, 1))\" y=\"\(decimals(y, 1))\" text-anchor=\"\(anchor)\">\(text.escaped)</text>"
    }

    private static func line(_ x1: Double, _ y1: Double, _ x2: Double, _ y2: Double) -> String {
        "<path class=\"grid\" d=\"M\(decimals(x1, 1)) \(decimals(y1, 1))L\(decimals(x2, 1)) \(decimals(y2, 1))\"/>"
    }

    private static func number(_ value: Double) -> String {
        String(format: "%g", value)
    }
}
