package import HuddleClient
import MeshWire
package import Huddle

/// The response to `status`.
package struct Status: Codable, Sendable {
    package struct SlowSubscriber: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package let channel: String
    }

    package struct Process: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package let port: UInt16
        package let pid: Int32
        package let version: String
        package var protocolVersion: Int?
        /// In seconds.
        package let uptime: Int64
        package var isLoopback: Bool?
        /// The interfaces that the node is restricted to.
        package var interfaces: [String]?
        /// The smallest socket buffer that the kernel granted.
        package var bufferBytes: Int?
        /// Where received files go, percent-encoded.
        package var downloadFolder: String?
        /// The interfaces and hosts that the node was told to use and is waiting for, in words.
        package var waitingFor: [String]?
        /// Present if it was started as a server.
        package var isServer: Bool?
        /// The options of `huddle up` that hold only for this process, with their values.
        package var options: [String: [String]]?
        /// Present until it has entered the room that its options name, or has given that up.
        package var isStarting: Bool?
        package var keyFile: String?

        /// Whether it serves a group of accounts, as the system's node does.
        package var isShared: Bool { options?["--group"] != nil }
    }

    /// Outside a room, only `phase` and either `name` or `reason` are present.
    package struct Room: Codable, Sendable {
        package let phase: Phase
        package var name: String?
        package var reason: String?
        package var epoch: String?
        /// A fingerprint, or `null` in a room without a leader.
        package var leader: String??
        package var isPrimary: Bool?
        package var policy: String?
        package var suspended: Quorum?
        package var isUsable: Bool?
        package var conflicts: Int?
        package var viewSize: Int?
        package var applied: String?
        package var state: String?
        package var members: [Member]?
        /// Present if `huddle up` created the room, and a join may replace it.
        package var isUnused: Bool?
        /// Tells rooms with the same name apart.
        package var id: String?
        /// The voters that this side needs in order to be the primary one.
        package var waitsFor: MissingVoters?
        /// After this time, a side that is not primary takes all writes as mergeable.
        package var survivorMilliseconds: Int64?
        /// Present if no other member was ever in it.
        package var wasAlwaysAlone: Bool?
        package var usage: StateUsage?
        package var transfer: Transfer?
    }

    /// A large state that is on its way, without which the node cannot be with the others.
    package struct Transfer: Codable, Sendable {
        /// `receiving` or `sending`.
        package let direction: String
        package let percent: Int
        /// The same in words.
        package let text: String

        package init?(of node: Node) async {
            guard let progress = await node.read(\.stay.primary.transfer) else { return nil }
            direction = progress.isReceiving ? "receiving" : "sending"
            percent = progress.percent
            text = progress.text
        }
    }

    package struct MissingVoters: Codable, Sendable {
        /// How many of the members are enough.
        package let count: Int
        package let members: [MemberKey]
        package let areServers: Bool
        /// Present if the room has no disks.
        package var areDiskless: Bool?
        /// Present if the members are there, but have lost writes in a restart.
        package var haveLostWrites: Bool?
        /// The same in words; a node of version 1 has none.
        package var text: String?
    }

    package enum Phase: String, Codable, Sendable { case none, connecting, joined, left }

    package struct Quorum: Codable, Sendable {
        package let have: Int
        package let need: Int
    }

    package struct Member: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package let isPresent: Bool
        package let isLeader: Bool
        package let isLocal: Bool
        /// For a program, the fingerprint of the node that let it in.
        package var owner: String?
        /// The browser guests that it acts for.
        package var guests: [String]?
        package var isServer: Bool?
        /// Present if it came in by a temporary invitation.
        package var isTemporary: Bool?
    }

    package struct Offers: Codable, Sendable {
        package let count: Int
        /// At most three.
        package let newest: [OfferSummary]
    }

    package struct Mismatch: Codable, Sendable {
        package let address: String
        package let protocolVersion: Int
    }

    package let node: Process
    @Nullable package var room: Room?
    package let sessions: [SessionInfo]
    package let invites: [String]
    package var incompatible: [Mismatch]?
    package var faults: FaultList?
    package var storeFailure: String?
    /// Where a damaged database was moved when the node started.
    package var damagedDatabase: String?
    /// When the room's database was created, in Unix milliseconds, if the file system records that.
    package var databaseCreated: Int64?
    /// Other damage to the room's files that the node has found.
    package var storageNotes: [String]?
    /// Present while the node's stored state may be outdated, so that it has no vote of its own.
    package var isStale: Bool?
    package var keyChanges: [KeyChange]?
    package var messages: MessageStatistics?
    /// Present if a peer has accepted another process with this node's identity in the last minute, or
    /// before this node lost its room.
    package var isCloned: Bool?
    /// Present if the room's secret alone admits a key.
    package var admitsAnyKey: Bool?
    /// The `id` of the last room that this process has left on request.
    package var leftRoom: String?
    /// The files that wait for this user to accept or decline them.
    package var offers: Offers?
    /// The members whose subscribers keep this node's messages waiting.
    package var slowSubscribers: [SlowSubscriber]?

    /// The conditions that need the user's attention.
    package var warnings: [(message: String, fix: String)] {
        let candidates: [(message: String, fix: String)?] = [
            storeFailure.map(Self.warning(storeFailure:)),
            isStale == true && room?.transfer == nil ? Self.staleWarning : nil,
            isTemporaryServer ? Self.temporaryServerWarning : nil,
            isCloned == true ? Self.cloneWarning : nil,
        ]
        return candidates.compactMap(\.self)
    }

    private static let cloneWarning: (message: String, fix: String) = (
        "another machine uses this node's identity", NodeLog.cloneAdvice
    )

    private var isTemporaryServer: Bool {
        node.isServer == true
            && room?.members?.contains { $0.isLocal && $0.isTemporary == true } == true
    }

    private static let temporaryServerWarning: (message: String, fix: String) = (
        "this node was started as a server, but a temporary member has no vote",
        "run 'huddle leave', and join by an invitation that is not temporary"
    )

    private static let staleWarning: (message: String, fix: String) = (
        "this node's stored state may be outdated, as after restoring a backup, so its vote counts only if all members are present",
        "start the other members, or run 'huddle adopt' if they are gone for good"
    )

    package static func warning(damagedDatabase path: String) -> String {
        "the room's database was damaged and is now '\(path)'; its state comes from the other members"
    }

    package static func warning(storeFailure: String) -> (message: String, fix: String) {
        (
            "the room cannot be stored, so writes may be refused and a restart may lose it: \(storeFailure)",
            "check that the disk works, has free space and is writable; the node keeps trying"
        )
    }
}

