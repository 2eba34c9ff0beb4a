import Huddle
import MeshContent
import MeshStore
import MeshWire

/// Follows the offers in the room's file session, and exchanges progress reports about them.
///
/// Confined to the actor that owns it, on which its tasks run.
final class OfferTracker {
    private typealias Record = TransferRecords.Record

    private static let sessionName: String = FileSharing.sessionName

    private let node: Node
    private let names: NameService
    private let policy: AcceptPolicy
    private let records: TransferRecords
    private let downloader: Downloader
    private let log: @Sendable (String) -> Void
    private var joining: Task<FileSharing, any Error>?
    private var joined: FileSharing?
    /// The members that were present when this node made an offer, by its key.
    private var addressees: [String: Set<NodeID>] = [:]
    private(set) var offers: OfferList = OfferList()
    private var reports: ProgressReports = ProgressReports()
    private var alerts: OfferAlerts = OfferAlerts()
    /// Whether this node's progress may differ from its report.
    private var isReportDue: Bool = false
    /// Fires when an offer may have to make room.
    let pruning: Trigger = Trigger()

    init(
        node: Node,
        names: NameService,
        policy: AcceptPolicy,
        records: TransferRecords,
        downloader: Downloader,
        log: @escaping @Sendable (String) -> Void
    ) {
        (self.node, self.names, self.policy) = (node, names, policy)
        (self.records, self.downloader, self.log) = (records, downloader, log)
    }

    // MARK: The session

    /// Joins the room's file session whenever there is one, until the task is cancelled.
    func run(on owner: isolated any Actor) async {
        let updates: MailboxSequence<RoomUpdate> = await node.updates()
        await joinIfStarted(on: owner)
        for await _ in updates where joining == nil { await joinIfStarted(on: owner) }
    }

    private func joinIfStarted(on owner: isolated any Actor) async {
        if await node.room != nil, await node.read(\.stay.formerOffers) != nil {
            _ = try? await sharing(on: owner)
        }
        for session in await node.room?.sessions ?? []
        where await node.read({ $0.stay.summary.activity(of: session.id) })
            == "huddle.\(Self.sessionName)"
        {
            _ = try? await sharing(on: owner)
        }
    }

    /// Returns the file session, and starts or joins it if necessary.
    func sharing(on owner: isolated any Actor) async throws -> FileSharing {
        let task: Task<FileSharing, any Error> =
            joining
            ?? Task {
                do {
                    guard let room = await node.room else { throw HuddleError.noRoom }
                    let sharing: FileSharing = try await FileSharing(Self.sessionName, in: room)
                    joined = sharing
                    downloader.didJoin(sharing)
                    Task { await follow(sharing, on: owner) }
                    return sharing
                } catch {
                    joining = nil
                    throw error
                }
            }
        joining = task
        return try await task.value
    }

    private func follow(_ sharing: FileSharing, on owner: isolated any Actor) async {
        let tasks: [Task<Void, Never>] =
            [
                Task { await report(sharing, on: owner) }, Task { await prune(sharing, on: owner) },
                Task { await seeder(sharing).restoreOffers(log: log, on: owner) },
            ]
            + (0..<ProgressReports.pageCount).map { page in
                Task { await receiveReports(page: page, sharing, on: owner) }
            }
        for await list in await sharing.attachments() {
            let people: RecipientList = await recipientList()
            let revoked: Set<NodeID> = await node.read(\.stay.members.revokedKeys)
            let (added, removed): ([Offer], [Offer]) = offers.update(list)
            for offer in removed { forget(offer, people) }
            for offer in added where !revoked.contains(offer.sender) {
                take(offer, people, sharing, on: owner)
            }
            if removed.isEmpty, await node.read(\.stay.formerOffers) == nil {
                records.expire(keeping: offers.current)
            }
            isReportDue = true
            records.changes.fire()
            pruning.fire()
        }
        for task in tasks { task.cancel() }
        downloader.didLeave()
        _ = offers.update([])
        (joining, joined, reports) = (nil, nil, ProgressReports())
        records.flush()
        // A member that was out of reach for too long has to join again.
        if await node.room != nil { _ = try? await self.sharing(on: owner) }
    }

    private func seeder(_ sharing: FileSharing) -> Seeder {
        Seeder(records: records, sharing: sharing)
    }

    private func take(
        _ offer: Offer,
        _ people: RecipientList,
        _ sharing: FileSharing,
        on owner: isolated any Actor
    ) {
        switch records[offer]?.state {
        case nil where offer.sender == node.id: break
        case nil where people.directory.person(of: offer.sender) == node.id && offer.guest != nil:
            // This machine's web page has saved the upload already.
            let name: FileName = FileName(untrusted: offer.name, isFolder: false)
            let path: FilePath = policy.folder / name.fitted()
            Task {
                let isSaved: Bool = (try? await seeder(sharing).serve(offer, from: path)) != nil
                guard offers.current.contains(where: { $0.key == offer.key }) else { return }
                guard isSaved else { return announce(offer, people, on: owner) }
                records.set(Record(state: .complete, path: path.percentEncoded), for: offer)
            }
        case nil: announce(offer, people, on: owner)
        case .receiving?: downloader.resume(offer, on: owner)
        case .complete?:
            guard let path = records[offer]?.location else { break }
            Task {
                // A new offer of this node may be on record by now, and needs no second hash.
                guard await !sharing.isServing(offer.attachment) else { return }
                do { try await seeder(sharing).serve(offer, from: path) } catch {
                    if offer.sender == node.id { fail(offer, error, on: owner) }
                }
            }
        default: break
        }
    }

