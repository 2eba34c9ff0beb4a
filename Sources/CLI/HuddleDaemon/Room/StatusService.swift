import FoundationEssentials
import Huddle
import HuddleClient
import HuddleStorage
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshStore
import MeshTransport
import MeshWire

/// Describes the node, its room, its sessions and its peers.
struct StatusService: Sendable {
    private let node: Node
    private let configuration: Daemon.Configuration
    private let started: Instant
    private let names: NameService
    private let chat: ChatService
    private let files: FileService
    private let rooms: RoomService
    private let faults: FaultService

    init(
        node: Node,
        configuration: Daemon.Configuration,
        names: NameService,
        chat: ChatService,
        files: FileService,
        rooms: RoomService,
        faults: FaultService
    ) {
        (self.node, self.configuration) = (node, configuration)
        (started, self.names) = (node.instant, names)
        (self.chat, self.files, self.rooms, self.faults) = (chat, files, rooms, faults)
    }

    func status() async -> Status {
        let status = await node.read(\.network.status)
        let incompatible: [Status.Mismatch] = status.versionMismatches.map {
            Status.Mismatch(address: "\($0.address)", protocolVersion: Int($0.version))
        }
        let directory: MemberDirectory = await names.directory()
        let keyChanges: [KeyChange] = directory.keyChanges
        let slow: [Status.SlowSubscriber] = await node.read(\.network.slowReaders).map {
            Status.SlowSubscriber(
                name: directory.name(of: $0.node),
                fingerprint: $0.node.fingerprint,
                channel: $0.channel
            )
        }
        let missing: [String] = configuration.missingNetwork()
        return await Status(
            node: Status.Process(
                name: node.configuration.displayName,
                fingerprint: node.id.fingerprint,
                port: node.port,
                pid: ProcessInfo.processInfo.processIdentifier,
                version: configuration.version,
                protocolVersion: Int(MessageType.version),
                uptime: (node.instant - started).components.seconds,
                isLoopback: node.configuration.reach == .loopback,
                interfaces: node.configuration.interfaces?.sorted(),
                bufferBytes: node.read(\.network.bufferBytes),
                downloadFolder: files.policy.folder.percentEncoded,
                waitingFor: missing.isEmpty ? nil : missing,
                isServer: node.configuration.isServer ? true : nil,
                options: configuration.options,
                isStarting: configuration.isStarting() ? true : nil,
                keyFile: node.configuration.places.keyFile
            ),
            room: room(status, directory),
            sessions: sessions(),
            invites: node.read(\.invites.openSlots).map { $0 < 10 ? "0\($0)" : "\($0)" },
            incompatible: incompatible.isEmpty ? nil : incompatible,
            faults: node.withFaults(\.entries.isEmpty) ? nil : faults.list(),
            storeFailure: node.read(\.rooms.storage.failure),
            damagedDatabase: node.read(\.rooms.storage.damagedPath),
            databaseCreated: node.read(\.rooms.storage.databaseCreated),
            storageNotes: node.read(\.rooms.notes).isEmpty ? nil : node.read(\.rooms.notes),
            isStale: node.read(\.stay.primary.isStale) ? true : nil,
            keyChanges: keyChanges.isEmpty ? nil : keyChanges,
            messages: node.messageStatistics,
            isCloned: status.replacedAt.flatMap {
                status.phase == .none || node.instant - $0 < .seconds(60) ? true : nil
            },
            admitsAnyKey: node.read(\.stay.members.admitsAnyKey) ? true : nil,
            leftRoom: rooms.leftRoom,
            offers: files.waitingOffers(),
            slowSubscribers: slow.isEmpty ? nil : slow
        )
    }

    private func room(_ status: EngineStatus, _ directory: MemberDirectory) async -> Status.Room? {
        let phase: Status.Phase =
            switch status.phase {
            case .none: .none
            case .connecting: .connecting
            case .joined: .joined
            case .left: .left
            }
        guard let room = await node.room else {
            if let rejection = await node.read(\.membership.rejection) {
                return Status.Room(phase: .left, reason: rejection.explanation)
            }
            if case .left(let exit) = status.phase, let reason = exit.explanation {
                return Status.Room(phase: phase, reason: reason)
            }
            guard phase == .connecting else { return nil }
            return await Status.Room(
                phase: phase,
                name: node.read(\.stay.name),
                transfer: .init(of: node)
            )
        }
        let view = await room.view
        let servers: Set<NodeID> = await node.read(\.network.servers)
        var members: [Status.Member] = []
        for member in await room.members {
            let guests: [String] = await chat.guests(of: member)
            members.append(
                Status.Member(
                    name: directory.name(of: member.node),
                    fingerprint: member.node.fingerprint,
                    isPresent: member.isPresent,
                    isLeader: member.isLeader,
                    isLocal: member.isLocal,
                    owner: member.owner?.fingerprint,
                    guests: guests.isEmpty ? nil : guests,
                    isServer: servers.contains(member.node) ? true : nil,
                    isTemporary: member.isTemporary && !member.isProgram ? true : nil
                )
            )
        }
        // The engine's figure is current, unlike the view's, but includes members that it only hears.
        let quorum: Status.Quorum? = status.view?.suspension.map {
            Status.Quorum(
                have: min($0.have, max(members.count(where: \.isPresent), 1)),
                need: $0.need
            )
        }
        let leader: String? = view?.leader?.fingerprint
        let listed: [Status.Member] = members.filter { $0.fingerprint == leader }
        let isLeaderAway: Bool = !listed.isEmpty && !listed.contains(where: \.isPresent)
        let waitsFor: Status.MissingVoters? = await node.read(\.stay.primary.missingQuorum).map {
            missing in
            let voters: [MemberKey] = missing.nodes.map(directory.describe)
            return Status.MissingVoters(
                count: missing.count,
                members: voters,
                areServers: missing.areServers,
                areDiskless: missing.areDiskless ? true : nil,
                haveLostWrites: missing.haveLostWrites ? true : nil,
                text: missing.describe(names: voters.map(\.name))
            )
        }
        return await Status.Room(
            phase: phase,
            name: room.name,
            epoch: view?.epoch.description,
            leader: .some(isLeaderAway ? nil : leader),
            isPrimary: view?.isPrimary,
            policy: room.policy.word,
            suspended: quorum,
            isUsable: view?.isUsable,
            conflicts: room.conflictCount,
            viewSize: view?.members.count,
            applied: status.applied?.description,
            state: node.read(\.stay.summary.digest).map { hexadecimal($0.bytes) },
            members: members,
            isUnused: rooms.isRoomUnused() ? true : nil,
            id: node.publicRoomID(),
            waitsFor: waitsFor,
            survivorMilliseconds: room.policy.survivorMilliseconds,
            wasAlwaysAlone: node.read(\.rooms.wasAlwaysAlone) ? true : nil,
            usage: StateUsage(node.read(\.stay.summary.usage)),
            transfer: .init(of: node)
        )
    }

