import GroupActivities
import Huddle
import HuddleTesting
import Testing

/// One participation in a session.
///
/// Sends numbered messages and records results and received messages.
@MainActor
final class DeliveryClient {
    let host: SimulatedParticipant
    let session: Session
    /// Set for a client that uses `GroupSessionMessenger` instead of `Session`.
    let group: GroupSession<Canvas>?

    private(set) var received: [(sender: ParticipantID, number: Int)] = []
    private(set) var sendCount: Int = 0
    private(set) var succeeded: Set<Int> = []
    private(set) var errors: [Int: MessengerError] = [:]
    /// The participants named in `deliveryFailures`.
    private(set) var reported: Set<ParticipantID> = []
    private(set) var activeReaders: Int = 0
    private let clock: SimulationClock

    /// Created on first use, so that a client can join without one.
    private(set) lazy var messenger: GroupSessionMessenger? = group.map { group in
        let messenger: GroupSessionMessenger = GroupSessionMessenger(session: group)
        Task { @MainActor [failures = messenger.deliveryFailures] in
            for await failure in failures { self.reported.formUnion(failure.namedRecipients) }
        }
        return messenger
    }

    init(
        _ host: SimulatedParticipant,
        _ session: Session,
        group: GroupSession<Canvas>? = nil,
        clock: SimulationClock
    ) {
        self.host = host
        self.session = session
        self.group = group
        self.clock = clock
    }

    func collectSessionFailures() async {
        for await failure in await session.deliveryFailures {
            reported.formUnion(failure.namedRecipients)
        }
    }

    var numbers: [Int] { received.map(\.number) }
    var pendingSends: Int { sendCount - succeeded.count - errors.count }

    func id() async throws -> ParticipantID {
        try #require(await session.localParticipant).participantID
    }

    /// Starts `body` on this client's host without waiting for it.
    @discardableResult
    func start(
        _ body: @escaping @MainActor (DeliveryClient) async throws -> Void
    ) async throws -> Task<Void, Never> {
        try await host.run {
            Task {
                do { try await body(self) } catch is CancellationError {} catch {
                    Issue.record(error)
                }
            }
        }
    }

    func sleep(milliseconds: Int) async {
        if milliseconds > 0 { try? await clock.sleep(for: .milliseconds(milliseconds)) }
    }

    func leave() async throws {
        if let group { group.leave() } else { try await session.leave() }
    }

    func end() async throws {
        if let group { group.end() } else { try await session.end() }
    }

    /// Awaits each send in turn.
    ///
    /// A messenger ignores `channel` and `confirm`.
    func send(
        _ count: Int,
        size: Int = 2,
        on channel: String = "",
        confirm: SendConfirmation = .delivered
    ) async {
        for _ in 0..<count {
            let (number, payload): (Int, [UInt8]) = nextMessage(size: size)
            do {
                if let messenger {
                    try await messenger.send(Data(payload))
                } else {
                    try await session.send(payload, on: channel, confirm: confirm)
                }
                record(number, nil)
            } catch {
                record(number, error)
            }
        }
    }

    /// Sends without waiting for delivery: with a completion handler, or as `.accepted`.
    func post(_ count: Int, size: Int = 2) async {
        guard let messenger else { return await send(count, size: size, confirm: .accepted) }
        for _ in 0..<count {
            let (number, payload): (Int, [UInt8]) = nextMessage(size: size)
            messenger.send(Data(payload)) { self.record(number, $0) }
        }
    }

    /// Reads as a new reader, sleeping for `pause` milliseconds after each message.
    func read(on channel: String = "", limit: Int = .max, pause: Int = 0) async {
        activeReaders += 1
        defer { activeReaders -= 1 }
        var remaining: Int = limit
        func take(_ header: [UInt8], from sender: ParticipantID) async -> Bool {
            received.append((sender, Int(header[0]) + Int(header[1]) * 256))
            remaining -= 1
            await sleep(milliseconds: pause)
            return remaining > 0
        }
        if let messenger {
            for await (data, context) in messenger.messages(of: Data.self) {
                guard await take(Array(data.prefix(2)), from: context.source.participantID) else {
                    return
                }
            }
        } else {
            for await message in await session.messages(on: channel) {
                guard await take(message.payload, from: message.from) else { return }
            }
        }
    }

    private func nextMessage(size: Int) -> (Int, [UInt8]) {
        // Unlike `Array(repeating:count:)`, this is fast without optimization.
        var payload: [UInt8] = Array(Data(count: size))
        (payload[0], payload[1]) = (UInt8(sendCount % 256), UInt8(sendCount / 256))
        sendCount += 1
        return (sendCount - 1, payload)
    }

    private func record(_ number: Int, _ error: (any Error)?) {
        #expect(!succeeded.contains(number) && errors[number] == nil, "a send completed twice")
        switch error {
        case nil: succeeded.insert(number)
        case let error as MessengerError: errors[number] = error
        case let error?: Issue.record(error)
        }
    }
}

extension MessengerError {
    /// The participants that a `notDelivered` error names.
    var namedRecipients: Set<ParticipantID> {
        if case .notDelivered(let failures) = self { Set(failures.keys) } else { [] }
    }
}
