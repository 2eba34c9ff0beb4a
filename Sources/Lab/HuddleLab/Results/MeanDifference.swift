import Foundation

/// The difference between the means of two samples, with Welch's confidence interval.
package struct MeanDifference: Sendable {
    package let (before, after): (Double, Double)
    private let standardError: Double
    private let degreesOfFreedom: Int

    /// Returns `nil` unless each sample has at least two values.
    package init?(_ first: [Double], _ second: [Double]) {
        guard first.count > 1, second.count > 1 else { return nil }
        let (one, other) = (Self.moments(first), Self.moments(second))
        let variance: Double = one.variance + other.variance
        guard variance.isFinite else { return nil }
        (before, after, standardError) = (one.mean, other.mean, variance.squareRoot())
        let share: Double = variance > 0 ? one.variance / variance : 1
        let inverse: Double =
            share * share / Double(first.count - 1) + (1 - share) * (1 - share)
            / Double(second.count - 1)
        degreesOfFreedom = max(Int(1 / inverse + 1e-9), 1)
    }

    /// Whether the values differ within a sample at all.
    package var varies: Bool { standardError > 0 }

    /// Returns the interval that contains the true difference with this probability.
    package func interval(confidence: Double) -> ClosedRange<Double> {
        // Bisects the angle whose tangent is the quantile of Student's distribution over √ν.
        var (low, high): (Double, Double) = (0, .pi / 2)
        for _ in 0..<50 {
            let middle: Double = (low + high) / 2
            if probability(within: middle) < confidence { low = middle } else { high = middle }
        }
        let margin: Double = tan(low) * Double(degreesOfFreedom).squareRoot() * standardError
        return after - before - margin...after - before + margin
    }

    /// The finite series for the two-sided probability of Student's distribution.
    private func probability(within angle: Double) -> Double {
        let isEven: Bool = degreesOfFreedom.isMultiple(of: 2)
        var (sum, term): (Double, Double) = (0, isEven ? 1 : cos(angle))
        for power in stride(from: isEven ? 0 : 1, through: degreesOfFreedom - 2, by: 2) {
            sum += term
            term *= cos(angle) * cos(angle) * Double(power + 1) / Double(power + 2)
        }
        return isEven ? sin(angle) * sum : 2 / .pi * (angle + sin(angle) * sum)
    }

    /// Returns the mean, and the variance of the mean.
    private static func moments(_ values: [Double]) -> (mean: Double, variance: Double) {
        guard values.contains(where: { $0 != values[0] }) else { return (values[0], 0) }
        let count: Double = Double(values.count)
        let mean: Double = values.reduce(0, +) / count
        return (mean, values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / (count - 1) / count)
    }
}
