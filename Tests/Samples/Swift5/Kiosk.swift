import AVFoundation
import Combine
import Foundation
import GroupActivities
import HuddleMedia

@available(iOS 15, *)
struct Showcase: GroupActivity {
    struct Exhibit: Codable, Hashable {
        var footage: URL
    }

    static let activityIdentifier = "example.museum.showcase"

    var exhibit: Exhibit

    var metadata: GroupActivityMetadata {
        var label = GroupActivityMetadata()
        label.title = exhibit.footage.lastPathComponent
        label.fallbackURL = exhibit.footage
        return label
    }
}

/// A kiosk that shows the exhibit selected at any kiosk.
///
/// Style: a class with no isolation or `Sendable` conformance, driven by Combine pipelines.
class Kiosk: Sample {
    @Published private var showcase: GroupSession<Showcase>?

    private let display = AVPlayer()
    private let network = GroupStateObserver()
    private let keypad = Keypad()
    private var bindings: Set<AnyCancellable>

    private var isOnline = false {
        didSet { report("online \(isOnline)") }
    }

    private var exhibit: Showcase.Exhibit? {
        didSet {
            let item = exhibit.map { AVPlayerItem(asset: AVAsset(url: $0.footage)) }
            display.replaceCurrentItem(with: item)
            report("exhibit \(exhibit?.footage.absoluteString ?? "none")")
        }
    }

    @MainActor init() {
        bindings = reportEvents(of: display)
        bind()
        Task {
            for await offered in Showcase.sessions() {
                offered.$state.sink { report(state: $0) }.store(in: &bindings)
                display.playbackCoordinator.coordinateWithSession(offered)
                offered.join()
                showcase = offered
            }
        }
    }

    @MainActor func perform(_ command: String, _ argument: String) async throws {
        switch command {
        case "select":
            guard let footage = URL(string: argument) else { return }
            let selection = Showcase(exhibit: .init(footage: footage))
            guard await selection.prepareForActivation() == .activationPreferred else { return }
            _ = try await selection.activate()
        case "play": display.play()
        case "reset": reset()
        case "end": showcase?.end()
        case "monitor":
            // The argument is a file in the format of `pw-dump --monitor`.
            let screen = ScreenCapture(reading: ["cat", argument])
            keypad.protect(from: screen)
            keypad.$isMasked.removeDuplicates().sink { report("masked \($0)") }.store(in: &bindings)
            Task {
                for await _ in screen.states {
                    NotificationCenter.default.post(name: Keypad.screenChanged, object: screen)
                }
            }
        default: throw UnknownCommand(name: command)
        }
    }

    private func bind() {
        let exhibits = $showcase.map { $0?.activity.exhibit }
        exhibits.receive(on: DispatchQueue.main).compactMap { $0 }
            .assign(to: \.exhibit, on: self).store(in: &bindings)
        let connectivity = network.$isEligibleForGroupSession.receive(on: DispatchQueue.main)
        connectivity.assign(to: \.isOnline, on: self).store(in: &bindings)
    }

    private func reset() {
        showcase?.leave()
        (showcase, exhibit) = (nil, nil)
    }
}

/// The kiosk's payment keypad, which is masked while the screen is being captured.
final class Keypad: ObservableObject {
    static let screenChanged = Notification.Name("example.museum.screenChanged")

    @Published private(set) var isMasked = false
    private var protection: AnyCancellable?

    func protect(from screen: ScreenCapture) {
        protection?.cancel()
        let changes = NotificationCenter.default.publisher(for: Self.screenChanged)
        protection = changes.sink { [weak self] _ in
            self?.isMasked = screen.isCaptured.hidesContent(whenUnknown: false)
        }
    }
}
