import CLinux
package import MeshWire

/// The Ethernet frames of all interfaces in the calling thread's network, for a switch in this process.
///
/// The kernel writes them to shared memory, which only this type maps and reads.
package struct FrameRing: ~Copyable, Sendable {
    package struct Frame: Sendable {
        package let interface: Int32
        /// When the kernel received it, which is earlier than now if this process was busy.
        package let arrival: Instant
        package let bytes: [UInt8]
    }

    private var ring: linux_ring = linux_ring()
    private var dropped: Int = 0

    package init() throws(SystemError) {
        var opened: linux_ring = linux_ring()
        try checked("packet socket", unsafe linux_ring_open(&opened))
        ring = opened
    }

    deinit { linux_ring_close(ring) }

    /// Becomes readable when a frame waits.
    package var descriptor: Int32 { ring.fd }

    /// Prepares an interface of the calling thread's network for a switch that handles single frames.
    package static func disableOffload(on interface: String) throws(SystemError) {
        try checked("ethtool", unsafe linux_disable_offload(interface))
    }

    /// Returns the next frame, or `nil` if none waits.
    package mutating func receive() -> Frame? {
        var bytes: [UInt8] = Array(repeating: 0, count: Int(LINUX_FRAME_BYTES))
        var frame: linux_frame = linux_frame()
        while true {
            let count: Int32 = unsafe linux_ring_receive(&ring, &bytes, &frame)
            guard count != -SystemError.Code.again else { return nil }
            guard count >= 0 else {
                dropped += 1
                continue
            }
            bytes.removeLast(bytes.count - Int(count))
            // The age comes from the wall clock, which may have been set meanwhile.
            let age: Duration = .nanoseconds(min(max(frame.age_nanoseconds, 0), 1_000_000_000))
            return Frame(interface: frame.interface, arrival: SystemClock.now() - age, bytes: bytes)
        }
    }

    package mutating func send(_ bytes: [UInt8], on interface: Int32) {
        if unsafe linux_ring_send(ring.fd, interface, bytes, Int32(bytes.count)) < 0 {
            dropped += 1
        }
    }

    /// Returns how many frames could not be received or sent since the last call.
    package mutating func takeDrops() -> Int {
        exchange(&dropped, with: 0) + Int(max(linux_ring_drops(ring.fd), 0))
    }
}
