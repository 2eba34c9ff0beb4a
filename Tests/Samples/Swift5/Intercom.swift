import Combine
import Foundation
import GroupActivities

struct NightShift: GroupActivity {
    static let activityIdentifier = "example.museum.night-shift"

    var metadata: GroupActivityMetadata {
        var notice = GroupActivityMetadata()
        notice.type = .generic
        notice.previewImage = CGImage()
        notice.title = "Night shift"
        return notice
    }
}

/// An intercom for the guards, who can clock in before or after they switch it on.
///
/// Style: an observable class with no isolation that detached tasks mutate. Only Swift 5 accepts
/// this.
@Observable
final class Intercom: Sample {
    private var shift: GroupSession<NightShift>?
    private var radio: GroupSessionMessenger?
    private var headcount = 0
    private var wiring: Set<AnyCancellable> = []

    init() {
        Task { @MainActor in
            for await count in Observations({ self.headcount }) { report("guards \(count)") }
        }
        // The first of two independent readers of `sessions()`.
        Task { @MainActor in
            var log: Set<AnyCancellable> = []
            for await offered in NightShift.sessions() {
                shift = offered
                offered.$state.sink { report(state: $0) }.store(in: &log)
            }
        }
    }

    func perform(_ command: String, _ argument: String) async throws {
        switch command {
        case "start": report("activated \(await beginShift())")
        case "clock-in": shift?.join()
        case "switch-on":
            Task.detached {
                for await offered in NightShift.sessions() { self.tune(to: offered) }
            }
        case "say":
            try await radio?.send(argument)
            report("delivered \(argument)")
        case "end": endShift()
        default: throw UnknownCommand(name: command)
        }
    }

    private func beginShift() async -> Bool {
        guard GroupStateObserver().isEligibleForGroupSession,
            case .activationPreferred = await NightShift().prepareForActivation()
        else { return false }
        return (try? await NightShift().activate()) ?? false
    }

    private func endShift() {
        if case .invalidated = shift?.state { return }
        shift?.end()
    }

    private func tune(to shift: GroupSession<NightShift>) {
        let receiver = GroupSessionMessenger(session: shift)
        radio = receiver
        Task.detached {
            for await call in receiver.messages(of: String.self) { report("call \(call.0)") }
        }
        // Deliberately subscribes again from inside the subscriber, as some apps do. The library
        // must not turn this into unbounded recursion when the session is already joined.
        shift.$state.sink { if $0 == .joined { self.tune(to: shift) } }.store(in: &wiring)
        // `Observations` can miss a change that another thread makes.
        shift.$activeParticipants.receive(on: DispatchQueue.main)
            .sink { self.headcount = $0.count }.store(in: &wiring)
        if shift.state != .joined { shift.join() }
    }
}
