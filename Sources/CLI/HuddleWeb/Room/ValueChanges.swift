import Foundation
import HuddleClient
import HuddleControl
import MeshNet
import MeshWire

/// Tells that the room's values have changed, without reading every change of a burst.
final class ValueChanges {
    /// The least time between two reports.
    private static let spacing: TimeInterval = 0.1

    private let socket: String
    private var watch: ControlClient?

    init(socket: String) { self.socket = socket }

    /// Blocks for `duration`, and calls `onChange` after each change or burst of changes.
    func follow(for duration: Duration, onChange: () -> Void) {
        let end: Instant = SystemClock.now() + duration
        while SystemClock.now() < end {
            do {
                if let watch, try watch.nextEvent(within: end - SystemClock.now()) == nil { return }
                // A new connection drops the rest of a burst, and sees all that `onChange` does not.
                watch = try ControlClient(path: socket)
                try watch?.ask(.subscribe(topic: "values"), within: .seconds(3))
                onChange()
            } catch {
                watch = nil
            }
            Thread.sleep(forTimeInterval: Self.spacing)
        }
    }
}
