/// Why a text names no conditions; says which word, why, and what to write instead.
public struct FaultSyntaxError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The key the trouble is at.
    public var key: String
    /// What is wrong, and what to try.
    public var reason: String

    package init(key: String, reason: String) { (self.key, self.reason) = (key, reason) }

    /// One sentence for the user.
    public var description: String { key.isEmpty ? reason : "\(key): \(reason)" }
}

extension LinkConditions {
    /// Reads conditions such as `loss 5% delay 20ms`, in Huddle's syntax or that of tc-netem.
    ///
    /// Case and spacing are free, and `loss=5%` is the same as `loss 5%`. A number needs its unit unless
    /// only one makes sense: a size is in bytes, and a probability above 1 is in percent. If two settings
    /// contradict each other, the later one applies.
    public init(parsing text: some StringProtocol) throws(FaultSyntaxError) {
        self = try ConditionsParser(text).conditions
    }

    /// Every key, in the order of the pipeline, with an example of its value.
    package static let vocabulary: [(key: String, example: String)] = [
        ("down", ""), ("outage", "5ms"), ("every", "100ms"), ("mtu", "1280B"),
        ("loss", "5%"), ("loss_burst", "3"),
        ("ge", "1%/25%/100%/0%"), ("preset", "wifi-busy"), ("duplicate", "5%"), ("copies", "1"),
        ("corrupt", "2%"), ("bits", "1"), ("police", "10Mbit/s"), ("burst", "60kB"),
        ("rate", "10Mbit/s"), ("trace", "link.trace"), ("queue", "25pkt"),
        ("limit", "25"), ("aqm", "codel"), ("ecn", ""),
        ("slot", "1ms 4ms"), ("delay", "20ms"), ("rtt", "40ms"), ("jitter", "5ms"),
        ("dist", "normal"), ("keep_order", ""), ("reorder", "10%"), ("by", "5ms"),
    ]
}

extension LinkConditions: CustomStringConvertible {
    /// The text that ``init(parsing:)`` reads back; empty for a perfect link.
    public var description: String {
        var words: [String] = []
        if isDown { words.append("down") }
        if let outage {
            words.append("outage \(FaultUnits.text(outage.length))")
            words.append("every \(FaultUnits.text(outage.interval))")
        }
        if let mtuBytes { words.append("mtu \(mtuBytes)B") }
        switch loss {
        case .none: break
        case .independent(let probability): words.append("loss \(FaultUnits.percent(probability))")
        case .gilbertElliott(let chain):
            let numbers = [chain.enterBad, chain.leaveBad, chain.lossInBad, chain.lossInGood]
            words.append("ge \(numbers.map(FaultUnits.percent).joined(separator: "/"))")
        }
        if duplicate > 0 { words.append("duplicate \(FaultUnits.percent(duplicate))") }
        if copies != 1 { words.append("copies \(copies)") }
        if corrupt > 0 { words.append("corrupt \(FaultUnits.percent(corrupt))") }
        if corruptedBits != 1 { words.append("bits \(corruptedBits)") }
        if let policer {
            words.append("police \(policer.bitsPerSecond)bit/s burst \(policer.burstBytes)B")
        }
        if let rateBitsPerSecond { words.append("rate \(rateBitsPerSecond)bit/s") }
        if let trace { words.append(ConditionsParser.setting(forTrace: trace.name)) }
        switch queue {
        case .automatic: break
        case .bytes(let bytes): words.append("queue \(bytes)B")
        case .packets(let count): words.append("queue \(count)pkt")
        case .time(let time): words.append("queue \(FaultUnits.text(time))")
        }
        if usesCoDel { words.append("aqm codel") }
        if usesECN { words.append("ecn") }
        if let slotIntervals {
            let bounds: [Duration] = [slotIntervals.lowerBound, slotIntervals.upperBound]
            words.append("slot \(bounds.map(FaultUnits.text).joined(separator: " "))")
        }
        if delay > .zero { words.append("delay \(FaultUnits.text(delay))") }
        if jitter > .zero { words.append("jitter \(FaultUnits.text(jitter))") }
        if distribution != .uniform { words.append("dist \(distribution.rawValue)") }
        if keepsOrder { words.append("keep_order") }
        if reorder > 0 { words.append("reorder \(FaultUnits.percent(reorder))") }
        if reorderBy != .milliseconds(5) { words.append("by \(FaultUnits.text(reorderBy))") }
        return words.joined(separator: " ")
    }
}
