import MeshConsensus
import MeshContent
import MeshEngine
import MeshMessaging
import MeshNet
import MeshSession
import MeshTransport
import MeshWire

extension DriverPort: EngineState {
    var process: ProcessID { driver.engine.process }
    var person: NodeID? { driver.engine.person }
    var exitCause: ExitCause { driver.engine.exitCause }

    var addresses: [SocketAddress] {
        let socket: FaultySocket = driver.network.socket
        return driver.network.host?.advertised(port: socket.number)
            ?? [socket.simulatedAddress ?? SocketAddress(127, 0, 0, 1, port: socket.number)]
    }

    var room: RoomState? { driver.engine.room }
    var applied: Position? { driver.engine.inspectConsensus { $0.applied } }
    var roster: Roster? { driver.engine.roster }
    var policy: MeshConsensus.PartitionPolicy? { driver.engine.policy }
    var writesAreFinal: Bool { driver.engine.writesAreFinal }
    var lacksStoredState: Bool { driver.engine.lacksStoredState }
    var fenceRoom: UInt64? { driver.engine.fenceRoom }
    var isRecovering: Bool { driver.engine.isRecovering }
    var isStale: Bool { driver.engine.isStale }
    var transferProgress: CatchUpProgress? { driver.engine.transferProgress }
    var missingQuorum: MissingQuorum? { driver.engine.missingQuorum }
    var owesPrimaryRole: Bool { driver.engine.owesPrimaryRole }
    func countsVote(of node: NodeID) -> Bool { driver.engine.countsVote(of: node) }

    func isParticipant(in session: SessionID) -> Bool {
        let process: ProcessID = process
        return driver.engine.room?.participants(of: session)?.contains { $0.process == process }
            == true
    }

    func verifiedProfile(of member: RoomMember) -> MemberProfile? {
        driver.engine.verifiedProfile(of: member)
    }

    var connectedPrograms: [NodeID] { driver.engine.connectedPrograms }
    var invites: [OpenInvite] { driver.engine.invites }
    var reservedInvites: [OpenInvite] { driver.engine.reservedInvites }
    var lastingInvites: LastingInvites? { driver.engine.lastingInvites }

    func isConnected(to node: NodeID) -> Bool { driver.engine.isConnected(to: node) }
    func isInReach(_ node: NodeID) -> Bool { driver.engine.isInReach(node) }
    func mayBeWithMajority(_ node: NodeID) -> Bool { driver.engine.mayBeWithMajority(node) }

    var roundTrip: Duration { driver.engine.messaging.roundTrip }

    var isFlushed: Bool {
        driver.engine.messaging.isFlushed(through: driver.engine.messaging.serial, in: nil)
    }

    var isInterestRefreshDue: Bool { driver.engine.isInterestRefreshDue(now: turnInstant) }
    var knownInterests: [(node: NodeID, interests: [Interest])] { driver.engine.knownInterests }

    func mayRead(_ channel: Interest, at process: ProcessID) -> Bool {
        driver.engine.mayRead(channel, at: process, now: turnInstant)
    }

    func report(of request: RequestID) -> SendReport? {
        driver.engine.messaging.report(of: request)
    }

    func latest(_ name: String, of participant: ParticipantID, in session: SessionID) -> [UInt8]? {
        driver.engine.messaging.latest(name, of: participant, in: session)
    }

    func pendingMove(in session: SessionID, preferringLocal: Bool) -> Proposal? {
        driver.engine.messaging.pendingMove(in: session, preferringLocal: preferringLocal)
    }

    var knownContents: Set<ContentID> { driver.engine.attachments.known }

    func holding(_ content: ContentID) -> Holding { driver.engine.attachments.holding(content) }
    func tree(of content: ContentID) -> ContentTree? { driver.engine.attachments.tree(of: content) }

    func holderCount(of content: ContentID) -> Int {
        driver.engine.attachments.holderCount(of: content)
    }
}
