import FoundationEssentials
import Huddle
import MeshCrypto
import MeshEngine
import MeshFaults
import MeshNet
import MeshTransport
import MeshWire

// What the node says of itself, its room and its peers.
extension ControlServer {
    func status() async -> Status {
        let status = await node.status
        let incompatible: [Status.Mismatch] = status.versionMismatches.map {
            Status.Mismatch(address: "\($0.address)", protocolVersion: Int($0.version))
        }
        let keyChanges: [KeyChange] = await node.members.compactMap(keyChange)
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
                bufferBytes: node.bufferBytes
            ),
            room: room(status),
            sessions: sessions(),
            invites: node.openSlots.map { $0 < 10 ? "0\($0)" : "\($0)" },
            incompatible: incompatible.isEmpty ? nil : incompatible,
            faults: node.withFaults(\.entries.isEmpty) ? nil : listFaults(),
            storeFailure: node.storeFailure,
            damagedDatabase: node.damagedDatabase,
            keyChanges: keyChanges.isEmpty ? nil : keyChanges,
            messages: node.messageStatistics,
            isCloned: status.replacedAt.flatMap {
                status.phase == .none || node.instant - $0 < .seconds(60) ? true : nil
            },
            admitsAnyKey: node.admitsAnyKey ? true : nil,
            leftRoom: leftRoom
        )
    }

    private func room(_ status: EngineStatus) async -> Status.Room? {
        let phase: Status.Phase =
            switch status.phase {
            case .none: .none
            case .connecting: .connecting
            case .joined: .joined
            case .left: .left
            }
        guard let room = await node.room else {
            if await node.isEvicted { return Status.Room(phase: .left, reason: RoomLog.evicted) }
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
                    name: shown(member.name, member.node),
                    fingerprint: member.node.fingerprint,
                    isPresent: member.isPresent,
                    isLeader: member.isLeader,
                    isLocal: member.isLocal,
                    owner: member.owner?.fingerprint,
                    guests: guests.isEmpty ? nil : guests
                )
            )
        }
        return await Status.Room(
            phase: phase,
            name: room.name,
            epoch: view?.epoch.description,
            leader: .some(view?.leader?.fingerprint),
            isPrimary: view?.isPrimary,
            policy: room.policy.word,
            suspended: view?.suspension.map { Status.Quorum(have: $0.have, need: $0.need) },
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
    private static func words(_ exit: RoomExit) -> String? {
        switch exit {
        case .leaving: nil
        case .removed: "the room removed this node"
        case .evicted: RoomLog.evicted
        case .full: "the room is full"
        case .duplicateIdentity:
            "another machine uses this node's identity: \(RoomLog.cloneAdvice)"
        }
    }

    func sessions() async -> [SessionInfo] {
        guard let room = await node.room else { return [] }
        var list: [SessionInfo] = []
        for session in await room.sessions {
            var participants: [SessionInfo.Participant] = []
            for who in await session.participants {
                participants.append(
                    SessionInfo.Participant(
                        id: hexadecimal(who.participantID.bytes),
                        name: shown(who.name, who.node),
                        number: Int(who.number),
                        isPresent: who.isPresent,
                        fingerprint: who.node.fingerprint,
                        label: await label(who.name, who.node)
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
                    lead: lead.map { shown($0.name, $0.node) },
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
        let members = await node.members
        let others = members.filter { !$0.isLocal }
        let peers = others.map { member -> PeerInfo in
            let link = status.links.first { $0.process.nodeID == member.node }
            let helper = status.relays.first { $0.process.nodeID == member.node }?.helper.nodeID
            let via = helper.map { helper in
                shown(members.first { $0.node == helper }?.name ?? "", helper)
            }
            let silence = link?.lastHeard.map { now - $0 }
            // A node that lives is heard several times a second.
            let isSilent = silence.map { $0 > .seconds(3) } ?? false
            let state =
                via != nil
                ? "relayed"
                : link == nil ? "unreachable" : isSilent ? "silent" : "connected"
            let figures: TransportStatistics? = link?.transport
            return PeerInfo(
                name: shown(member.name, member.node),
                fingerprint: member.node.fingerprint,
                isLeader: member.isLeader,
                isPresent: member.isPresent,
                state: state,
                via: via,
                address: link?.address?.description,
                isDiscovered: link?.isDiscovered,
                silentMilliseconds: milliseconds(silence),
                rttMilliseconds: milliseconds(figures?.recentRoundTrip),
                rttMinimumMilliseconds: milliseconds(figures?.roundTripMinimum),
                jitterMilliseconds: milliseconds(figures?.recentJitter),
                lossPercent: figures.map { ($0.loss * 10_000).rounded() / 100 },
                datagramsSent: figures?.packetsSent,
                datagramsReceived: figures?.packetsReceived,
                bytesSent: figures?.bytesSent,
                bytesReceived: figures?.bytesReceived,
                datagramsLost: figures?.packetsLost,
                retransmittedBytes: figures?.retransmittedBytes
            )
        }
        let offline: [MemberKey] = await offlineMembers()
        return PeerList(peers: peers, offline: offline.isEmpty ? nil : offline)
    }

    private func milliseconds(_ duration: Duration?) -> Double? {
        duration.flatMap { JSON.milliseconds($0).double }
    }
}