    func sessions() async -> [SessionInfo] {
        guard let room = await node.room else { return [] }
        let directory: MemberDirectory = await names.directory()
        let present: [NodeID] = await room.members.filter(\.isPresent).map(\.node)
        var list: [SessionInfo] = []
        for session in await room.sessions {
            var participants: [SessionInfo.Participant] = []
            for who in await session.participants {
                participants.append(
                    SessionInfo.Participant(
                        id: hexadecimal(who.participantID.bytes),
                        name: directory.name(of: who.node),
                        number: Int(who.number),
                        isPresent: who.isPresent && present.contains(who.node),
                        fingerprint: who.node.fingerprint,
                        label: directory.label(of: who.node)
                    )
                )
            }
            let lead = await session.lead
            let activity = await session.activity
            let metadata = Activities.shown(activity)
            list.append(
                SessionInfo(
                    id: hexadecimal(session.id.bytes),
                    activity: activity?.identifier ?? "",
                    title: metadata.title,
                    fallbackURL: metadata.address,
                    lead: lead.map { directory.name(of: $0.node) },
                    participants: participants
                )
            )
        }
        return list
    }

    func peers() async throws -> PeerList {
        _ = try await node.requireRoom()
        let status = await node.read { $0.network.inspectLinks() }
        let now = node.instant
        let directory: MemberDirectory = await names.directory()
        let others = await node.read(\.stay.members.all).filter { !$0.isLocal }
        let peers = others.map { member -> PeerInfo in
            let link = status.links.first { $0.process.nodeID == member.node }
            let own: PeerState = PeerState(link, now: now)
            // The transport's relay comes first, and counts only while the connection works.
            let isBrokenRelay: Bool = link != nil && link?.address == nil && own != .relayed
            let via: String? =
                isBrokenRelay
                ? nil
                : status.relays.first { $0.process.nodeID == member.node }
                    .map { directory.name(of: $0.helper.nodeID) }
            let state: PeerState = via == nil ? own : .relayed
            let silence = link?.lastHeard.map { now - $0 }
            let figures: TransportStatistics? = link?.transport
            let current: TransportStatistics? = figures?.unanswered == nil ? figures : nil
            return PeerInfo(
                name: directory.name(of: member.node),
                fingerprint: member.node.fingerprint,
                isLeader: member.isLeader,
                isPresent: member.isPresent,
                state: state.rawValue,
                via: via,
                address: link?.address?.description,
                isDiscovered: link?.isDiscovered,
                silentMilliseconds: milliseconds(silence),
                unansweredMilliseconds: milliseconds(figures?.unanswered),
                rttMilliseconds: milliseconds(current?.recentRoundTrip),
                rttMinimumMilliseconds: milliseconds(figures?.roundTripMinimum),
                jitterMilliseconds: milliseconds(current?.recentJitter),
                lossPercent: figures.map { ($0.loss * 10_000).rounded() / 100 },
                datagramsSent: figures?.packetsSent,
                datagramsReceived: figures?.packetsReceived,
                bytesSent: figures?.bytesSent,
                bytesReceived: figures?.bytesReceived,
                datagramsLost: figures?.packetsLost,
                retransmittedBytes: figures?.retransmittedBytes,
                fastMessagesWithheld: figures?.fastDropped,
                cipher: link?.cipher,
                datagramBytes: figures?.datagramBytes
            )
        }
        let offline: [MemberKey] = directory.entries.filter(\.isOffline).map {
            directory.describe($0.key)
        }
        return PeerList(peers: peers, offline: offline.isEmpty ? nil : offline)
    }

    private func milliseconds(_ duration: Duration?) -> Double? {
        duration.flatMap { JSON.milliseconds($0).double }
    }
}
