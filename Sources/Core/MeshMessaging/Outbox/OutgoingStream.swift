import MeshTransport
import MeshWire

/// The sending end of a stream, which gives the transport only what the recipient has credit for.
final class OutgoingStream {
    private struct Transmission {
        let delivery: Delivery
        let serial: UInt64
        let sequence: UInt64
        let token: SendToken
        let cost: Int
    }

    /// The cost of the waiting messages that count as accepted.
    private static let sendBuffer: Int = 4 << 20
    /// The most that is queued for an unresponsive recipient; one message cannot fill it.
    private static let backlogLimit: Int = 2 * Limits.messageBytes
    /// Larger unreliable messages of a messenger do not fit the fast lane, and are retransmitted briefly.
    private static let fastLimit: Int = 16 << 10
    /// The time without progress after which a recipient counts as unresponsive or blocking.
    private static let progressTimeout: Duration = .seconds(1)

    let header: StreamHeader
    let process: ProcessID
    var peer: Peer?
    var isScheduled: Bool = false

    private let context: Context
    private var number: ChannelNumber?
    private var waiting: Ring<Delivery> = Ring()
    /// The number of deliveries at the front of `waiting` that are within the send buffer.
    private var acceptedCount: Int = 0
    private var inFlight: Ring<Transmission> = Ring()
    private var cost: (waiting: Int, unaccepted: Int, inFlight: Int) = (0, 0, 0)
    private var receipts: [UInt64: Delivery] = [:]
    private var credit: Int = FlowControl.initialWindow
    /// The position in the last ``StateMarker`` on the transport channel.
    private var marked: Position = .zero
    /// Since when the stream has waited for a transport channel.
    private var starvedSince: Instant?

    private(set) var lastProgress: Instant = .zero
    private var blockedSince: Instant?
    private var hasReportedBlock: Bool = false
    /// When the log first showed that the sender or the recipient is gone.
    private var departedAt: Instant?
    /// The recipient's node is silent; sends are queued for it but do not wait.
    private var isUnresponsive: Bool = false
    /// The recipient's messenger has not read for the grace period; sends fail at once.
    private var isStalled: Bool = false

    init(_ header: StreamHeader, process: ProcessID, peer: Peer?, context: Context) {
        self.header = header
        self.process = process
        self.peer = peer
        self.context = context
    }

    var isIdle: Bool { waiting.isEmpty && inFlight.isEmpty && receipts.isEmpty }
    var isStarved: Bool { starvedSince != nil && peer != nil && !waiting.isEmpty }
    private var isSilent: Bool { peer?.isSilent ?? true }
    private var hasCredit: Bool { cost.inFlight < credit }

    /// Whether waiting for this stream is pointless for now.
    var isStuck: Bool {
        isUnresponsive
            || credit == 0 && context.now - lastProgress >= Self.progressTimeout + context.roundTrip
    }

    /// Whether the recipient's node responds, but its reader has kept the sender waiting.
    var isHeldByReader: Bool {
        let awaitsReceipts: Bool =
            !receipts.isEmpty && inFlight.isEmpty
            && context.now - lastProgress >= Self.progressTimeout
        return !isSilent && (hasReportedBlock || awaitsReceipts)
    }

    /// Whether all batches up to `serial` were admitted or have failed.
    func isFlushed(through serial: UInt64) -> Bool {
        guard inFlight.isEmpty else { return inFlight[0].serial > serial }
        // A finished send has no parts, and its delivery waits here until the stream has credit again.
        let next: Int? = waiting.indices.first { !waiting[$0].isFinished }
        return next.map { waiting[$0].send.parts[0].serial > serial } ?? true
    }

    /// Whether the stream has a transport channel that it can give up without losing anything.
    func isReclaimable(endpoint: borrowing Endpoint) -> Bool {
        guard isIdle, let number else { return false }
        // A delayed fast message on this channel must not follow a newer one on the next.
        let channel: Channel = header.flow.channel
        let mayReorder: Bool = channel.lane == .fast && channel.isForApplication
        return (!mayReorder || context.now - lastProgress >= .seconds(1) + context.roundTrip)
            && endpoint.isSettled(number, to: process.nodeID)
    }

    func enqueue(_ delivery: consuming Delivery, isAway: Bool) {
        if isIdle { lastProgress = context.now }
        if !isSilent {
            isUnresponsive = false
        } else if isAway, !isUnresponsive {
            markUnresponsive()
        }
        if delivery.send.options.lane == .fast {
            guard peer != nil else { return delivery.finish(.peerLost) }
        } else if isUnresponsive || isStalled {
            delivery.skip()
            guard !isStalled, cost.waiting < Self.backlogLimit else {
                return delivery.finish(.backlogFull)
            }
        }
        cost.waiting += delivery.send.cost
        cost.unaccepted += delivery.send.cost
        waiting.append(delivery)
    }

