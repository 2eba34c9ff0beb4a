import Huddle
import MeshStore
import MeshWire

/// Fetches the accepted offers, and records the results.
///
/// Confined to the actor that owns it, on which its tasks run.
final class Downloader {
    private let records: TransferRecords
    private let log: @Sendable (String) -> Void
    private var sharing: FileSharing?
    private var queue: DownloadQueue = DownloadQueue()
    private var tasks: [String: Task<Void, Never>] = [:]
    private var hasProgressed: Bool = false

    init(records: TransferRecords, log: @escaping @Sendable (String) -> Void) {
        (self.records, self.log) = (records, log)
    }

    /// Whether a download runs that has a holder.
    var isBusy: Bool { queue.activeCount > 0 }

    func didJoin(_ sharing: FileSharing) { self.sharing = sharing }

    /// Stops all downloads and keeps their records, because their session has ended.
    func didLeave() {
        for task in tasks.values { task.cancel() }
        queue.cancelAll()
        sharing = nil
    }

    /// Returns whether a download has progressed since the last call.
    func takeProgress() -> Bool { exchange(&hasProgressed, with: false) }

    func state(of offer: Offer) -> ProgressReports.Entry {
        let state: FileState = records[offer]?.state ?? .offered
        guard state == .receiving, let update = queue.progress(of: offer) else {
            return (state, state == .complete ? offer.attachment.size : 0)
        }
        return (update.phase == .blocked ? .waiting : .receiving, update.bytesDone)
    }

    /// The folder of an earlier download, unless that could not even start there.
    func formerFolder(of offer: Offer) -> FilePath? {
        guard let record = records[offer] else { return nil }
        let part: FilePath? = record.part.map(FilePath.init(percentEncoded:))
        if record.state == .failed, (try? part?.kind()) == nil { return nil }
        return record.state == .complete ? record.location?.parent : record.location
    }

    /// Records and queues a download, unless it is running.
    func start(_ offer: Offer, into folder: FilePath, on owner: isolated any Actor) {
        guard tasks[offer.key] == nil, let sharing else { return }
        let part: String = sharing.partPath(of: offer.attachment, in: folder).percentEncoded
        records.set(.init(state: .receiving, path: folder.percentEncoded, part: part), for: offer)
        resume(offer, on: owner)
    }

    /// Queues a download that is on record.
    func resume(_ offer: Offer, on owner: isolated any Actor) {
        queue.add(offer)
        startQueued(on: owner)
    }

    func startQueued(on owner: isolated any Actor) {
        while let sharing, let offer = queue.next() {
            tasks[offer.key] = Task {
                await fetch(offer, sharing, on: owner)
                tasks[offer.key] = nil
                queue.didFinish(offer)
                startQueued(on: owner)
            }
        }
    }

    /// Returns the download's task, which may still be ending.
    @discardableResult
    func cancel(_ offer: Offer) -> Task<Void, Never>? {
        queue.cancel(offer)
        tasks[offer.key]?.cancel()
        return tasks[offer.key]
    }

    private func fetch(_ offer: Offer, _ sharing: FileSharing, on owner: isolated any Actor) async {
        guard let folder = records[offer]?.location else { return }
        let (updates, sink) = AsyncStream<TransferProgress>.makeStream()
        defer { sink.finish() }
        Task { await follow(updates, of: offer, on: owner) }
        do {
            let delivery: PartialFile.Delivery = try await sharing.download(
                offer.attachment,
                into: folder
            ) { sink.yield($0) }
            var record: TransferRecords.Record = records.makeComplete(
                delivery.path,
                delivery.source
            )
            record.notes = delivery.notes.isEmpty ? nil : delivery.notes
            records.set(record, for: offer)
            records.flush()
            for line in ["received \(delivery.path)"] + delivery.notes { log(line) }
        } catch JournalError.sessionInvalidated, JournalError.removed {
            return
        } catch {
            if !Task.isCancelled { records.fail(offer, toDo: "receive", error) }
        }
    }

    private func follow(
        _ updates: AsyncStream<TransferProgress>,
        of offer: Offer,
        on owner: isolated any Actor
    ) async {
        for await update in updates {
            queue.note(update, of: offer)
            hasProgressed = true
            records.changes.fire()
        }
    }
}
