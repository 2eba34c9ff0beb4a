package import MeshWire

/// A process's place in the queue of a lock.
package struct LockRequest: Hashable, Sendable {
    package let process: ProcessID
    /// Distinguishes the requests of one process.
    package let number: UInt64
    /// The fencing token once the request is first in its queue, and zero before.
    package fileprivate(set) var token: UInt64 = 0
    /// The first of the primary views that have lacked the process since it was last present.
    package fileprivate(set) var absentSince: Position?

    package let session: SessionID
    /// Compared as bytes, because Unicode's tables differ between versions.
    package let name: [UInt8]

    fileprivate func isForSameLock(as other: LockRequest) -> Bool {
        session == other.session && name == other.name
    }
}

/// The queues of all locks of a room.
///
/// A request leaves only when its process releases it, or when the leader has waited for the lease of an absent
/// process to run out. The end of a session or a membership removes none, because a holder that is cut off would not
/// know of it. A merge keeps the table of the side that was primary last.
package struct LockTable: Hashable, Sendable {
    /// Each epoch has a range of tokens, so that a side that was adopted exceeds those from before the split.
    private static let tokensPerEpoch: UInt64 = 1_000_000_000
    /// Keeps tokens within a signed 64-bit integer.
    private static let lastEpoch: UInt64 = 9_000_000_000

    /// In the order of their arrival.
    package private(set) var requests: [LockRequest] = []
    private var lastToken: UInt64 = 0

    /// Returns whether the grant that a fence names still stands.
    func upholds(_ fence: Fence) -> Bool {
        fence.token != 0
            && requests.contains { $0.token == fence.token && $0.process.tag == fence.holder }
    }

    /// Adds a request, unless it is there already.
    mutating func enqueue(
        _ number: UInt64,
        of process: ProcessID,
        for name: String,
        in session: SessionID,
        at position: Position
    ) throws(CommandRefusal) {
        guard index(of: number, process) == nil else { return }
        guard requests.count < SessionLimits.lockRequests else {
            throw .full(.locks, limit: SessionLimits.lockRequests)
        }
        let request: LockRequest = LockRequest(
            process: process,
            number: number,
            session: session,
            name: Array(name.utf8)
        )
        requests.append(request)
        grantLock(of: request, at: position)
    }

    mutating func release(_ number: UInt64, of process: ProcessID, at position: Position) {
        guard let index = index(of: number, process) else { return }
        grantLock(of: requests.remove(at: index), at: position)
    }

    /// Removes the requests of the processes that have been absent ever since the view at `start`.
    mutating func expire(absentSince start: Position, at position: Position) {
        let holders: [LockRequest] = requests.filter { $0.absentSince == start && $0.token != 0 }
        requests.removeAll { $0.absentSince == start }
        for holder in holders { grantLock(of: holder, at: position) }
    }

    /// Takes a view.
    ///
    /// An absence counts only from a primary view, because no earlier primary can renew a lease after that.
    mutating func install(members: [ProcessID], isPrimary: Bool, at position: Position) {
        for index in requests.indices {
            if members.contains(requests[index].process) {
                requests[index].absentSince = nil
            } else if isPrimary, requests[index].absentSince == nil {
                requests[index].absentSince = position
            }
        }
    }

    private func index(of number: UInt64, _ process: ProcessID) -> Int? {
        requests.firstIndex { $0.number == number && $0.process == process }
    }

    /// Gives a token to the first request for the same lock, unless it has one.
    private mutating func grantLock(of request: LockRequest, at position: Position) {
        guard let first = requests.firstIndex(where: request.isForSameLock),
            requests[first].token == 0
        else { return }
        let floor: UInt64 = min(position.epoch.counter, Self.lastEpoch) * Self.tokensPerEpoch
        lastToken = max(lastToken, floor) &+ 1
        requests[first].token = lastToken
    }
}

extension LockTable {
    @_lifetime(reader: copy reader)
    init(reading reader: inout ByteReader) throws(WireError) {
        lastToken = try reader.read()
        for _ in 0..<(try reader.readCount(limit: SessionLimits.lockRequests)) {
            requests.append(
                LockRequest(
                    process: try reader.readProcess(),
                    number: try reader.read(),
                    token: try reader.read(),
                    absentSince: try reader.readFlag() ? reader.readPosition() : nil,
                    session: try reader.read(),
                    name: try reader.readBlob(limit: Limits.keyBytes)
                )
            )
        }
    }

    func encode(into writer: inout ByteWriter) {
        writer.write(lastToken)
        writer.writeCount(requests.count)
        for request in requests {
            writer.write(request.process)
            writer.write(request.number)
            writer.write(request.token)
            writer.write(flag: request.absentSince != nil)
            if let position = request.absentSince { writer.write(position) }
            writer.write(request.session)
            writer.writeBlob(request.name)
        }
    }
}
