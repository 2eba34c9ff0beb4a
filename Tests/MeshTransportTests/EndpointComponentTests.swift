import MeshCrypto
import MeshWire
import Testing

@testable import MeshTransport

@Suite("The components of an endpoint")
struct EndpointComponentTests {
    private let network = EndpointNetwork()
    private let source = NetworkPath(SocketAddress(10, 0, 0, 9, port: 9))
    private let stranger = NodeID(words: (9, 9, 9, 9))

    private func context() -> EndpointContext {
        let context = network.addNode(UInt8(network.nodes.count + 1)).endpoint.context
        _ = context.admission.setRoom(EndpointNetwork.room(), fallback: nil)
        return context
    }

    @Test("a third violation within a minute bars a peer for a minute")
    func penalties() {
        var admission = Admission()
        for second in [0, 10, 20] {
            let now = Instant.zero + .seconds(second)
            #expect(!admission.isPenalized(stranger, now: now))
            admission.penalize(stranger, now: now)
        }
        #expect(admission.isPenalized(stranger, now: .zero + .seconds(79)))
        #expect(!admission.isPenalized(stranger, now: .zero + .seconds(80)))
    }

    @Test("a source gets no more replies than its burst")
    func replies() {
        let context = context()
        var handshakeGuard = HandshakeGuard(context, now: .zero)
        for _ in 0..<100 {
            handshakeGuard.retry(
                (1, .zero, [UInt8](repeating: 0, count: 16)),
                mode: .member,
                invite: .zero,
                to: source,
                now: .zero
            )
        }
        #expect(context.outbox.count == 64)
        #expect(context.statistics.overBudget == 36)
    }

    @Test("an invitation ends with its last use, its fifth wrong guess, or its time")
    func invitations() throws {
        var invitations = Invitations(context())
        for _ in 0..<3 {
            _ = try invitations.add(uses: 2, lifetime: .seconds(5), isLasting: false, now: .zero)
        }
        let all = invitations.open
        func use(_ keys: ModeKeys) {
            let mayEnter = invitations.reserve(keys, for: stranger)
            #expect(mayEnter)
            invitations.admit(stranger, with: keys)
        }
        use(all[0].linkKeys)
        for _ in 0..<4 {
            invitations.countGuess(of: all[1].codeKeys, from: source.remote, now: .zero)
        }
        invitations.expire(now: .zero + .seconds(4))
        #expect(invitations.takeEnded().isEmpty)
        use(all[0].codeKeys)
        invitations.countGuess(of: all[1].codeKeys, from: source.remote, now: .zero)
        invitations.expire(now: .zero + .seconds(5))
        #expect(invitations.takeEnded().map(\.slot) == all.map(\.slot))
        #expect(invitations.deadline == nil)
    }

    @Test("a refused guest gets its use back, unless an earlier process may have let it in")
    func refund() throws {
        var invitations = Invitations(context())
        _ = try invitations.add(uses: 2, lifetime: nil, isLasting: true, now: .zero)
        let keys = invitations.open[0].linkKeys
        let mayEnter = invitations.reserve(keys, for: stranger)
        #expect(!mayEnter)
        var restarted = Invitations(context())
        restarted.restore(invitations.lastingLinks[0], now: .zero)
        invitations.refund(stranger, with: keys)
        restarted.refund(stranger, with: keys)
        #expect(invitations.open.map(\.usesLeft) == [2] && restarted.open.map(\.usesLeft) == [1])
    }

    @Test("a dial ends with its timeout, and frees its index")
    func dialer() {
        let context = context()
        let dialer = Dialer(context, peers: PeerTable(context))
        let id = dialer.dial(
            .member(address: source.remote, expected: nil),
            isLimited: false,
            now: .zero
        )
        #expect(
            dialer.dial(
                .member(address: source.remote, expected: nil),
                isLimited: false,
                now: .zero
            ) == id
        )
        while let deadline = dialer.deadline { dialer.advance(to: deadline) }
        #expect(context.outbox.count == 5)
        #expect(context.indices.count == 0)
        guard case .dialFailed(id, .unreachable)? = context.events.next() else {
            Issue.record("the dial did not fail")
            return
        }
    }

    @Test("a responder forgets an initiation that goes no further")
    func responder() throws {
        let (initiator, context) = (context(), context())
        let dialer = Dialer(initiator, peers: PeerTable(initiator))
        _ = dialer.dial(
            .member(address: source.remote, expected: nil),
            isLimited: false,
            now: .zero
        )
        let table = PeerTable(context)
        let responder = Responder(
            context,
            peers: table,
            dialer: Dialer(context, peers: table),
            now: .zero
        )
        let first = initiator.outbox[0].bytes
        for _ in 0..<2 { responder.receiveFirst(first.raw, from: source, now: .zero) }
        #expect(responder.halfOpen.count == 1)
        #expect(context.outbox.count == 2 && context.outbox[0].bytes == context.outbox[1].bytes)
        responder.advance(to: responder.deadline)
        #expect(responder.deadline == .never && context.indices.count == 0)
    }

    @Test("a handshake that waits for the roster does not outlive the room", arguments: [0, 1])
    func heldHandshake(leaver: Int) {
        let nodes = [1, 2].map { network.addNode($0, room: EndpointNetwork.room()) }
        nodes[leaver].endpoint.setRoster([], isOpen: false, now: network.now)
        nodes[0].endpoint.dial(.member(address: nodes[1].address, expected: nil), now: network.now)
        network.run(for: .milliseconds(200))
        nodes[leaver].endpoint.closeAll(reason: .leaving, now: network.now)
        nodes[leaver].endpoint.setRoom(EndpointNetwork.room(0x33), now: network.now)
        nodes[leaver].endpoint.beginLife(incarnation: 2)
        nodes[leaver].endpoint.setRoster([], isOpen: true, now: network.now)
        network.run(for: .seconds(10))
        #expect(nodes.allSatisfy { $0.connected.isEmpty })
    }
}
