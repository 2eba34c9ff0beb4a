import Huddle
import MeshContent
import MeshNet
import MeshStore
import MeshWire

/// Follows the room's offers, and answers the requests about files.
actor FileService {
    private typealias Record = TransferRecords.Record

    private static let sessionName: String = FileSharing.sessionName

    private let node: Node
    private nonisolated let loop: EventLoop
    private let names: NameService
    nonisolated let policy: AcceptPolicy
    /// A message for the user if the list of transfers was damaged.
    nonisolated let damage: String?
    private let log: @Sendable (String) -> Void
    private let records: TransferRecords
    private let downloader: Downloader
    private var joining: Task<FileSharing, any Error>?
    private var joined: FileSharing?
    /// Until when a send waits for the other members to join.
    private var joinDeadline: Instant = .zero
    private var offers: OfferList = OfferList()
    private var reports: ProgressReports = ProgressReports()
    private var alerts: OfferAlerts = OfferAlerts()
    private let maker: OfferMaker = OfferMaker()
    /// Whether this node's progress may differ from its report.
    private var isReportDue: Bool = false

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
        let records: TransferRecords = TransferRecords(in: node.configuration.places, log: log)
        damage = records.damage
        (self.records, downloader) = (records, Downloader(records: records, log: log))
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
                    downloader.didJoin(sharing)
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
                Task { await seeder(sharing).restoreOffers() },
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
            if removed.isEmpty, await node.formerOffers == nil {
                records.expire(keeping: offers.current)
            }
            isReportDue = true
        }
        for task in tasks { task.cancel() }
        downloader.didLeave()
        _ = offers.update([])
        (joining, joined, reports) = (nil, nil, ProgressReports())
        flush()
        // A member that was out of reach for too long has to join again.
        if await node.room != nil { _ = try? await self.sharing() }
    }

    private func seeder(_ sharing: FileSharing) -> Seeder {
        Seeder(records: records, sharing: sharing)
    }

    private func take(_ offer: Offer, _ people: RecipientList, _ sharing: FileSharing) {
        switch records[offer]?.state {
        case nil where offer.sender == node.id: break
        case nil where people.directory.person(of: offer.sender) == node.id && offer.guest != nil:
            // This machine's web page has saved the upload already.
            let name: FileName = FileName(untrusted: offer.name, isFolder: false)
            let path: FilePath = policy.folder / name.fitted()
            Task {
                let isSaved: Bool = (try? await seeder(sharing).serve(offer, from: path)) != nil
                guard offers.current.contains(where: { $0.key == offer.key }) else { return }
                guard isSaved else { return announce(offer, people) }
                records.set(Record(state: .complete, path: path.percentEncoded), for: offer)
            }
        case nil: announce(offer, people)
        case .receiving?: downloader.resume(offer, on: self)
        case .complete?:
            guard let path = records[offer]?.location else { break }
            Task {
                do { try await seeder(sharing).serve(offer, from: path) } catch {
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
        if policy.mode == .all { downloader.start(offer, into: policy.folder, on: self) }
        if policy.mode == .none { return records.set(Record(state: .declined), for: offer) }
        alerts.add(offer)
    }

    private func forget(_ offer: Offer, _ people: RecipientList) {
        var outcome: FileInfo = describe(offer, people)
        outcome.isWithdrawn = true
        if outcome.isLocal
            ? isFinished(offer, people, ignoringAbsent: true) : outcome.state == .complete
        {
            offers.remember(outcome)
        }
        downloader.cancel(offer)
        reports.forget(offer)
        records.set(nil, for: offer)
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
            downloader.startQueued(on: self)
            flush()
            for (offer, error) in await seeder(sharing).failures(among: { ownOffers }) {
                fail(offer, error)
            }
            if [records.takeNews(), downloader.takeProgress()].contains(true) {
                isReportDue = true
            }
            // A program fetches files for others, so no sender waits for it.
            guard !node.configuration.isEphemeral, exchange(&isReportDue, with: false) else {
                continue
            }
            let incoming: [Offer] = offers.current.filter { $0.sender != node.id }
            for (page, bytes) in reports.changedPages(
                incoming.map { ($0, downloader.state(of: $0)) }
            ) {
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
        let quota: OfferQuota = OfferQuota(offers.current, of: node.id)
        guard quota.needsRoom else { return nil }
        let people: RecipientList = await recipientList()
        return quota.expendable { isFinished($0, people, ignoringAbsent: $1) }
    }

    private func isFinished(_ offer: Offer, _ people: RecipientList, ignoringAbsent: Bool) -> Bool {
        var entries: [NodeID: ProgressReports.Entry] = reports.entries(for: offer)
        if !node.configuration.isEphemeral { entries[node.id] = downloader.state(of: offer) }
        return people.isFinished(offer, reports: entries, ignoringAbsent: ignoringAbsent)
    }

    /// Returns the offers that have arrived and all that await a decision, if either has changed.
    func takeArrivals() async -> (arrived: [OfferSummary], waiting: [OfferSummary])? {
        let waiting: [Offer] = undecided
        guard let new = alerts.take(waiting: waiting.count) else { return nil }
        return await (summarize(new), summarize(waiting))
    }

    /// The offers that await a decision, if there are any.
    func waitingOffers() async -> Status.Offers? {
        let waiting: [Offer] = undecided
        guard !waiting.isEmpty else { return nil }
        return await Status.Offers(count: waiting.count, newest: summarize(waiting.suffix(3)))
    }

    private var ownOffers: [Offer] { offers.current.filter { $0.sender == node.id } }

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
        var record: Record = records.makeComplete(made.path, made.source)
        if path.parent.parent == node.configuration.places.outgoing {
            record.part = path.parent.percentEncoded
        }
        records.set(record, for: made.offer)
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
        while ownOffers.count >= limit {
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
        if records[offer]?.state == .complete, let path = records[offer]?.location,
            folder ?? path.parent == path.parent,
            (try? await seeder(sharing()).serve(offer, from: path)) != nil
        {
            return await describe(offer, recipientList())
        }
        let target: FilePath = folder ?? downloader.formerFolder(of: offer) ?? policy.folder
        do {
            try target.createDirectories()
        } catch {
            throw ControlFailure("file", "cannot receive \(offer.name): \(error)")
        }
        downloader.start(offer, into: target, on: self)
        flush()
        return await describe(offer, recipientList())
    }

    func decline(_ text: String) async throws -> FileInfo {
        let offer: Offer = try offers.find(text, own: node.id)
        await downloader.cancel(offer)?.value
        guard offer.sender != node.id, records[offer]?.state != .complete else {
            throw ControlFailure.request("this node already has \(offer.name)")
        }
        records.set(Record(state: .declined), for: offer)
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

    // MARK: Results

    /// Records that an offer of this node cannot be served, and withdraws it unless a member has it all.
    private func fail(_ offer: Offer, _ error: any Error) {
        guard records.fail(offer, toDo: "send", error) else { return }
        // The delay lets a waiting 'huddle send' read the reason.
        Task {
            try? await Task.sleep(for: .seconds(2))
            if reports.entries(for: offer).values.contains(where: { $0.state == .complete }) {
                return
            }
            try? await joined?.withdraw(offer.attachment)
        }
    }

    /// Writes the decisions that are not stored yet.
    func flush() { records.flush() }

    private func recipientList() async -> RecipientList {
        await RecipientList(in: joined?.session, of: node, directory: names.directory())
    }

    private func describe(_ offer: Offer, _ people: RecipientList) -> FileInfo {
        var info: FileInfo = FileInfo(
            offer,
            from: people.sender(of: offer),
            isLocal: offer.sender == node.id,
            progress: downloader.state(of: offer),
            record: records[offer]
        )
        if info.isLocal {
            info.recipients = people.recipients(of: offer, reports: reports.entries(for: offer))
        }
        return info
    }
}
