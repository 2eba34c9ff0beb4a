import MeshFaults

/// The conditions of a link by key, so that later rules and the matrix can override single ones.
struct LinkSettings: Hashable, Sendable {
    enum Profile: String, CaseIterable {
        case lan, wifi, dsl, cable, edge, lossy, base
        case fourG = "4g"
        case threeG = "3g"
        case lowOrbit = "sat-leo"
        case geostationary = "sat-geo"

        fileprivate var values: [String: String] {
            switch self {
            case .lan: ["delay": "0.2ms"]
            case .wifi: ["delay": "3ms", "jitter": "2ms", "loss": "0.5%", "loss_burst": "3"]
            case .dsl: ["delay": "15ms", "rate": "2Mbit/s"]
            case .cable: ["delay": "12ms"]
            case .fourG: ["delay": "35ms", "jitter": "10ms", "loss": "1%"]
            case .threeG: ["delay": "75ms", "jitter": "25ms", "rate": "2Mbit/s"]
            case .edge: ["delay": "200ms", "rate": "240kbit/s"]
            case .lowOrbit: ["delay": "25ms", "jitter": "10ms"]
            case .geostationary: ["delay": "300ms", "rate": "20Mbit/s"]
            case .lossy: ["delay": "30ms", "loss": "10%"]
            case .base: ["delay": "15ms", "rate": "10Mbit/s", "queue": "25pkt"]
            }
        }
    }

    static let keys: [String] = ["profile"] + LinkConditions.vocabulary.map(\.key)
    private static let alternatives: [[String]] = [
        ["delay", "rtt"], ["loss", "ge", "preset"], ["queue", "limit"], ["rate", "trace"],
    ]

    static let perfect: LinkSettings = LinkSettings(nil)

    private var values: [String: String]

    init(_ profile: Profile? = .lan) { values = profile?.values ?? [:] }

    /// Replaces the name of a profile at the start of some conditions by those of its own that they do not give.
    static func expandingProfile(in text: String) -> String {
        let words: [String] = text.lowercased().split { $0.isWhitespace || ",;:=".contains($0) }
            .map(String.init)
        guard let name = words.first, let profile = Profile(rawValue: name) else { return text }
        var settings: LinkSettings = LinkSettings(profile)
        settings.values = settings.values.filter { key, _ in
            !words.contains { compete($0, key) || key == "loss_burst" && compete($0, "loss") }
        }
        return "\(settings.text) \(text.drop(while: \.isWhitespace).dropFirst(name.count))"
    }

    /// Returns whether setting one key undoes the other.
    static func compete(_ key: String, _ other: String) -> Bool {
        key == other || alternatives.contains { $0.contains(key) && $0.contains(other) }
    }

    /// Applies a profile first, which replaces all settings, and then the other keys.
    mutating func apply(
        _ members: [(key: String, value: JSON5)],
        traces: TraceLibrary
    ) throws(FileError) {
        for (key, value) in members where key == "profile" {
            values = try (value.choice("profile") as Profile).values
        }
        for (key, value) in members where key != "profile" && Self.keys.contains(key) {
            for other in Self.alternatives.first(where: { $0.contains(key) }) ?? []
            where other != key {
                guard !members.contains(where: { $0.key == other }) else {
                    throw value.error("'\(key)' and '\(other)' contradict each other; remove one")
                }
                values[other] = nil
            }
            let text: String = try value.text()
            let isFlag: Bool = ["down", "keep_order", "ecn"].contains(key)
            guard !isFlag || ["true", "false"].contains(text.lowercased()) else {
                throw value.error("expected true or false")
            }
            guard !text.isEmpty else { throw value.error("'\(key)' needs a value") }
            values[key] = !isFlag ? text : text.lowercased() == "true" ? "" : nil
        }
        do {
            _ = try traces.parse(text)
        } catch {
            let place: JSON5? = (members.first { $0.key == error.key } ?? members.last)?.value
            if let place { throw place.error(error.description) }
        }
    }

    var text: String {
        var values: [String: String] = values
        // A burst length from a profile must not keep a matrix from setting the loss to zero.
        if let loss = values["loss"], (try? FaultUnits.probability(loss, "")) == 0 {
            values["loss_burst"] = nil
        }
        let trace: [String] =
            values.removeValue(forKey: "trace").map { [ConditionsParser.setting(forTrace: $0)] }
            ?? []
        return (values.map { $1.isEmpty ? $0 : "\($0) \($1)" } + trace).sorted().joined(
            separator: " "
        )
    }
}
