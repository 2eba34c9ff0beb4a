import MeshSession
import MeshWire

/// Tells a participant that returns after the grace period that it had been dropped.
///
/// Only the side that dropped a participant knows of it. The notice also asks for the participant's
/// latest values, which that side has discarded.
final class Reunion {
    private struct Absence {
        let participant: ParticipantID
        /// Whether the primary side dropped the participant, or a broadcast left it out.
        var hasGap: Bool
    }

    private struct Notice {
        let absence: Absence
        var send: Send?
    }

    private static let retryInterval: Duration = .milliseconds(500)
    /// Notices within this time are taken to be about the same absence.
    private static let coalescingTime: Duration = .seconds(10)

    private(set) var deadline: Instant?
    private let port: SessionPort
    private var absences: [Absence] = []
    /// Whether an absence was dropped for lack of space.
    private var hasForgotten: Bool = false
    /// Whether an absence has no gap yet, so that a broadcast changes something.
    private var isWatching: Bool = false
    private var notices: [Notice] = []
    private var lastGap: Instant?

    init(_ port: SessionPort) { self.port = port }

    func noteDeparture(of participant: ParticipantID) {
        if absences.count >= port.context.retention.droppedParticipants {
            absences.removeFirst()
            hasForgotten = true
        }
        absences.append(Absence(participant: participant, hasGap: port.context.isPrimary))
        isWatching = true
    }

    func noteBroadcast() {
        guard isWatching else { return }
        isWatching = false
        for index in absences.indices { absences[index].hasGap = true }
    }

    /// Queues a notice if the participant was dropped here, or may have been and `isReturning` by a merge.
    func noteArrival(of participant: ParticipantID, isReturning: Bool) {
        if let index = absences.firstIndex(where: { $0.participant == participant }) {
            notices.append(Notice(absence: absences.remove(at: index)))
        } else if hasForgotten, isReturning {
            notices.append(Notice(absence: Absence(participant: participant, hasGap: true)))
        } else {
            return
        }
        deadline = port.now
    }

    /// Asks for a participant's latest values, unless a notice is about to do so.
    func requestValues(from participant: ParticipantID) {
        guard !notices.contains(where: { $0.absence.participant == participant && $0.send == nil })
        else { return }
        notices.append(Notice(absence: Absence(participant: participant, hasGap: false)))
        deadline = port.now
    }

    /// Sends the notices, and repeats those that failed.
    func advance() {
        guard let due = deadline, due <= port.now else { return }
        notices.removeAll { notice in
            !port.contains(notice.absence.participant)
                || notice.send.map { $0.isFinished && $0.report.failures.isEmpty } == true
        }
        for index in notices.indices where notices[index].send?.isFinished != false {
            notices[index].send = port.outbox.send(
                [notices[index].absence.hasGap ? 1 : 0],
                kind: .reunion,
                to: notices[index].absence.participant,
                in: port.session
            )
        }
        deadline = notices.isEmpty ? nil : port.now + Self.retryInterval
    }

    func receive(_ payload: [UInt8]) throws(WireError) {
        guard payload == [0] || payload == [1] else { throw .invalid(at: 0) }
        guard payload == [1], lastGap.map({ port.now - $0 >= Self.coalescingTime }) ?? true else {
            return
        }
        lastGap = port.now
        port.emit(.missedMessages(port.session))
    }
}
