import MeshWire
import Testing

@testable import MeshConsensus

@Suite("Watching peers") struct PeerComponentTests {
    @Test("a report of a slow disk expires, although its process is still heard")
    func diskReport() {
        var link = Link(process: peer(1), now: .zero)
        link.recordDiskDelay(.seconds(4), now: .zero)
        let slacks = [1, 3, 8, 10].map { seconds in
            _ = link.recordPacket(isDirect: true, now: .zero + .seconds(seconds))
            return link.slack(now: .zero + .seconds(seconds))
        }
        #expect(slacks == [.seconds(4), Timeout.stalledWrite, Timeout.stalledWrite, .zero])
    }

    @Test("a stall that a process keeps reporting counts in full")
    func repeatedStallReport() {
        var link = Link(process: peer(1), now: .zero)
        for seconds in 0..<20 {
            _ = link.recordPacket(isDirect: true, now: .zero + .seconds(seconds))
            link.recordDiskDelay(.seconds(4), now: .zero + .seconds(seconds))
            #expect(link.slack(now: .zero + .seconds(seconds + 1)) == .seconds(4))
        }
    }

    @Test("a silent leader is probed, and suspected only while another member is heard")
    func suspicion() {
        var context = Context.fixture(me: 2)
        context.pass(70)
        #expect(!Probing.watch(peer(1), vouching: .seconds(1), &context))
        #expect(context.takeSent().isEmpty)
        context.pass(10)
        #expect(!Probing.watch(peer(1), vouching: .seconds(1), &context))
        #expect(context.takeSent() == ["probe>1", "probeRequest>3"])
        for _ in 0..<20 {
            context.pass(10)
            #expect(!Probing.watch(peer(1), vouching: .seconds(1), &context))
        }
        context.hear(3)
        #expect(Probing.watch(peer(1), vouching: .seconds(1), &context))
    }

    @Test(
        "a slow link delays a suspicion only while it is connected",
        arguments: [true, false]
    )
    func slowLink(isConnected: Bool) {
        var context = Context.fixture(me: 2)
        context.peers.update(1) { $0.timer.record(transportTimeout: .seconds(4)) }
        if !isConnected { context.peers.disconnect(peer(1), view: context.view) }
        let verdicts = (0..<50).map { _ in
            context.pass(100)
            context.hear(3)
            return Probing.watch(peer(1), vouching: .seconds(1), &context)
        }
        #expect(verdicts.last == !isConnected)
    }

    @Test("a member whose slow link recovers during a silence is probed before it is suspected")
    func recoveredLink() {
        var context = Context.fixture(me: 1)
        context.peers.update(2) { $0.timer.record(transportTimeout: .seconds(1)) }
        context.pass(400)
        #expect(!Probing.watch(peer(2), vouching: .seconds(1), &context))
        #expect(context.takeSent().isEmpty)

        context.peers.update(2) { $0.timer.record(transportTimeout: .milliseconds(10)) }
        context.hear(3)
        let verdicts = (0..<6).map { _ in
            context.pass(10)
            return Probing.watch(peer(2), vouching: .seconds(1), &context)
        }
        #expect(verdicts == [false, false, false, false, false, true])
        #expect(context.takeSent().count { $0 == "probe>2" } == 6)
    }

    @Test(
        "an indirect probe's answer goes back under the requester's nonce, and its failure is reported"
    )
    func indirectProbe() throws {
        var context = Context.fixture(me: 2)
        var monitor = PeerMonitor(now: context.now)
        let request = Inbound(.probeRequest(Message.Probe(nonce: 77, target: 1)), from: 3)
        monitor.receive(request, &context)
        guard case .probe(let probe)? = context.takeMessages().first?.message else {
            throw Unexpected()
        }
        let reply = Inbound(.probeAnswer(probe), from: 1)
        #expect(monitor.receive(answer: probe, reply, &context) == false)
        guard case (3, .probeAnswer(let answer))? = context.takeMessages().first else {
            throw Unexpected()
        }
        #expect(answer.nonce == 77)

        monitor.receive(request, &context)
        context.pass(60)
        monitor.tick(&context)
        #expect(context.takeSent() == ["probe>1", "probeFailure>3"])
        #expect(monitor.nextExpiry == .distantFuture)
    }

    @Test("a full table makes room only at the cost of an unreachable non-member")
    func fullTable() {
        var context = Context.fixture(me: 1)
        for tag in 4..<UInt64(1000) {
            context.peers.add(
                ProcessID(nodeID: .zero, incarnation: tag, tag: tag),
                view: context.view,
                now: context.now
            )
        }
        #expect(context.peers.all.count == ConsensusLimits.links)
        #expect([2, 3, 999].allSatisfy { context.peers[$0] != nil })
    }

    @Test("messages take a helper until the direct path is heard again")
    func detour() {
        var context = Context.fixture(me: 2)
        var router = RelayRouter()
        context.pass(100)
        router.consider(peer(3), for: 1, isElecting: false, &context)
        #expect(router.nextRetry == .distantFuture, "no direct probe has failed yet")
        router.consider(peer(3), for: 1, isElecting: true, &context)
        context.send(.readIndex(nonce: 1), to: peer(1))
        context.hear(1)
        context.send(.readIndex(nonce: 1), to: peer(1))
        #expect(context.takeSent() == ["relay>3", "readIndex>1"])
    }

    @Test("a relayed message is taken once, and only with its origin's signature")
    func replay() {
        var context = Context.fixture(me: 2)
        var router = RelayRouter()
        let header = MessageHeader(sender: 1, receiver: 2, epoch: .zero, roomTag: 0)
        let inner = Message.readIndex(nonce: 1).encoded(header)
        var relay = Message.Relay(origin: 1, target: 2, counter: 5, isDeaf: false, inner: inner)
        var origins = [router.receive(relay, from: peer(3), &context)]
        relay.signature = [1]
        origins += (0..<2).map { _ in router.receive(relay, from: peer(3), &context) }
        #expect(origins.map { $0?.sender } == [nil, peer(1), nil])
    }

    @Test("a signed head that contradicts the log costs the leader its trust")
    func audit() {
        var context = Context.fixture(me: 2)
        var auditor = HeadAuditor(now: context.now)
        var head = SignedHead(
            epoch: context.log.epoch,
            index: 1,
            hash: context.log.chain.headHash,
            signature: Array(repeating: 1, count: 64)
        )
        auditor.receive(head, &context)
        #expect(!context.peers.isDistrusted(1))
        head.hash = .zero
        auditor.receive(head, &context)
        #expect(context.peers.isDistrusted(1))
        #expect(context.takeSent() == ["head>3", "head>3"])
    }
}

/// Ends a test whose component has sent something else.
struct Unexpected: Error {}
