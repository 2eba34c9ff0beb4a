import Foundation
import Huddle
import MeshContent
import MeshNet
import MeshStore
import MeshWire

/// Sends files to the room, and receives those that the user accepts.
actor FileService {
    private typealias Record = TransferRecords.Record

    private static let sessionName: String = FileSharing.sessionName

    private let node: Node
    private nonisolated let loop: EventLoop
    private let names: NameService
    nonisolated let policy: AcceptPolicy
    private let log: @Sendable (String) -> Void
    private var records: TransferRecords
    private var joining: Task<FileSharing, any Error>?
    private var joined: FileSharing?
    /// Until when a send waits for the other members to join.
    private var joinDeadline: Instant = .zero
    private var offers: OfferList = OfferList()
    private var reports: ProgressReports = ProgressReports()
    private var queue: DownloadQueue = DownloadQueue()
    private var downloads: [String: Task<Void, Never>] = [:]
    private let maker: OfferMaker = OfferMaker()
    /// Whether this node's progress may differ from its report.
    private var isReportDue: Bool = false
    /// The offers that the user has not been alerted to.
    private var arrivals: [Offer] = []
    /// How many offers were waiting at the last alert.
    private var alertedCount: Int = 0

    nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    init(
        node: Node,
        names: NameService,
        policy: AcceptPolicy,
        log: @escaping @Sendable (String) -> Void
    ) {
        (self.node, loop, self.policy, self.log) = (node, node.loop, policy, log)
        self.names = names
        records = TransferRecords(in: node.configuration.places)
    }

    // MARK: The session

    /// Joins the room's file session whenever there is one, until the task is cancelled.
    func run() async {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        await joinIfStarted()
        for await _ in updates where joining == nil { await joinIfStarted() }
    }

    private func joinIfStarted() async {
        if await node.room != nil, await node.formerOffers != nil { _ = try? await sharing() }
        for session in await node.room?.sessions ?? []
        where await node.activity(of: session.id) == "huddle.\(Self.sessionName)" {
            _ = try? await sharing()
        }
    }

    private func sharing() async throws -> FileSharing {
        let task: Task<FileSharing, any Error> =
            joining
            ?? Task {
                do {
                    guard let room = await node.room else { throw HuddleError.noRoom }
                    let sharing: FileSharing = try await FileSharing(Self.sessionName, in: room)
                    (joined, joinDeadline) = (sharing, SystemClock.now() + .seconds(2))
                    Task { await follow(sharing) }
                    return sharing
                } catch {
                    joining = nil
                    throw error
                }
            }
        joining = task
        return try await task.value
    }

    private func follow(_ sharing: FileSharing) async {
        let tasks: [Task<Void, Never>] =
            [
                Task { await report(sharing) }, Task { await prune(sharing) },
                Task { await restore(sharing) },
            ]
            + (0..<ProgressReports.pageCount).map { page in
                Task { await receiveReports(page: page, sharing) }
            }
        for await list in await sharing.attachments() {
            let people: RecipientList = await recipientList()
            let revoked: Set<NodeID> = await node.revokedKeys
            let (added, removed): ([Offer], [Offer]) = offers.update(list)
            for offer in removed { forget(offer, people) }
            for offer in added where !revoked.contains(offer.sender) {
                take(offer, people, sharing)
            }
            if removed.isEmpty { records.expire(keeping: offers.current) }
            isReportDue = true
        }
        for task in tasks + downloads.values { task.cancel() }
        for offer in offers.update([]).removed { queue.cancel(offer) }
        (joining, joined, reports) = (nil, nil, ProgressReports())
        flush()
        // A member that was out of reach for too long has to join again.
        if await node.room != nil { _ = try? await self.sharing() }
    }

    /// Makes this node's recent offers again if their session has ended while no member was running.
    private func restore(_ sharing: FileSharing) async {
        await sharing.restoreOffers { [records] in
            records[Offer($0)].map { $0.state == .complete && !$0.isOld } == true
        }
    }

    private func take(_ offer: Offer, _ people: RecipientList, _ sharing: FileSharing) {
        switch records[offer]?.state {
        case nil where offer.sender == node.id: break
        case nil where people.directory.person(of: offer.sender) == node.id && offer.guest != nil:
            // This machine's web page has saved the upload already.
            let name: FileName = FileName(untrusted: offer.name, isFolder: false)
            let path: FilePath = policy.folder / name.fitted()
            Task {
                let isSaved: Bool = (try? await serve(offer, from: path, sharing)) != nil
                guard offers.current.contains(where: { $0.key == offer.key }) else { return }
                guard isSaved else { return announce(offer, people) }
                save(Record(state: .complete, path: path.percentEncoded), for: offer)
            }
        case nil: announce(offer, people)
        case .receiving?: enqueue(offer)
        case .complete?:
            guard let path = records[offer]?.path.map(FilePath.init(percentEncoded:)) else { break }
            Task {
                do { try await serve(offer, from: path, sharing) } catch {
                    if offer.sender == node.id { fail(offer, error) }
                }
            }
        default: break
        }
    }

    private func announce(_ offer: Offer, _ people: RecipientList) {
        guard records[offer] == nil else { return }
        let sender: String = people.summary(of: offer).from
        let advice: String = policy.mode == .ask ? "; run 'huddle files accept \(offer.id)'" : ""
        log(
            "\(sender) sent \(offer.name) (\(offer.attachment.size) bytes)\(advice)"
        )
        if policy.mode == .all { download(offer, into: policy.folder) }
        if policy.mode == .none { return save(Record(state: .declined), for: offer) }
        arrivals.append(offer)
    }

    private func forget(_ offer: Offer, _ people: RecipientList) {
        var outcome: FileInfo = describe(offer, people)
        outcome.isWithdrawn = true
        if outcome.isLocal
            ? isFinished(offer, people, ignoringAbsent: true) : outcome.state == .complete
        {
            offers.remember(outcome)
        }
        queue.cancel(offer)
        downloads[offer.key]?.cancel()
        reports.forget(offer)
        save(nil, for: offer)
    }

    // MARK: Periodic work

    private func receiveReports(page: Int, _ sharing: FileSharing) async {
        for await change in await sharing.session.latest("progress-\(page)").changes() {
            let peer: NodeID = change.participant.node
            reports.receive(change.value ?? [], page: page, from: peer, listed: offers.current)
        }
    }

    /// Tells the senders how far this node is, and notices sources that have changed.
    private func report(_ sharing: FileSharing) async {
        while (try? await Task.sleep(for: .milliseconds(offers.current.isEmpty ? 250 : 100))) != nil
        {
            startDownloads()
            flush()
            for (content, error) in await sharing.failures {
                for offer in offers.current
                where offer.attachment.content == content && offer.sender == node.id
                    && records[offer]?.state == .complete
                {
                    fail(offer, error)
                }
            }
            // A program fetches files for others, so no sender waits for it.
            guard !node.configuration.isEphemeral, exchange(&isReportDue, with: false) else {
                continue
            }
            let incoming: [Offer] = offers.current.filter { $0.sender != node.id }
            for (page, bytes) in reports.changedPages(incoming.map { ($0, state(of: $0)) }) {
                do {
                    try await sharing.session.latest("progress-\(page)").set(bytes)
                    reports.didPublish(bytes, page: page)
                } catch {
                    isReportDue = true
                }
            }
        }
    }

    /// Withdraws the offers of removed members, and old finished ones once three quarters of a limit are used.
    private func prune(_ sharing: FileSharing) async {
        while !Task.isCancelled {
            if let offer = await expendableOffer(),
                (try? await sharing.withdraw(offer.attachment)) != nil
            {
                continue
            }
            try? await Task.sleep(for: .milliseconds(250))
        }
    }

    private func expendableOffer() async -> Offer? {
        let revoked: Set<NodeID> = await node.revokedKeys
        if let offer = offers.current.first(where: { revoked.contains($0.sender) }) { return offer }
        let own: [Offer] = offers.current.filter { $0.sender == node.id }
        let limit: (own: Int, all: Int) = FileSharing.offerLimit
        for (list, limit) in [(own, limit.own), (offers.current, limit.all)]
        where list.count > limit * 3 / 4 {
            let people: RecipientList = await recipientList()
            if let offer = list.first(where: { isFinished($0, people, ignoringAbsent: false) }) {
                return offer
            }
            guard list.count >= limit * 15 / 16 else { continue }
            if let offer = list.first(where: { isFinished($0, people, ignoringAbsent: true) }) {
                return offer
            }
        }
        return nil
    }

    private func isFinished(_ offer: Offer, _ people: RecipientList, ignoringAbsent: Bool) -> Bool {
        var entries: [NodeID: ProgressReports.Entry] = reports.entries(for: offer)
        if !node.configuration.isEphemeral { entries[node.id] = state(of: offer) }
        return people.isFinished(offer, reports: entries, ignoringAbsent: ignoringAbsent)
    }

    /// Returns the offers that have arrived and all that await a decision, if either has changed.
    func takeArrivals() async -> (arrived: [OfferSummary], waiting: [OfferSummary])? {
        let (new, waiting): ([Offer], [Offer]) = (exchange(&arrivals, with: []), undecided)
        guard exchange(&alertedCount, with: waiting.count) != waiting.count || !new.isEmpty else {
            return nil
        }
        return await (summarize(new), summarize(waiting))
    }

    /// The offers that await a decision, if there are any.
    func waitingOffers() async -> Status.Offers? {
        let waiting: [Offer] = undecided
        guard !waiting.isEmpty else { return nil }
        return await Status.Offers(count: waiting.count, newest: summarize(waiting.suffix(3)))
    }

    private var undecided: [Offer] {
        offers.current.filter { $0.sender != node.id && records[$0] == nil }
    }

    private func summarize(_ list: [Offer]) async -> [OfferSummary] {
        guard !list.isEmpty else { return [] }
        let people: RecipientList = await recipientList()
        return list.map(people.summary)
    }

    // MARK: Requests

    func send(_ path: FilePath, to recipients: [NodeID], guest: String?) async throws -> FileInfo {
        guard recipients.count <= FileSharing.recipientLimit else {
            throw ControlFailure.request(
                "a file has at most \(FileSharing.recipientLimit) recipients"
            )
        }
        let sharing: FileSharing = try await sharing()
        let made: (offer: Offer, source: FileSource, path: FilePath)
        do {
            try await awaitQuota()
            made = try await maker.offer(path, to: recipients, guest: guest, in: sharing)
        } catch {
            throw OfferMaker.failure(error, sending: path)
        }
        var record: Record = completed(made.path, made.source)
        if path.parent.parent == node.configuration.places.outgoing {
            record.part = path.parent.percentEncoded
        }
        save(record, for: made.offer)
        flush()
        // The members join the session of the room's first file by themselves.
        while SystemClock.now() < joinDeadline, await isAwaitingMembers(sharing.session) {
            try await Task.sleep(for: .milliseconds(20))
        }
        var info: FileInfo = await describe(made.offer, recipientList())
        info.skipped = made.source.skipped.map(\.description)
        if !made.source.unreadable.isEmpty {
            info.unreadable = made.source.unreadable.map(\.description)
        }
        return info
    }

    /// Waits while a finished offer is about to make room, and fails before a file is hashed in vain.
    private func awaitQuota() async throws {
        let (limit, deadline): (Int, Instant) = (
            FileSharing.offerLimit.own, SystemClock.now() + .seconds(5)
        )
        while offers.current.count(where: { $0.sender == node.id }) >= limit {
            guard SystemClock.now() < deadline, await expendableOffer() != nil else {
                throw JournalError.quotaExceeded(used: limit, limit: limit)
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    private func isAwaitingMembers(_ session: Session) async -> Bool {
        let joined: [NodeID] = await session.participants.map(\.node)
        return await node.members.contains {
            $0.isPresent && !$0.hasTemporaryKey && !joined.contains($0.node)
        }
    }

    /// Lists all offers, or those with the given IDs, even if they have finished and made room.
    func list(ids: Set<String>?) async -> FileList {
        let hashing: [String: FileList.Hashing] = await maker.hashing
        let people: RecipientList = await recipientList()
        let files: [FileInfo] = offers.current.filter { ids?.contains($0.id) != false }.map {
            describe($0, people)
        }
        return FileList(files: offers.outcomes(of: ids ?? []) + files, hashing: hashing)
    }

    func accept(_ text: String, into folder: FilePath?) async throws -> FileInfo {
        let offer: Offer = try offers.find(text, own: node.id)
        guard offer.sender != node.id else {
            throw ControlFailure.request("\(offer.name) was sent by this node")
        }
        let path: FilePath? = records[offer]?.path.map(FilePath.init(percentEncoded:))
        let isComplete: Bool = records[offer]?.state == .complete
        if isComplete, let path, folder ?? path.parent == path.parent,
            (try? await serve(offer, from: path, sharing())) != nil
        {
            return await describe(offer, recipientList())
        }
        // A folder in which a transfer could not even start is not tried again.
        let part: FilePath? = records[offer]?.part.map(FilePath.init(percentEncoded:))
        let isBegun: Bool = records[offer]?.state != .failed || (try? part?.kind()) != nil
        let former: FilePath? = isComplete ? path?.parent : isBegun ? path : nil
        let target: FilePath = folder ?? former ?? policy.folder
        do {
            try target.createDirectories()
        } catch {
            throw ControlFailure("file", "cannot receive \(offer.name): \(error)")
        }
        download(offer, into: target)
        flush()
        return await describe(offer, recipientList())
    }

    func decline(_ text: String) async throws -> FileInfo {
        let offer: Offer = try offers.find(text, own: node.id)
        queue.cancel(offer)
        downloads[offer.key]?.cancel()
        await downloads[offer.key]?.value
        guard offer.sender != node.id, records[offer]?.state != .complete else {
            throw ControlFailure.request("this node already has \(offer.name)")
        }
        save(Record(state: .declined), for: offer)
        flush()
        return await describe(offer, recipientList())
    }

    func remove(_ text: String) async throws -> FileInfo {
        let offer: Offer = try offers.find(text)
        let info: FileInfo = await describe(offer, recipientList())
        do {
            try await sharing().session.journal.remove(offer.attachment)
        } catch {
            throw ControlFailure("file", "cannot remove \(offer.name): \(error)")
        }
        return info
    }

    // MARK: Transfers

    private func serve(_ offer: Offer, from path: FilePath, _ sharing: FileSharing) async throws {
        let source: FileSource = try await records.source(at: path, index: records[offer]?.index)
        try await sharing.serve(offer.attachment, from: source)
    }

    private func note(_ update: TransferProgress, of offer: Offer) {
        queue.note(update, of: offer)
        isReportDue = true
    }

    private func download(_ offer: Offer, into folder: FilePath) {
        guard downloads[offer.key] == nil, let joined else { return }
        let part: String = joined.partPath(of: offer.attachment, in: folder).percentEncoded
        save(Record(state: .receiving, path: folder.percentEncoded, part: part), for: offer)
        enqueue(offer)
    }

    private func enqueue(_ offer: Offer) {
        queue.add(offer)
        startDownloads()
    }

    private func startDownloads() {
        while let joined, let offer = queue.next() {
            downloads[offer.key] = Task {
                await fetch(offer, joined)
                downloads[offer.key] = nil
                queue.didFinish(offer)
                startDownloads()
            }
        }
    }

    private func fetch(_ offer: Offer, _ sharing: FileSharing) async {
        guard let folder = records[offer]?.path.map(FilePath.init(percentEncoded:)) else { return }
        do {
            let delivery: PartialFile.Delivery = try await sharing.download(
                offer.attachment,
                into: folder
            ) { update in
                Task { await self.note(update, of: offer) }
            }
            var record: Record = completed(delivery.path, delivery.source)
            record.notes = delivery.notes.isEmpty ? nil : delivery.notes
            save(record, for: offer)
            flush()
            for line in ["received \(delivery.path)"] + delivery.notes { log(line) }
        } catch JournalError.sessionInvalidated, JournalError.removed {
            return
        } catch {
            if !Task.isCancelled { fail(offer, error) }
        }
    }

    private func completed(_ path: FilePath, _ source: FileSource) -> Record {
        var record: Record = Record(state: .complete, path: path.percentEncoded)
        do { record.index = try records.storeIndex(of: source) } catch {
            log("\(path.name) cannot be served after a restart: \(error.localizedDescription)")
        }
        return record
    }

    private func fail(_ offer: Offer, _ error: any Error) {
        guard var record = records[offer] else { return }
        (record.state, record.failure) = (.failed, "\(error)")
        save(record, for: offer)
        log("cannot \(offer.sender == node.id ? "send" : "receive") \(offer.name): \(error)")
        guard offer.sender == node.id else { return }
        // Nobody can complete it. The delay lets a waiting 'huddle send' read the reason.
        Task {
            try? await Task.sleep(for: .seconds(2))
            if reports.entries(for: offer).values.contains(where: { $0.state == .complete }) {
                return
            }
            try? await joined?.withdraw(offer.attachment)
        }
    }

    private func save(_ record: Record?, for offer: Offer) {
        records.set(record, for: offer.key)
        isReportDue = true
    }

    /// Writes the decisions that are not stored yet.
    func flush() {
        do { try records.flush() } catch {
            log("cannot save the list of transfers: \(error.localizedDescription)")
        }
    }

    private func state(of offer: Offer) -> ProgressReports.Entry {
        let state: FileState = records[offer]?.state ?? .offered
        guard state == .receiving, let update = queue.progress(of: offer) else {
            return (state, state == .complete ? offer.attachment.size : 0)
        }
        return (update.phase == .blocked ? .waiting : .receiving, update.bytesDone)
    }

    private func recipientList() async -> RecipientList {
        await RecipientList(in: joined?.session, of: node, directory: names.directory())
    }

    private func describe(_ offer: Offer, _ people: RecipientList) -> FileInfo {
        var info: FileInfo = FileInfo(
            offer,
            from: people.sender(of: offer),
            isLocal: offer.sender == node.id,
            progress: state(of: offer),
            record: records[offer]
        )
        if info.isLocal {
            info.recipients = people.recipients(of: offer, reports: reports.entries(for: offer))
        }
        return info
    }
}
