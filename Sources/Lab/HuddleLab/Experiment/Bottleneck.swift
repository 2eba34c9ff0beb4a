import MeshFaults

/// A queue that the packets of several links pass before their own conditions apply.
struct Bottleneck: Codable, Sendable {
    static let limit: Int = 16
    private static let conditionKeys: [String] = ["rate", "trace", "queue", "limit", "aqm", "ecn"]

    let name: String
    let pairs: [NodePair]
    /// Its conditions, in the words of the file.
    let text: String
    let bitsPerSecond: Double
    let usesECN: Bool

    init(
        _ item: JSON5,
        nodes: NodeNames,
        flows: inout FlowNames,
        traces: TraceLibrary
    ) throws(FileError) {
        let fields: Fields = try Fields(item, keys: ["from", "to", "name"] + Self.conditionKeys)
        var settings: LinkSettings = LinkSettings.perfect
        try settings.apply(fields.members, traces: traces)
        let conditions: LinkConditions? = try? traces.parse(settings.text).conditions
        guard
            let rate = conditions?.trace?.meanBitsPerSecond
                ?? conditions?.rateBitsPerSecond.map(Double.init)
        else { throw item.error("a bottleneck needs a 'rate' or a 'trace'") }
        name = try flows.add(fields["name"], otherwise: "bottleneck")
        pairs = try nodes.pairs(of: fields, at: item)
        text = settings.text
        bitsPerSecond = rate
        usesECN = conditions?.usesECN == true
    }
}
