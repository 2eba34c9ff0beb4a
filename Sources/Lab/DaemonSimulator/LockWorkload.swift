import Huddle
import HuddleClient
import MeshWire

/// Programs that take turns with two locks, and know from `lock.check` until when they hold them.
final class LockWorkload: Workload {
    private final class Holder {
        let program: Program
        let name: String
        let requestedAt: Duration
        var grant: (number: JSON, token: Int64)?
        /// The time in which it was entitled to act, as far as it has been told.
        var lease: ClosedRange<Duration>?
        var releaseAt: Duration = .zero
        /// When it next asks for its lease; `nil` while it waits for the answer.
        var nextCheck: Duration? = .zero
        var isDone: Bool = false

        init(_ program: Program, name: String, now: Duration) {
            (self.program, self.name, requestedAt) = (program, name, now)
        }
    }

    /// How long `huddle lock` lets its command run after the lease has ended.
    private static let grace: Duration = .seconds(1)

    private let ledger: Ledger
    private let machines: [Machine]
    private var holders: [Holder] = []
    /// The programs that have asked for a release; each closes when it has the response.
    private var releasing: [Program] = []
    /// For each lock, the holders so far, in the order in which they learned of their leases.
    private var history: [String: [Holder]] = [:]

    init(_ machines: [Machine], ledger: Ledger) {
        (self.machines, self.ledger) = (machines, ledger)
    }

    var isSettled: Bool { holders.isEmpty && releasing.allSatisfy(\.isClosed) }

    func act(on machine: Machine) async {
        guard holders.count < 6, ledger.happens(0.03), let program = machine.connect("lock") else {
            return
        }
        let holder: Holder = Holder(
            program,
            name: ledger.pick(["a", "a", "b"]) ?? "",
            now: ledger.now
        )
        holders.append(holder)
        let timeout: JSON? = ledger.happens(0.2) ? .count(ledger.number(in: 0...5000)) : .none
        program.ask("lock.acquire", ["name": .string(holder.name), "timeoutMilliseconds": timeout])
        { [self] answer in
            guard let reply = try? answer.get(), let number = reply["lock"],
                let token = reply["token"]?.whole
            else {
                return end(holder)
            }
            holder.grant = (number, token)
            holder.releaseAt = ledger.now + ledger.seconds(ledger.happens(0.5) ? 0...1 : 5...15)
        }
        program.onEvent = { [self] _, _ in
            let isDisturbed: Bool = machines.contains { $0.calmFrom > ledger.now }
            ledger.require(isDisturbed, .locks, "\(program.name) has lost its lock without a fault")
            holder.releaseAt = ledger.now + Self.grace
        }
    }

    func step() async {
        for holder in holders where holder.program.isClosed { end(holder) }
        for holder in holders where holder.program.stay.machine.isResponsive {
            guard let number = holder.grant?.number else { continue }
            if ledger.now >= holder.releaseAt {
                release(holder, number)
            } else if holder.nextCheck.map({ $0 <= ledger.now }) == true {
                check(holder, number)
            }
        }
        holders.removeAll(where: \.isDone)
    }

    func finish() {
        ledger.require(
            holders.isEmpty,
            .locks,
            "\(holders[0].program.name) still waits for its lock"
        )
    }

    private func check(_ holder: Holder, _ number: JSON) {
        let askedAt: Duration = ledger.now
        holder.nextCheck = nil
        holder.program.ask("lock.check", ["lock": number]) { [self] answer in
            holder.nextCheck = askedAt + .milliseconds(500)
            let valid: Int64 = (try? answer.get())?["validMilliseconds"]?.whole ?? 0
            let end: Duration = askedAt + .milliseconds(valid)
            guard end > ledger.now, !holder.isDone else { return }
            if holder.lease == nil { begin(holder) }
            holder.lease = (holder.lease?.lowerBound ?? ledger.now)...(end + Self.grace)
            let last: Holder? = history[holder.name]?.last
            ledger.require(
                last === holder,
                .locks,
                "\(holder.program.name) renews after \(last?.program.name ?? "") began"
            )
        }
    }

    private func begin(_ holder: Holder) {
        defer { history[holder.name, default: []].append(holder) }
        guard let last = history[holder.name]?.last else { return }
        let names: String = "\(holder.program.name) after \(last.program.name)"
        ledger.require(
            last.lease?.upperBound ?? .zero <= ledger.now,
            .locks,
            "\(names) overlaps it"
        )
        ledger.require(
            last.grant?.token ?? 0 < holder.grant?.token ?? 0,
            .locks,
            "\(names) has no larger token"
        )
        let isCalm: Bool = machines.allSatisfy { $0.calmFrom <= holder.requestedAt }
        ledger.require(
            !isCalm || last.requestedAt < holder.requestedAt + .seconds(2),
            .locks,
            "\(names) had asked first"
        )
    }

    /// The holder stops acting, and then says so or just goes.
    private func release(_ holder: Holder, _ number: JSON) {
        holder.lease = holder.lease.map { $0.lowerBound...min($0.upperBound, ledger.now) }
        holder.isDone = true
        guard ledger.happens(0.5) else { return holder.program.close() }
        releasing.append(holder.program)
        holder.program.ask("lock.release", ["lock": number]) {
            [unowned program = holder.program] _ in program.close()
        }
    }

    /// A holder whose daemon has gone notices that at once, and stops within the grace time.
    private func end(_ holder: Holder) {
        holder.lease = holder.lease.map {
            $0.lowerBound...min($0.upperBound, ledger.now + Self.grace)
        }
        holder.isDone = true
        holder.program.close()
    }
}