/// An active session.
package struct SessionInfo: Codable, Sendable {
    package struct Participant: Codable, Sendable {
        package let id: String
        package let name: String
        package let number: Int
        package let isPresent: Bool
        package var fingerprint: String?
        /// The name with the start of the fingerprint, if another member has the same name.
        package var label: String?
    }

    package let id: String
    package let activity: String
    package var title: String?
    package var fallbackURL: String?
    @Nullable package var lead: String?
    package let participants: [Participant]
}

/// Another member; the measurements are absent without a connection.
package struct PeerInfo: Codable, Sendable {
    package let name: String
    package let fingerprint: String
    package let isLeader: Bool
    package let isPresent: Bool
    package let state: String
    @Nullable package var via: String?
    @Nullable package var address: String?
    /// Whether its multicast beacons arrive.
    package var isDiscovered: Bool?
    package var silentMilliseconds: Double?
    /// Present while its acknowledgments are overdue; the recent round-trip figures are then absent.
    package var unansweredMilliseconds: Double?
    package var rttMilliseconds: Double?
    package var rttMinimumMilliseconds: Double?
    package var jitterMilliseconds: Double?
    package var lossPercent: Double?
    package var datagramsSent: UInt64?
    package var datagramsReceived: UInt64?
    package var bytesSent: UInt64?
    package var bytesReceived: UInt64?
    package var datagramsLost: UInt64?
    package var retransmittedBytes: UInt64?
    /// The fast messages that never left, because they were late or a newer one replaced them.
    package var fastMessagesWithheld: UInt64?
    package var cipher: String?
    /// The size of the datagrams in use; below 1,200 if the path drops larger ones.
    package var datagramBytes: Int?

    /// Explains that packets to this peer are split, if they are.
    package var narrowPath: String? {
        guard let datagramBytes, datagramBytes < Limits.datagramFloorBytes else { return nil }
        return "the path drops 1,200-byte datagrams, so packets are split at \(datagramBytes) bytes"
    }
}

extension PartitionPolicy {
    package var survivorMilliseconds: Int64? {
        guard case .majority(let survivor?) = self else { return nil }
        return survivor.wholeNanoseconds / 1_000_000
    }
}
