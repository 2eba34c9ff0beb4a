import MeshWire

/// Reads link conditions in Huddle's syntax or in that of tc-netem.
package struct ConditionsParser {
    package private(set) var conditions: LinkConditions = LinkConditions()
    /// Describes the settings that contradict each other or have no effect.
    package private(set) var warnings: [String] = []

    private static let aliases: [String: String] = [
        "distribution": "dist", "latency": "delay", "drop": "loss", "loss-burst": "loss_burst",
        "keep-order": "keep_order",
    ]
    private static let unsupported: [String: String] = [
        "loss_corr": correlationHint,
        "gap": "not supported; use a probability, as in reorder 20%",
        "codel": "write aqm codel",
        "seed": "not supported; the same settings always give the same sequence of faults",
    ]
    private static let correlationHint: String =
        "netem's correlation is not supported, because it changes the mean; "
        + "for bursts use loss_burst, as in loss 5% loss_burst 3"

    private var words: ArraySlice<String>
    private var keys: [String] = []
    private var burst: Double?
    private var bucketBytes: Int?
    private var outage: (length: Duration?, interval: Duration?) = (nil, nil)

    /// Reads conditions where no trace file can be loaded.
    package init(_ text: some StringProtocol) throws(FaultSyntaxError) {
        try self.init(text) { _ throws(FaultSyntaxError) in
            throw FaultSyntaxError(
                key: "trace",
                reason: "only experiment files, `huddle fault set` and --fault can load one"
            )
        }
    }

    /// Reads conditions; `load` returns the trace of a file name.
    package init(
        _ text: some StringProtocol,
        load: (String) throws(FaultSyntaxError) -> LinkTrace
    ) throws(FaultSyntaxError) {
        let (file, rest): (String?, String) = Self.removingTrace(from: String(text))
        words = try Self.split(rest)[...]
        if let file { (conditions.trace, keys) = (try load(file), ["trace"]) }
        // A whole tc command line may be pasted.
        if let index = words.firstIndex(where: { $0.lowercased() == "netem" }) {
            words = words[(index + 1)...]
        }
        while let word = words.popFirst()?.lowercased() { try read(Self.aliases[word] ?? word) }
        try applyBurst()
        try applyBucket()
        try applyOutage()
        if conditions.trace != nil, conditions.rateBitsPerSecond != nil {
            throw FaultSyntaxError(
                key: "trace",
                reason: "takes the place of `rate`; give only one of them"
            )
        }
        review()
    }

    /// Takes `trace FILE` out of a text; the name may be in quotation marks, and contain separators.
    package static func removingTrace(from text: String) -> (file: String?, rest: String) {
        guard text.lowercased().contains("trace"),
            let match = text.firstMatch(
                of:
                    /(?i)(?:^|[\s,;])trace(?:\s*[:=]\s*|\s+)(?:"([^"]*)"|'([^']*)'|(\S+?)[,;]?(?=\s|$))/
            )
        else { return (nil, text) }
        return (
            String(match.1 ?? match.2 ?? match.3 ?? ""),
            text[..<match.range.lowerBound] + " " + text[match.range.upperBound...]
        )
    }

    /// Returns the words that select a trace file.
    package static func setting(forTrace file: String) -> String {
        file.contains("\"") ? "trace '\(file)'" : "trace \"\(file)\""
    }

    /// Splits the text into words, and joins each number to a unit that follows it.
    private static func split(_ text: String) throws(FaultSyntaxError) -> [String] {
        let characters: [Character] = Array(text)
        for index in characters.indices.dropFirst().dropLast()
        where characters[index] == "," && characters[index - 1].isNumber
            && characters[index + 1].isNumber
        {
            throw FaultSyntaxError(
                key: "",
                reason: "a comma between digits is ambiguous; use a decimal point, as in 0.5%"
            )
        }
        return FaultUnits.joiningUnits(
            text.split { $0.isWhitespace || ",;:=±".contains($0) }
        )
    }

    private mutating func read(_ key: String) throws(FaultSyntaxError) {
        guard !keys.contains(key) else { throw FaultSyntaxError(key: key, reason: "given twice") }
        keys.append(key)
        switch key {
        case "down": conditions.isDown = true
        case "outage": outage.length = try FaultUnits.time(value(of: key), key)
        case "every": outage.interval = try FaultUnits.time(value(of: key), key)
        case "keep_order": conditions.keepsOrder = true
        case "loss": try readLoss()
        case "ge":
            conditions.loss = try Self.chain(value(of: key).split(separator: "/").map(String.init))
        case "preset": conditions.loss = try Self.preset(value(of: key))
        case "loss_burst": burst = try FaultUnits.count(value(of: key), key, in: 1...1_000_000)
        case "duplicate": conditions.duplicate = try probability(of: key)
        case "copies": conditions.copies = try Int(FaultUnits.count(value(of: key), key, in: 1...8))
        case "corrupt": conditions.corrupt = try probability(of: key)
        case "bits":
            conditions.corruptedBits = try Int(FaultUnits.count(value(of: key), key, in: 1...64))
        case "reorder": conditions.reorder = try probability(of: key)
        case "by": conditions.reorderBy = try FaultUnits.time(value(of: key), key)
        case "slot": try readSlot()
        case "delay":
            conditions.delay = try FaultUnits.time(value(of: key), key)
            if hasNumber { try read("jitter") }
        case "rtt": conditions.delay = try FaultUnits.time(value(of: key), key) / 2
        case "jitter":
            conditions.jitter = try FaultUnits.time(value(of: key), key)
            try rejectCorrelation(key)
        case "dist":
            let name: String = try value(of: key)
            guard let known = DelayDistribution(rawValue: name.lowercased()) else {
                throw FaultSyntaxError(
                    key: key,
                    reason: "`\(name)` is not uniform, normal or pareto"
                )
            }
            conditions.distribution = known
        case "police":
            conditions.policer = try Policer(bitsPerSecond: FaultUnits.rate(value(of: key), key))
        case "burst": bucketBytes = try FaultUnits.size(value(of: key), key)
        case "rate": conditions.rateBitsPerSecond = try FaultUnits.rate(value(of: key), key)
        case "trace":
            throw FaultSyntaxError(key: key, reason: "needs a file, such as trace link.trace")
        case "queue": conditions.queue = try FaultUnits.queue(value(of: key), key)
        case "limit":
            conditions.queue = try .packets(Int(FaultUnits.count(value(of: key), key, in: 1...1e5)))
        case "aqm":
            let name: String = try value(of: key)
            guard let isCoDel = ["codel": true, "taildrop": false][name.lowercased()] else {
                throw FaultSyntaxError(key: key, reason: "`\(name)` is not codel or taildrop")
            }
            conditions.usesCoDel = isCoDel
        case "ecn": conditions.usesECN = true
        case "mtu": conditions.mtuBytes = try FaultUnits.size(value(of: key), key)
        default: throw FaultSyntaxError(key: key, reason: Self.unsupported[key] ?? Self.hint(key))
        }
    }

    private var hasNumber: Bool { words.first?.first.map { $0.isNumber || $0 == "." } ?? false }

    private mutating func value(of key: String) throws(FaultSyntaxError) -> String {
        if let word = words.popFirst() { return word }
        let example: String = LinkConditions.vocabulary.first { $0.key == key }?.example ?? ""
        throw FaultSyntaxError(key: key, reason: "needs a value, such as \(key) \(example)")
    }

    private mutating func probability(of key: String) throws(FaultSyntaxError) -> Double {
        let probability: Double = try FaultUnits.probability(value(of: key), key)
        try rejectCorrelation(key)
        return probability
    }

    /// Accepts netem's trailing correlation only if it is zero.
    private mutating func rejectCorrelation(_ key: String) throws(FaultSyntaxError) {
        guard hasNumber, (try? FaultUnits.probability(words.removeFirst(), key)) != 0 else {
            return
        }
        throw FaultSyntaxError(key: key, reason: Self.correlationHint)
    }

    private mutating func readLoss() throws(FaultSyntaxError) {
        switch words.first?.lowercased() {
        case "random": words.removeFirst()
        case "state": throw FaultSyntaxError(key: "loss state", reason: "use loss gemodel")
        case "gemodel":
            words.removeFirst()
            var numbers: [String] = []
            while hasNumber { numbers.append(words.removeFirst()) }
            if numbers.count == 1 {
                numbers.append(try FaultUnits.percent(1 - FaultUnits.probability(numbers[0], "ge")))
            }
            conditions.loss = try Self.chain(numbers)
            return
        default: break
        }
        let mean: Double = try probability(of: "loss")
        conditions.loss = mean == 0 ? .none : .independent(mean)
    }

    private mutating func readSlot() throws(FaultSyntaxError) {
        let shortest: Duration = try FaultUnits.time(value(of: "slot"), "slot")
        let longest: Duration =
            try hasNumber ? FaultUnits.time(value(of: "slot"), "slot") : shortest
        guard shortest <= longest else {
            throw FaultSyntaxError(
                key: "slot",
                reason: "needs the shorter time first, as in slot 1ms 4ms"
            )
        }
        if let word = words.first?.lowercased(), word == "packets" || word == "bytes" {
            throw FaultSyntaxError(key: "slot \(word)", reason: "not supported; use rate")
        }
        conditions.slotIntervals = longest > .zero ? shortest...longest : nil
    }

    private mutating func applyBurst() throws(FaultSyntaxError) {
        guard let burst else { return }
        guard case .independent(let mean) = conditions.loss,
            let chain = LossModel.bursts(mean: mean, burst: burst)
        else {
            throw FaultSyntaxError(
                key: "loss_burst",
                reason: "needs `loss` of at most burst / (1 + burst), such as loss 5% loss_burst 3"
            )
        }
        conditions.loss = chain
    }

    private mutating func applyBucket() throws(FaultSyntaxError) {
        guard let bucketBytes else { return }
        guard conditions.policer != nil, bucketBytes >= 1500 else {
            throw FaultSyntaxError(
                key: "burst",
                reason: "needs `police` and at least 1500B, as in police 10Mbit/s burst 60kB; "
                    + "for bursts of loss use loss_burst"
            )
        }
        conditions.policer?.burstBytes = bucketBytes
    }

    private mutating func applyOutage() throws(FaultSyntaxError) {
        if outage == (nil, nil) || outage.length == .zero { return }
        guard let length = outage.length, let interval = outage.interval,
            let pattern = OutagePattern(length: length, interval: interval)
        else {
            throw FaultSyntaxError(
                key: outage.length == nil ? "every" : "outage",
                reason: "needs a length and a longer interval, as in outage 5ms every 100ms"
            )
        }
        conditions.outage = pattern
    }

    private mutating func review() {
        for group in [["delay", "rtt"], ["loss", "ge", "preset"], ["queue", "limit"]] {
            let given: [String] = keys.filter(group.contains)
            guard given.count > 1, let last = given.last else { continue }
            warnings.append(
                "\(given.joined(separator: " and ")) contradict each other; only \(last) applies"
            )
        }
        let prerequisites: KeyValuePairs<String, String> = [
            "copies": "duplicate", "bits": "corrupt", "by": "reorder", "dist": "jitter",
            "queue": "rate", "limit": "rate", "aqm": "rate", "ecn": "aqm",
        ]
        for (key, needed) in prerequisites where keys.contains(key) && !keys.contains(needed) {
            if needed == "rate", keys.contains("trace") { continue }
            warnings.append("\(key) has no effect without \(needed)")
        }
        if conditions.isDown, keys.count > 1 {
            warnings.append("down drops every packet, so the other settings have no effect")
        }
    }

    /// Builds a Gilbert-Elliott model from p, r and optionally the loss in the bad and good states.
    private static func chain(_ texts: [String]) throws(FaultSyntaxError) -> LossModel {
        var numbers: [Double] = []
        for text in texts { numbers.append(try FaultUnits.probability(text, "ge")) }
        guard (2...4).contains(numbers.count), numbers[0] + numbers[1] > 0 else {
            throw FaultSyntaxError(key: "ge", reason: "needs p/r/h/k, such as 1%/25%/100%/0%")
        }
        return .gilbertElliott(
            GilbertElliott(
                enterBad: numbers[0],
                leaveBad: numbers[1],
                lossInBad: numbers.count > 2 ? numbers[2] : 1,
                lossInGood: numbers.count > 3 ? numbers[3] : 0
            )
        )
    }

    private static func preset(_ name: String) throws(FaultSyntaxError) -> LossModel {
        switch name.lowercased() {
        case "wifi-busy": .gilbertElliott(GilbertElliott(enterBad: 0.01, leaveBad: 0.25))
        case "lte-handover": .gilbertElliott(GilbertElliott(enterBad: 0.001, leaveBad: 0.05))
        default:
            throw FaultSyntaxError(
                key: "preset",
                reason: "`\(name)` is not wifi-busy or lte-handover"
            )
        }
    }

    private static func hint(_ key: String) -> String {
        let known: [String] = LinkConditions.vocabulary.map(\.key)
        return suggestion(for: String(key.prefix(64)), among: known)
            .map { "unknown keyword; did you mean \($0)?" }
            ?? "unknown keyword; valid keywords are \(known.joined(separator: " "))"
    }
}
