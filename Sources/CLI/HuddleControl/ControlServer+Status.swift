import FoundationEssentials
import Huddle
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshStore
import MeshTransport
import MeshWire

// What the node says of itself, its room and its peers.
extension ControlServer {
    func status() async -> Status {
        let status = await node.status
        let incompatible: [Status.Mismatch] = status.versionMismatches.map {
            Status.Mismatch(address: "\($0.address)", protocolVersion: Int($0.version))
        }
        let directory: MemberDirectory = await names.directory()
        let keyChanges: [KeyChange] = directory.keyChanges
        return await Status(
            node: Status.Process(
                name: node.configuration.displayName,
                fingerprint: node.id.fingerprint,
                port: node.port,
                pid: ProcessInfo.processInfo.processIdentifier,
                version: version,
                protocolVersion: Int(MessageType.version),
                uptime: (SystemClock.now() - started).components.seconds,
                isLoopback: node.configuration.reach == .loopback,
                interfaces: node.configuration.interfaces?.sorted(),
                bufferBytes: node.bufferBytes,
                downloadFolder: files.policy.folder.percentEncoded
            ),
            room: room(status, directory),
            sessions: sessions(),
            invites: node.openSlots.map { $0 < 10 ? "0\($0)" : "\($0)" },
            incompatible: incompatible.isEmpty ? nil : incompatible,
            faults: node.withFaults(\.entries.isEmpty) ? nil : listFaults(),
            storeFailure: node.storeFailure,
            damagedDatabase: node.damagedDatabase,
            storageNotes: node.storageNotes.isEmpty ? nil : node.storageNotes,
            isStale: node.isStale ? true : nil,
            keyChanges: keyChanges.isEmpty ? nil : keyChanges,
            messages: node.messageStatistics,
            isCloned: status.replacedAt.flatMap {
                status.phase == .none || node.instant - $0 < .seconds(60) ? true : nil
            },
            admitsAnyKey: node.admitsAnyKey ? true : nil,
            leftRoom: leftRoom,
            offers: files.waitingOffers()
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
            if await node.isEvicted { return Status.Room(phase: .left, reason: LogEvent.evicted) }
            if case .left(let exit) = status.phase, let reason = Self.words(exit) {
                return Status.Room(phase: phase, reason: reason)
            }
            guard phase == .connecting else { return nil }
            return Status.Room(phase: phase, name: await node.nameOfRoom)
        }
        let view = await room.view
        var members: [Status.Member] = []
        for member in await room.members {
            let guests: [String] =
                member.isLocal
                ? chat.guests : await chat.session.map(GuestList.init)?.names(at: member.node) ?? []
            members.append(
                Status.Member(
                    name: directory.name(of: member.node),
                    fingerprint: member.node.fingerprint,
                    isPresent: member.isPresent,
                    isLeader: member.isLeader,
                    isLocal: member.isLocal,
                    owner: member.owner?.fingerprint,
                    guests: guests.isEmpty ? nil : guests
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
        return await Status.Room(
            phase: phase,
            name: room.name,
            epoch: view?.epoch.description,
            leader: .some(isLeaderAway ? nil : leader),
            isPrimary: view?.isPrimary,
            policy: room.policy.word,
            suspended: quorum,
            isUsable: view?.isUsable,
            conflicts: room.conflicts.count,
            viewSize: view?.members.count,
            applied: status.applied?.description,
            state: node.stateDigest.map { hexadecimal($0.bytes) },
            members: members,
            isUnused: isRoomUnused() ? true : nil,
            id: roomID()
        )
    }

    /// A hash, because the room's own identifier serves as a key.
    func roomID() async -> String? {
        await node.room?.shared.playback.fingerprint(of: []).map { hexadecimal($0.bytes.prefix(8)) }
    }

    /// Why the room is left, if it was not this node's wish.
    static func words(_ exit: RoomExit) -> String? {
        switch exit {
        case .leaving: nil
        case .removed: "the room removed this node"
        case .evicted: LogEvent.evicted
        case .full: "the room is full"
        case .duplicateIdentity:
            "another machine uses this node's identity: \(NodeLog.cloneAdvice)"
        }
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
            let metadata = shown(activity)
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
        _ = try await requireRoom()
        let status = await node.status
        let now = SystemClock.now()
        let directory: MemberDirectory = await names.directory()
        let others = await node.members.filter { !$0.isLocal }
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