    func transmit(endpoint: inout Endpoint) {
        var done: Int = 0
        while done < waiting.count, hasCredit, let peer {
            let delivery: Delivery = waiting[done]
            if let expiry = delivery.send.expiry, expiry <= context.now {
                delivery.finish(.expired)
            }
            do {
                if !delivery.isFinished {
                    try transmitPart(of: delivery, to: peer, endpoint: &endpoint)
                }
            } catch {
                if case .refused(.wouldBlock) = error, delivery.send.options.lane == .reliable {
                    break
                }
                if case .refused(.channelLimit) = error, waitsForChannel(delivery, to: peer) {
                    break
                }
                delivery.finish(SendFailure(error))
            }
            if delivery.isFinished || delivery.transmitted == delivery.send.parts.count {
                (done, cost.waiting) = (done + 1, cost.waiting - delivery.send.cost)
            }
        }
        while acceptedCount < waiting.count,
            cost.waiting - cost.unaccepted + waiting[acceptedCount].send.cost <= Self.sendBuffer
        {
            cost.unaccepted -= waiting[acceptedCount].send.cost
            waiting[acceptedCount].accept()
            acceptedCount += 1
        }
        assert(done <= acceptedCount)
        for _ in 0..<done { waiting.dropFirst() }
        acceptedCount -= done
        blockedSince = waiting.isEmpty || credit > 0 ? nil : blockedSince ?? context.now
        if blockedSince == nil { hasReportedBlock = false }
    }

    func receive(_ acknowledgment: Acknowledgment, endpoint: inout Endpoint) {
        (lastProgress, isUnresponsive, isStalled) = (context.now, false, false)
        while !inFlight.isEmpty, inFlight[0].sequence <= acknowledgment.sequence,
            acknowledgment.kind != .read, acknowledgment.kind != .unread
        {
            let first: Transmission = inFlight.removeFirst()
            cost.inFlight -= first.cost
            if !first.delivery.send.wantsReceipt { first.delivery.confirmPart() }
        }
        switch acknowledgment.kind {
        case .admitted: credit = acknowledgment.credit
        case .read: receipts.removeValue(forKey: acknowledgment.sequence)?.confirmPart()
        case .unread:
            receipts.removeValue(forKey: acknowledgment.sequence)?.finishUnread(
                after: acknowledgment.credit
            )
        case .recipientLeft: reset(.left, endpoint: &endpoint)
        case .senderUnknown: reset(.notActive, endpoint: &endpoint)
        case .inboxFull: reset(.backlogFull, endpoint: &endpoint)
        case .tooManyChannels:
            reset(.tooManyChannels(limit: FlowControl.channelsPerSession), endpoint: &endpoint)
        }
    }

    /// Applies the timeouts to a stream that has unfinished deliveries.
    func checkProgress(endpoint: inout Endpoint) {
        let waited: Duration = context.now - lastProgress
        if isSilent, waited >= Self.progressTimeout, !isUnresponsive { markUnresponsive() }
        if let blockedSince, context.now - blockedSince >= Self.progressTimeout, !hasReportedBlock {
            hasReportedBlock = true
            context.events.append(.blocked(header))
        }
        let hasRecipient: Bool = context.roster.contains(header.target, in: header.session)
        let hasSender: Bool = context.roster.contains(header.flow.source, in: header.session)
        departedAt = hasRecipient && hasSender ? nil : departedAt ?? context.now
        let sinceDeparture: Duration = context.now - (departedAt ?? context.now)
        // The recipient's refusal says exactly what it admitted, so it gets time to arrive.
        if !hasRecipient, isUnresponsive || sinceDeparture >= .seconds(2) + context.roundTrip {
            reset(.left, endpoint: &endpoint)
        } else if sinceDeparture >= Limits.grace {
            reset(.notActive, endpoint: &endpoint)
        } else if waited >= Limits.grace, peer == nil {
            reset(.peerLost, endpoint: &endpoint)
        } else if waited >= Limits.grace, !isSilent, header.flow.channel.kind == .messenger {
            // Only a recipient that has withdrawn its credit is sure to acknowledge again.
            isStalled = credit == 0
            for delivery in deliveries { delivery.skip() }
            fail(.backlogFull, endpoint: &endpoint)
        }
    }

