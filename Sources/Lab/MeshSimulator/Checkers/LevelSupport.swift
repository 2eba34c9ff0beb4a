import MeshWire

/// Checks that a room's feature level rises only after all its members were upgraded and in one view.
///
/// A downgrade therefore works until then, and only a node that is too old is turned away.
struct LevelSupport {
    static let invariant: String = "the feature level rises only when every member supports it"

    /// Whether any node has recorded the next level.
    private(set) var hasRisen: Bool = false
    private var mayRise: Bool = false
    private var upgraded: Set<Life> = []
    /// The nodes of the views in which every process was upgraded.
    private var upgradedViews: Set<Set<Int>> = []
    /// The nodes that every roster lists.
    private var members: Set<Int> = []
    /// The nodes that were invited back, each with the only member that is sure to know of it.
    private var inviters: [Int: Int] = [:]

    mutating func noteStart(of life: Life, supporting level: FeatureLevel) {
        if life.incarnation == 1 { members.insert(life.node) }
        if level > .current { upgraded.insert(life) }
    }

    mutating func note(view: [Life]) {
        guard view.allSatisfy(upgraded.contains) else { return }
        upgradedViews.insert(Set(view.map(\.node)))
        evaluate()
    }

    /// Takes note that a node has begun to leave for good, or is being removed.
    mutating func noteDeparture(of node: Int) {
        members.remove(node)
        inviters[node] = nil
        evaluate()
    }

    mutating func noteReturn(of node: Int, invitedBy inviter: Int) { inviters[node] = inviter }

    mutating func check(level: FeatureLevel, at life: Life) throws(Violation) {
        guard level > .current else { return }
        hasRisen = true
        guard !mayRise || !upgraded.contains(life) else { return }
        let reason: String = mayRise ? "it does not support it" : "no view had all members upgraded"
        throw Violation(Self.invariant, "\(life) is at level \(level.number), but \(reason)")
    }

    func checkRefusal(of life: Life) throws(Violation) {
        guard !mayRise || upgraded.contains(life) else { return }
        throw Violation(Self.invariant, "\(life) was told that it is too old for the room")
    }

    func checkNewEntry(by life: Life) throws(Violation) {
        guard !hasRisen else { return }
        throw Violation(Self.invariant, "a new kind of entry by \(life) did not wait for the level")
    }

    private mutating func evaluate() {
        // order: only tested for a match
        for view in upgradedViews where view.isSuperset(of: members) {
            // order: only tested for a match
            if inviters.allSatisfy({ view.contains($0.key) || !view.contains($0.value) }) {
                mayRise = true
            }
        }
    }
}