    private func announce(_ offer: Offer, _ people: RecipientList, on owner: isolated any Actor) {
        guard records[offer] == nil else { return }
        let sender: String = people.summary(of: offer).from
        let advice: String = policy.mode == .ask ? "; run 'huddle files accept \(offer.id)'" : ""
        log(
            "\(sender) sent \(offer.name) (\(offer.attachment.size) bytes)\(advice)"
        )
        if policy.mode == .all { downloader.start(offer, into: policy.folder, on: owner) }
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
        addressees[offer.key] = nil
        records.set(nil, for: offer)
    }

    // MARK: Periodic work

    /// Has the work done that no event announces: retries, and the search for sources that have changed.
    func tick() {
        records.flush()
        guard !offers.current.isEmpty || isReportDue else { return }
        records.changes.fire()
        pruning.fire()
    }

    private func receiveReports(
        page: Int,
        _ sharing: FileSharing,
        on owner: isolated any Actor
    ) async {
        for await change in await sharing.session.latest("progress-\(page)").changes() {
            let peer: NodeID = change.participant.node
            reports.receive(change.value ?? [], page: page, from: peer, listed: offers.current)
        }
    }

    /// Tells the senders how far this node is, and notices sources that have changed.
    private func report(_ sharing: FileSharing, on owner: isolated any Actor) async {
        while await pauseReports(on: owner) {
            downloader.startQueued(on: owner)
            records.flush()
            for (offer, error) in await seeder(sharing).failures(among: { ownOffers }) {
                fail(offer, error, on: owner)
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

    /// Waits for a change, or limits the reports of running downloads; returns `false` if cancelled.
    private func pauseReports(on owner: isolated any Actor) async -> Bool {
        guard await records.changes.wait() else { return false }
        // A finished download brings the report forward.
        for _ in 0..<10 where downloader.isBusy { await node.sleep(for: .milliseconds(10)) }
        return !Task.isCancelled
    }

    /// Withdraws the offers of removed members, and old finished ones once three quarters of a limit are used.
    private func prune(_ sharing: FileSharing, on owner: isolated any Actor) async {
        while !Task.isCancelled {
            let batch: [JournalAttachment] = await expendableOffers().prefix(FileSharing.batchLimit)
                .map(\.attachment)
            if !batch.isEmpty, (try? await sharing.withdraw(batch)) != nil { continue }
            _ = await pruning.wait()
        }
    }

    /// Returns the offers that are withdrawn next.
    func expendableOffers() async -> [Offer] {
        let revoked: Set<NodeID> = await node.read(\.stay.members.revokedKeys)
        let orphans: [Offer] = offers.current.filter { revoked.contains($0.sender) }
        guard orphans.isEmpty else { return orphans }
        let quota: OfferQuota = OfferQuota(offers.current, of: node.id)
        guard quota.needsRoom else { return [] }
        let people: RecipientList = await recipientList()
        return quota.expendable { isFinished($0, people, ignoringAbsent: $1) }
    }

    private func isFinished(_ offer: Offer, _ people: RecipientList, ignoringAbsent: Bool) -> Bool {
        var entries: [NodeID: ProgressReports.Entry] = self.entries(for: offer)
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

    var ownOffers: [Offer] { offers.current.filter { $0.sender == node.id } }

    private var undecided: [Offer] {
        offers.current.filter { $0.sender != node.id && records[$0] == nil }
    }

    private func summarize(_ list: [Offer]) async -> [OfferSummary] {
        guard !list.isEmpty else { return [] }
        let people: RecipientList = await recipientList()
        return list.map(people.summary)
    }

    // MARK: Results

    /// Records that an offer of this node cannot be served, and withdraws it unless a member has it all.
    private func fail(_ offer: Offer, _ error: any Error, on owner: isolated any Actor) {
        guard records.fail(offer, toDo: "send", error) else { return }
        // The delay lets a waiting 'huddle send' read the reason.
        Task {
            _ = owner
            await node.sleep(for: .seconds(2))
            if reports.entries(for: offer).values.contains(where: { $0.state == .complete }) {
                return
            }
            try? await joined?.withdraw([offer.attachment])
        }
    }

    /// Lists these members as the recipients of new offers, even before they have joined the session.
    func expect(_ members: Set<NodeID>, for new: [Offer]) {
        if addressees.count > 2 * FileSharing.offerLimit.own {
            let listed: Set<String> = Set(offers.current.map(\.key))
            addressees = addressees.filter { listed.contains($0.key) }
        }
        for offer in new { addressees[offer.key] = members }
    }

    private func entries(for offer: Offer) -> [NodeID: ProgressReports.Entry] {
        var entries: [NodeID: ProgressReports.Entry] = reports.entries(for: offer)
        for member in addressees[offer.key] ?? [] where entries[member] == nil {
            entries[member] = (.offered, 0)
        }
        return entries
    }

    func recipientList() async -> RecipientList {
        await RecipientList(in: joined?.session, of: node, directory: names.directory())
    }

    func describe(_ offer: Offer, _ people: RecipientList) -> FileInfo {
        var info: FileInfo = FileInfo(
            offer,
            from: people.sender(of: offer),
            isLocal: offer.sender == node.id,
            progress: downloader.state(of: offer),
            record: records[offer]
        )
        if info.isLocal {
            info.recipients = people.recipients(of: offer, reports: entries(for: offer))
        }
        return info
    }
}
