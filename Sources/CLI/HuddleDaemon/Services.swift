import Huddle
import HuddleMeasurement

/// The components of a daemon, which all clients share.
struct Services: Sendable {
    let node: Node
    let tasks: BackgroundTasks
    let gate: StartupGate
    let events: EventBus
    let names: NameService
    let sessions: SessionService
    let leases: SessionLeases
    let gaps: GapService
    let bus: LocalBus
    let calls: PendingCalls
    let directory: ChannelDirectory
    let channels: SharedChannels
    let chat: ChatService
    let files: FileService
    let values: ValueService
    let conflicts: ConflictService
    let invites: InviteService
    let notices: NoticeService
    let rooms: RoomService
    let faults: FaultService
    let probes: ProbeService
    let collectors: ChannelCollectors
    let status: StatusService

    init(node: Node, configuration: Daemon.Configuration) {
        self.node = node
        tasks = BackgroundTasks(on: node.loop)
        gate = StartupGate(isOpen: !configuration.isEnteringRoom, on: node.loop)
        events = EventBus(on: node.loop)
        names = NameService(node: node, log: configuration.log)
        leases = SessionLeases(node: node)
        sessions = SessionService(node: node, leases: leases)
        gaps = GapService(node: node)
        bus = LocalBus(on: node.loop)
        calls = PendingCalls(node: node)
        directory = ChannelDirectory(node: node, names: names)
        channels = SharedChannels(
            node: node,
            tasks: tasks,
            handlers: [
                RollCall.channel: { _ in },
                GapService.channel: { [gaps] in await gaps.receive($0.payload) },
                ChannelDirectory.channel: { [directory] in await directory.receive($0) },
                MessageRequest.replyChannel: { [calls] in await calls.receive($0) },
            ]
        )
        chat = ChatService(node: node, names: names, events: events, tasks: tasks)
        files = FileService(
            node: node,
            names: names,
            policy: configuration.accept,
            log: configuration.log
        )
        values = ValueService(node: node, sessions: sessions)
        conflicts = ConflictService(node: node, names: names, sessions: sessions)
        invites = InviteService(node: node, events: events, tasks: tasks)
        notices = NoticeService(node: node, events: events, onNotice: configuration.onNotice)
        rooms = RoomService(
            node: node,
            names: names,
            invites: invites,
            events: events,
            leftRooms: configuration.leftRooms,
            log: configuration.log
        )
        faults = FaultService(node: node, names: names)
        probes = ProbeService(node: node)
        collectors = ChannelCollectors(node: node, sessions: sessions)
        status = StatusService(
            node: node,
            configuration: configuration,
            names: names,
            chat: chat,
            files: files,
            rooms: rooms,
            faults: faults
        )
    }
}