    /// Fails the selected deliveries and recalls their batches from the transport.
    func fail(
        _ reason: SendFailure,
        endpoint: inout Endpoint,
        where isSelected: (Send) -> Bool = { _ in true }
    ) {
        let selected: [Delivery] = deliveries.filter { isSelected($0.send) }
        guard !selected.isEmpty else { return }
        for delivery in selected { delivery.finish(reason) }
        acceptedCount -= (0..<acceptedCount).count { waiting[$0].isFinished }
        waiting.removeAll(where: \.isFinished)
        cost.waiting = waiting.indices.reduce(0) { $0 + waiting[$1].send.cost }
        cost.unaccepted = (acceptedCount..<waiting.count).reduce(0) { $0 + waiting[$1].send.cost }
        // order: filtering does not depend on it
        receipts = receipts.filter { !$0.value.isFinished }
        for transmission in inFlight.removeAll(where: \.delivery.isFinished) {
            cost.inFlight -= transmission.cost
            if peer != nil {
                endpoint.cancel(transmission.token, to: process.nodeID, now: context.now)
            }
        }
    }

    /// Fails all deliveries and closes the transport channel; the next send opens a new one.
    func reset(_ reason: SendFailure, endpoint: inout Endpoint) {
        fail(reason, endpoint: &endpoint)
        if let number, let peer {
            peer.outgoing[number] = nil
            endpoint.closeChannel(number, to: process.nodeID, now: context.now)
        }
        (number, credit, isStalled) = (nil, FlowControl.initialWindow, false)
        (marked, starvedSince) = (.zero, nil)
        assert(isIdle)
    }

    /// The deliveries in all stages, oldest first; one may appear more than once.
    var deliveries: [Delivery] {
        receipts.sorted { $0.key < $1.key }.map(\.value)
            + inFlight.elements.map(\.delivery) + waiting.elements
    }

    /// Stops waiting for the recipient, with the sends that are under way as well as with later ones.
    private func markUnresponsive() {
        isUnresponsive = true
        for delivery in deliveries { delivery.skip() }
    }

    /// Whether a delivery may wait while idle channels are closed; it gives up if none comes free.
    private func waitsForChannel(_ delivery: Delivery, to peer: Peer) -> Bool {
        context.reclaimDeadline = context.reclaimDeadline ?? context.now
        let since: Instant = max(starvedSince ?? context.now, peer.lastOpening)
        let options: SendOptions = delivery.send.options
        let waits: Bool =
            (options.lane == .reliable || options.isLatest)
            && (isSilent || context.now - since < .seconds(2) + context.roundTrip * 4)
        starvedSince = waits ? since : nil
        return waits
    }

    private func transmitPart(
        of delivery: Delivery,
        to peer: Peer,
        endpoint: inout Endpoint
    ) throws(LaneError) {
        let channel: ChannelNumber
        if let number {
            channel = number
        } else {
            channel = try endpoint.openChannel(
                to: process.nodeID,
                name: header.encoded,
                class: header.flow.trafficClass
            )
            (number, starvedSince, peer.lastOpening) = (channel, nil, context.now)
            peer.outgoing[channel] = self
            if peer.outgoing.count > Outbox.channelHighWater {
                context.reclaimDeadline = context.reclaimDeadline ?? context.now
            }
        }
        if delivery.send.statePosition != marked {
            _ = try endpoint.send(
                StateMarker(delivery.send.statePosition).encoded,
                on: channel,
                to: process.nodeID,
                options: SendOptions(reportsOutcome: false),
                now: context.now
            )
            marked = delivery.send.statePosition
        }
        let (send, index): (Send, Int) = (delivery.send, delivery.transmitted)
        let (sequence, partCost): (UInt64, Int) = (
            send.parts[index].sequence, send.parts[index].cost
        )
        var options: SendOptions = delivery.send.options
        if options.lane == .fast, header.flow.channel.kind == .messenger,
            send.parts[index].body.bytes.count > Self.fastLimit
        {
            options = SendOptions(
                isOrdered: false,
                expires: context.now + .seconds(2),
                reportsOutcome: false
            )
        }
        let token: SendToken = try endpoint.send(
            trailer: send.parts[index].envelope,
            send.parts[index].body.bytes,
            on: channel,
            to: process.nodeID,
            options: options,
            now: context.now
        )
        delivery.transmitted += 1
        guard delivery.send.options.lane == .reliable else { return delivery.confirmPart() }
        assert(
            inFlight.isEmpty || inFlight[inFlight.count - 1].sequence < sequence,
            "acknowledgments are cumulative"
        )
        inFlight.append(
            Transmission(
                delivery: delivery,
                serial: send.parts[index].serial,
                sequence: sequence,
                token: token,
                cost: partCost
            )
        )
        cost.inFlight += partCost
        if delivery.send.wantsReceipt { receipts[sequence] = delivery }
    }
}

extension SendFailure {
    fileprivate init(_ error: LaneError) {
        self =
            switch error {
            // Consensus, attachments and acknowledgments use one channel each.
            case .refused(.channelLimit): .tooManyChannels(limit: Limits.channels - 3)
            case .refused(.wouldBlock): .backlogFull
            case .refused(.tooLarge(let size, let limit)): .tooLarge(size: size, limit: limit)
            case .refused(.closed), .notConnected: .peerLost
            }
    }
}
