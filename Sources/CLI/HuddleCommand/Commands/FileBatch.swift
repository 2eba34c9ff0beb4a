import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// Follows the transfers of one command, which may be more than the node lists at a time.
struct FileBatch {
    typealias Progress = (done: UInt64, note: String?)

    /// The node remembers ten times as many offers that have made room.
    private static let refreshInterval: Int = 100
    private static let idsPerRequest: Int = 4096

    private let client: ControlClient
    private let isFinished: (FileInfo) -> Bool
    private var files: [FileInfo] = []
    /// The indices of the transfers that have not finished.
    private var open: [Int] = []
    /// When the node last listed all of those.
    private var lastComplete: ContinuousClock.Instant = .now

    init(_ client: ControlClient, isFinished: @escaping (FileInfo) -> Bool) {
        (self.client, self.isFinished) = (client, isFinished)
    }

    mutating func add(_ file: FileInfo) throws(Failure) {
        open.append(files.count)
        files.append(file)
        lastComplete = .now
        if files.count % Self.refreshInterval == 0 { _ = try refresh() }
    }

    /// Asks the node once, and returns the latest state of all transfers.
    mutating func refresh() throws(Failure) -> [FileInfo] {
        let ids: [String] = open.prefix(Self.idsPerRequest).map { files[$0].id }
        var listed: [String: FileInfo] = [:]
        for file in try client.ask(.listFiles(ids: ids)).decode(FileList.self).files {
            listed[file.id] = file
        }
        if ids.allSatisfy({ listed[$0] != nil }) { lastComplete = .now }
        for index in open { files[index] = listed[files[index].id] ?? files[index] }
        open = open.filter { listed[files[$0].id].map(isFinished) != true }
        return files
    }

    /// Shows the progress until all transfers have finished, and returns them.
    mutating func wait(_ progress: ([FileInfo]) -> Progress) throws(Failure) -> [FileInfo] {
        var meter: TransferMeter = TransferMeter()
        defer { meter.clear() }
        lastComplete = .now
        while true {
            let (done, note): Progress = progress(try refresh())
            guard !open.isEmpty else { return files }
            guard lastComplete.duration(to: .now) < .seconds(2) else {
                throw Failure(
                    "noFile",
                    "the file was withdrawn, its source has changed, or this node is in another room"
                )
            }
            let label: String = files.count == 1 ? files[0].name : "\(files.count) items"
            meter.show(label, done: done, of: files.reduce(0) { $0 + $1.bytes }, note: note)
            // A request costs the node little unless it lists many files.
            _ = try client.nextEvent(within: .milliseconds(open.count < 10 ? 25 : 100))
        }
    }
}
