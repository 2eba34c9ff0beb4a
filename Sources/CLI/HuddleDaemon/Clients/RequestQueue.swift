import MeshWire

/// What a request acts on, which decides the holds that delay it.
enum RequestScope: Sendable {
    /// The node alone, such as its status and its faults. These requests must work while the room does not.
    case node
    /// The room or its sessions.
    case room
}

/// The later requests that a request delays until it can take effect itself.
enum RequestHold: Sendable {
    /// Every request; only for steps that do not wait for the network.
    case all
    /// Every request except those for the node alone.
    case room
}

/// The requests of one connection that have not started yet.
///
/// They start in order of arrival. The one exception is a request for the node alone, which passes
/// those that wait behind a hold on the room.
struct RequestQueue<Element> {
    private struct Entry {
        let number: Int
        let element: Element
    }

    private var nodeEntries: Queue<Entry> = Queue()
    private var roomEntries: Queue<Entry> = Queue()
    private var holds: [RequestHold] = []
    private var lastNumber: Int = 0

    var isEmpty: Bool { nodeEntries.isEmpty && roomEntries.isEmpty }

    /// Whether every request has begun to take effect, or waits for the room.
    var isSettled: Bool { isEmpty && !holds.contains(.all) }

    /// Whether the connection should stop reading, so that the queue's memory stays bounded.
    var isFull: Bool { nodeEntries.byteCount + roomEntries.byteCount > 1 << 20 }

    /// Adds a request of `byteCount` bytes.
    mutating func append(_ element: Element, scope: RequestScope, byteCount: Int) {
        lastNumber += 1
        let entry: Entry = Entry(number: lastNumber, element: element)
        // Even the shortest request occupies about so much once it is decoded.
        let size: Int = byteCount + 512
        if scope == .node {
            nodeEntries.append(entry, byteCount: size)
        } else {
            roomEntries.append(entry, byteCount: size)
        }
    }

    /// Removes and returns the next request that may start.
    mutating func popReady() -> Element? {
        guard !holds.contains(.all) else { return nil }
        if let next = roomEntries.first, next.number < nodeEntries.first?.number ?? .max,
            !holds.contains(.room)
        {
            return roomEntries.popFirst()?.element
        }
        return nodeEntries.popFirst()?.element
    }

    mutating func acquire(_ hold: RequestHold) { holds.append(hold) }

    /// Ends one earlier ``acquire(_:)``.
    mutating func release(_ hold: RequestHold) {
        guard let index = holds.firstIndex(of: hold) else {
            return assertionFailure("a hold was released twice")
        }
        holds.remove(at: index)
    }
}
