import HuddleConsole

/// Finds the writes of programs that a run's power cuts and disk faults could not reach.
struct DiskEvidence {
    private(set) var warnings: [String] = []
    /// Why a pass would prove nothing.
    private(set) var doubts: [String] = []

    init(_ records: [Record], of experiment: Experiment) {
        let faults: [Fault] = experiment.timeline.faults
        var hit: Set<Int> = []
        var idle: Set<Int> = []
        for record in records {
            guard case .began(let index) = record.event, faults[index].kind.concernsDisk else {
                continue
            }
            hit.insert(record.node)
            if faults[index].kind.failsDisk { idle.insert(index) }
        }
        for case .blocked(let index) in records.map(\.event) { idle.remove(index) }
        doubts = idle.sorted().map {
            "the \(faults[$0].kind.rawValue) at \(significant(faults[$0].start)) s failed no call on a file in $HUDDLE_DATA"
        }
        for record in records where hit.contains(record.node) {
            guard let text = Self.caveat(in: record, names: experiment.nodes.all) else { continue }
            if case .diskUnwatched = record.event {
                if !doubts.contains(text) { doubts.append(text) }
            } else if !warnings.contains(text) {
                warnings.append(text)
            }
        }
    }

    /// Puts a record about writes that escape the lab into words.
    static func caveat(in record: Record, names: [String]) -> String? {
        switch record.event {
        case .diskUnwatched(let reason):
            "the kernel of \(names[record.node]) does not let the lab see writes, so none is lost or fails (\(reason))"
        case .diskGap(let reason):
            "on \(names[record.node]), power cuts and disk faults miss some writes: \(reason)"
                .printable
        default: nil
        }
    }
}
