import Huddle
import HuddleClient
import MeshContent
import MeshNet
import MeshStore
import MeshWire

/// Answers the requests about files.
actor FileService: LoopActor {
    private let node: Node
    private let names: NameService
    nonisolated let loop: EventLoop
    nonisolated let policy: AcceptPolicy
    /// A message for the user if the list of transfers was damaged.
    nonisolated let damage: String?
    private let records: TransferRecords
    private let downloader: Downloader
    private let tracker: OfferTracker
    private let maker: OfferMaker = OfferMaker()

    init(
        node: Node,
        names: NameService,
        policy: AcceptPolicy,
        log: @escaping @Sendable (String) -> Void
    ) {
        let records: TransferRecords = TransferRecords(in: node.configuration.places, log: log)
        let downloader: Downloader = Downloader(records: records, log: log)
        (self.node, loop, self.policy, damage) = (node, node.loop, policy, records.damage)
        (self.records, self.downloader, self.names) = (records, downloader, names)
        tracker = OfferTracker(
            node: node,
            names: names,
            policy: policy,
            records: records,
            downloader: downloader,
            log: log
        )
    }

    /// Follows the room's offers until the task is cancelled.
    func run() async { await tracker.run(on: self) }

    func tick() { tracker.tick() }

    /// Writes the decisions that are not stored yet.
    func flush() { records.flush() }

    /// Returns the offers that have arrived and all that await a decision, if either has changed.
    func takeArrivals() async -> (arrived: [OfferSummary], waiting: [OfferSummary])? {
        await tracker.takeArrivals()
    }

    /// The offers that await a decision, if there are any.
    func waitingOffers() async -> Status.Offers? { await tracker.waitingOffers() }

    /// Offers the first of `paths` or throws why not; as many of the next ones as fit go with it.
    func send(_ paths: [String], to members: [String], guest: String?) async throws -> FileReply {
        let directory: MemberDirectory = await names.directory()
        let recipients: [NodeID] = try members.map { try directory.resolve($0, in: .recipients) }
        let sources: [FilePath] = paths.map(FilePath.init(percentEncoded:))
        let offers: [FileInfo] = try await send(sources, to: recipients, guest: guest)
        return FileReply(file: offers[0], more: paths.count > 1 ? Array(offers.dropFirst()) : nil)
    }

    private func send(
        _ paths: [FilePath],
        to recipients: [NodeID],
        guest: String?
    ) async throws -> [FileInfo] {
        guard recipients.count <= FileSharing.recipientLimit else {
            throw ControlFailure.request(
                "a file has at most \(FileSharing.recipientLimit) recipients"
            )
        }
        var addressees: Set<NodeID> = Set(recipients.isEmpty ? await otherMembers() : recipients)
        let sharing: FileSharing = try await tracker.sharing(on: self)
        let (batch, offers): ([OfferMaker.Prepared], [Offer])
        do {
            let count: Int = min(try await awaitQuota(), FileSharing.batchLimit)
            let leading: [FilePath] = Array(paths.prefix(count))
            batch = try await maker.prepare(leading, to: recipients, guest: guest, in: sharing)
            if recipients.isEmpty { addressees.formUnion(await otherMembers()) }
            offers = try await offer(batch.map(\.draft), in: sharing).map(Offer.init)
        } catch {
            throw OfferMaker.failure(error, sending: paths[0])
        }
        for (index, offer) in offers.enumerated() {
            let (draft, path): OfferMaker.Prepared = batch[index]
            var record: TransferRecords.Record = records.makeComplete(path, draft.source)
            if paths[index].parent.parent == node.configuration.places.outgoing {
                record.part = paths[index].parent.percentEncoded
            }
            records.set(record, for: offer)
        }
        flush()
        if recipients.isEmpty { tracker.expect(addressees, for: offers) }
        // The members join the session of the room's first file by themselves.
        for member in addressees.sorted()
        where await RollCall(node: node).wait(for: member, toJoin: sharing.session) == .abstains {
            addressees.remove(member)
            if recipients.isEmpty { tracker.expect(addressees, for: offers) }
        }
        let people: RecipientList = await tracker.recipientList()
        return zip(offers, batch.map(\.draft.source)).map { offer, source in
            var info: FileInfo = tracker.describe(offer, people)
            info.skipped = source.skipped.map(\.description)
            if !source.unreadable.isEmpty { info.unreadable = source.unreadable.map(\.description) }
            return info
        }
    }

    /// Offers only the first draft if the room has no space for all.
    private func offer(
        _ drafts: [FileSharing.Draft],
        in sharing: FileSharing
    ) async throws -> [JournalAttachment] {
        do {
            return try await sharing.offer(drafts)
        } catch .quotaExceeded where drafts.count > 1 {
            return try await sharing.offer([drafts[0]])
        }
    }

    /// Returns how many offers this node may still make, and waits while a finished one is about to make room.
    ///
    /// At the limit, it fails before a file is hashed in vain.
    private func awaitQuota() async throws -> Int {
        let (limit, deadline): (Int, Instant) = (
            FileSharing.offerLimit.own, loop.now + .seconds(5)
        )
        while tracker.ownOffers.count >= limit {
            guard loop.now < deadline, await !tracker.expendableOffers().isEmpty else {
                throw JournalError.quotaExceeded(used: limit, limit: limit)
            }
            tracker.pruning.fire()
            try await node.pause(for: .milliseconds(50))
        }
        return limit - tracker.ownOffers.count
    }

    /// The other members that have not stopped, without programs, which fetch files only for others.
    private func otherMembers() async -> [NodeID] {
        await node.read(\.stay.members.all).filter { !$0.isProgram && $0.node != node.id }.map(
            \.node
        )
    }

    /// Lists all offers, or those with the given IDs, even if they have finished and made room.
    func list(ids: Set<String>?) async throws -> FileList {
        _ = try await node.requireRoom()
        let hashing: [String: FileList.Hashing] = await maker.hashing
        let people: RecipientList = await tracker.recipientList()
        let files: [FileInfo] = tracker.offers.current.filter { ids?.contains($0.id) != false }.map
        {
            tracker.describe($0, people)
        }
        return FileList(files: tracker.offers.outcomes(of: ids ?? []) + files, hashing: hashing)
    }

    func offer(_ text: String) async throws -> (JournalAttachment, FileSharing) {
        (try tracker.offers.find(text).attachment, try await tracker.sharing(on: self))
    }

    func accept(_ text: String, into folder: FilePath?) async throws -> FileInfo {
        let offer: Offer = try tracker.offers.find(text, own: node.id)
        guard offer.sender != node.id else {
            throw ControlFailure.request("\(offer.name) was sent by this node")
        }
        if records[offer]?.state == .complete, let path = records[offer]?.location,
            folder ?? path.parent == path.parent,
            (try? await seeder().serve(offer, from: path)) != nil
        {
            return await describe(offer)
        }
        let target: FilePath = folder ?? downloader.formerFolder(of: offer) ?? policy.folder
        do {
            try target.createDirectories()
        } catch {
            throw ControlFailure("file", "cannot receive \(offer.name): \(error)")
        }
        downloader.start(offer, into: target, on: self)
        flush()
        return await describe(offer)
    }

    func decline(_ text: String) async throws -> FileInfo {
        let offer: Offer = try tracker.offers.find(text, own: node.id)
        await downloader.cancel(offer)?.value
        guard offer.sender != node.id, records[offer]?.state != .complete else {
            throw ControlFailure.request("this node already has \(offer.name)")
        }
        records.set(TransferRecords.Record(state: .declined), for: offer)
        flush()
        return await describe(offer)
    }

    func remove(_ text: String) async throws -> FileInfo {
        let offer: Offer = try tracker.offers.find(text)
        let info: FileInfo = await describe(offer)
        do {
            try await tracker.sharing(on: self).session.journal.remove(offer.attachment)
        } catch {
            throw ControlFailure("file", "cannot remove \(offer.name): \(error)")
        }
        return info
    }

    private func seeder() async throws -> Seeder {
        Seeder(records: records, sharing: try await tracker.sharing(on: self))
    }

    private func describe(_ offer: Offer) async -> FileInfo {
        await tracker.describe(offer, tracker.recipientList())
    }
}
