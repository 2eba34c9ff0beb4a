package import MeshNet
import MeshWire

/// Why a bus did not do something.
package enum BusError: Error, Hashable, Sendable {
    /// Nobody listens at any of its places.
    case notThere
    /// The connection is over, or the bus refused it.
    case closed
    /// No answer came in time.
    case timeout
    /// Whoever was asked said no, by this error's name and in these words.
    case refused(String, String)
}

/// A connection to a D-Bus, on an event loop: calls with their answers, signals, and calls by others.
///
/// Callers on the loop's thread use it by `assumeIsolated`. It ends with its last reference, or when the bus
/// goes away: what waits then throws ``BusError/closed``, and nothing else happens.
package actor BusConnection {
    /// The thread that it lives on.
    package nonisolated let loop: EventLoop

    /// The loop's thread.
    package nonisolated var unownedExecutor: UnownedSerialExecutor {
        unsafe loop.asUnownedSerialExecutor()
    }

    private typealias Answer = Result<BusMessage, BusError>

    private struct Call {
        var answer: CheckedContinuation<Answer, Never>
        var timer: LoopTimer
    }

    private var socket: UnixConnection?
    private var registration: LoopRegistration?
    private var isWriting = false
    private var stream = BusStream()
    private var lastSerial: UInt32 = 0
    private var calls: [UInt32: Call] = [:]
    private var listeners: [String: @Sendable (BusMessage) -> Void] = [:]
    private var serve: @Sendable (BusMessage) -> BusMessage?

    /// How long an answer may take: most take less than a millisecond, but some services start first.
    package static let patience = Duration.seconds(5)

    /// Connects to the first of some places where a bus listens.
    ///
    /// - Parameters:
    ///   - addresses: Where it may be.
    ///   - loop: Where the connection lives.
    ///   - serve: Answers the calls of others, on the loop's thread; `nil` refuses one.
    /// - Throws: ``BusError``, when none of them has greeted within ``patience``.
    package init(
        to addresses: [BusAddress],
        on loop: EventLoop,
        serve: @escaping @Sendable (BusMessage) -> BusMessage? = { _ in nil }
    ) async throws(BusError) {
        self.loop = loop
        self.serve = serve
        for address in addresses where socket == nil {
            // The next one may be there; if none is, that is what is thrown.
            socket =
                switch address {
                case .file(let path): try? UnixConnection(name: path, isAbstract: false)
                case .abstract(let name): try? UnixConnection(name: name, isAbstract: true)
                }
        }
        guard let socket else { throw .notThere }
        do {
            registration = try loop.register(socket.descriptor) { [weak self] _ in
                self?.assumeIsolated { $0.receive() }
            }
        } catch {
            throw .closed
        }
        socket.send(BusStream.greeting)
        _ = try await call(.call(.bus, "Hello"))
    }

    isolated deinit {
        close()
    }

    /// Ends the connection; the bus then takes back names, locks and whatever else hung on it.
    package func close() {
        if let registration { loop.remove(registration) }
        (socket, registration) = (nil, nil)
        for serial in calls.keys { finish(serial, .failure(.closed)) }
    }

    // MARK: Out

    /// Sends a message for which no answer is awaited; its number, or `nil` if the connection is over.
    @discardableResult
    package func send(_ message: BusMessage) -> UInt32? {
        lastSerial = lastSerial == .max ? 1 : lastSerial + 1
        let bytes = message.encoded(serial: lastSerial)
        guard let socket, socket.send(bytes, passing: message.descriptors.first) else { return nil }
        watch(writing: socket.wantsToWrite)
        return lastSerial
    }

    /// Calls a method, and returns the answer; cancelling the task does not end the wait.
    package func call(
        _ message: BusMessage,
        patience: Duration = patience
    ) async throws(BusError) -> BusMessage {
        let answer = await withCheckedContinuation { continuation in
            guard let serial = send(message) else {
                return continuation.resume(returning: Answer.failure(.closed))
            }
            let timer = loop.makeTimer { [weak self] in
                self?.assumeIsolated { $0.finish(serial, .failure(.timeout)) }
            }
            calls[serial] = Call(answer: continuation, timer: timer)
            loop.arm(timer, at: loop.now + patience)
        }
        return try answer.get()
    }

    /// Takes a name on the bus, by which others find this connection; `false` if another has it.
    package func take(name: String) async throws(BusError) -> Bool {
        let doNotQueue: UInt32 = 4
        let request = BusMessage.call(.bus, "RequestName", [.string(name), .uint32(doNotQueue)])
        let isOwner: UInt32 = 1
        return try await call(request).body.first?.code == isOwner
    }

    /// Hears a signal that its sender gives to everybody, from now on.
    ///
    /// `hear` is called on the loop's thread. What somebody sends to this connection alone is no such signal,
    /// whatever it is called, since the bus compares the sender only of the others.
    package func listen(
        to member: String,
        of sender: BusMessage.Target,
        _ hear: @escaping @Sendable (BusMessage) -> Void
    ) async throws(BusError) {
        listeners[sender.interface + "." + member] = hear
        let rule =
            "type='signal',sender='\(sender.name)',path='\(sender.path)',"
            + "interface='\(sender.interface)',member='\(member)'"
        _ = try await call(.call(.bus, "AddMatch", [.string(rule)]))
    }

    // MARK: In

    /// Has the loop say when a socket that was full takes more.
    private func watch(writing: Bool) {
        guard writing != isWriting, let registration else { return }
        isWriting = writing
        // A descriptor that cannot be watched any more is closed, which is read next.
        try? loop.modify(registration, readable: true, writable: writing)
    }

    private func receive() {
        guard let socket else { return }
        if isWriting {
            socket.flush()
            watch(writing: socket.wantsToWrite)
        }
        var passed: [PassedDescriptor] = []
        let (bytes, isClosed) = socket.receiveBytes(passed: &passed)
        do {
            for message in try stream.receive(bytes, passed: passed) { handle(message) }
            if isClosed { close() }
        } catch {
            close()
        }
    }

    private func handle(_ message: BusMessage) {
        switch message.kind {
        case .reply:
            if let serial = message.replySerial { finish(serial, .success(message)) }
        case .error:
            guard let serial = message.replySerial else { return }
            let words = message.body.first?.text ?? ""
            finish(serial, .failure(.refused(message.errorName ?? "", words)))
        case .signal:
            guard message.destination == nil, let interface = message.interface,
                let member = message.member
            else { return }
            listeners[interface + "." + member]?(message)
        case .call:
            let answer =
                serve(message) ?? message.refusal("UnknownMethod", "There is no such method")
            if message.wantsReply { send(answer) }
        }
    }

    private func finish(_ serial: UInt32, _ answer: Answer) {
        guard let call = calls.removeValue(forKey: serial) else { return }
        loop.remove(call.timer)
        call.answer.resume(returning: answer)
    }
}
