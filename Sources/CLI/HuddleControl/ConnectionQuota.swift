import Huddle
import HuddleClient

/// Limits the number of clients, and keeps a reserve through which an operator still reaches the node.
struct ConnectionQuota {
    /// The open files that the full quota needs, with those that the node uses itself.
    static let wantedFiles: Int = ControlMessage.connectionsMaximum + otherFiles
    static let reserveSize: Int = 64
    private static let otherFiles: Int = 1024

    private let limit: Int
    private var regularCount: Int = 0
    /// The connections beyond the limit, oldest first.
    private var reserve: [Int] = []

    init(fileLimit: Int) { limit = max(fileLimit - Self.otherFiles, fileLimit / 2) }

    var refusal: ControlFailure {
        var failure: ControlFailure = ControlFailure(
            "tooMany",
            "too many clients are connected to the node: the limit is \(limit)",
            hint: limit < ControlMessage.connectionsMaximum
                ? "start the node with a hard limit of \(Self.wantedFiles) open files ('ulimit -n')"
                : "end some of them; 'huddle locks' lists those that wait for a lock"
        )
        failure.mayTakeEffect = false
        return failure
    }

    /// Counts a new connection, and returns one that must close to make room for it.
    mutating func add(_ id: Int) -> Int? {
        if regularCount < limit { regularCount += 1 } else { reserve.append(id) }
        return reserve.count > Self.reserveSize ? reserve[0] : nil
    }

    mutating func remove(_ id: Int) {
        if let index = reserve.firstIndex(of: id) {
            reserve.remove(at: index)
        } else if reserve.isEmpty {
            regularCount -= 1
        } else {
            // The oldest connection of the reserve takes the free place.
            reserve.removeFirst()
        }
        assert(regularCount >= 0)
    }

    func allows(_ request: ClientRequest, on id: Int) -> Bool {
        guard reserve.contains(id) else { return true }
        return switch request.body {
        case .other(.status), .other(.peers), .other(.listLocks), .other(.down): true
        default: false
        }
    }
}
