import MeshNet
import MeshWire

/// The time since the start of a run, on one node's event loop.
struct RunClock: Sendable {
    let loop: EventLoop
    var origin: Instant?

    /// In seconds; negative before the start.
    var now: Double { origin.map { (loop.now - $0).milliseconds / 1000 } ?? -1 }

    /// Waits on a timer of the loop, which is more punctual than a sleeping task.
    func sleep(until seconds: Double) async {
        guard let origin, seconds > now else { return }
        let (ticks, wake) = AsyncStream<Void>.makeStream()
        let timer: LoopTimer = loop.makeTimer { wake.finish() }
        defer { loop.remove(timer) }
        loop.arm(timer, at: origin + .nanoseconds(Int64((seconds * 1e9).rounded(.up))))
        for await _ in ticks {}
    }
}
