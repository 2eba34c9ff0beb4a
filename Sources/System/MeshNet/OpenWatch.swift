import MeshWire

/// Notices whether any process opens a file.
package final class OpenWatch: Sendable {
    private let events: Descriptor

    package init(_ path: String) throws(SystemError) {
        events = try Descriptor("inotify", watchOpens(of: path))
    }

    package var hasBeenOpened: Bool { waitReadable([events.number], until: SystemClock.now())[0] }
}
