import MeshSession
package import MeshWire

/// The requests for one lock, of which the first holds it.
package struct LockQueue: Sendable {
    package let name: String
    package let session: SessionID
    package let token: UInt64
    package fileprivate(set) var requests: [(node: NodeID, isPresent: Bool)] = []
}

extension LockQueue {
    /// Groups requests by their locks, in the order of each lock's oldest request.
    static func queues(of requests: [LockRequest]) -> [LockQueue] {
        var queues: [LockQueue] = []
        var indices: [[UInt8]: Int] = [:]
        for request in requests {
            let key: [UInt8] = request.session.bytes + request.name
            let index: Int = indices[key] ?? queues.count
            if indices.updateValue(index, forKey: key) == nil {
                let name: String = String(decoding: request.name, as: UTF8.self)
                queues.append(LockQueue(name: name, session: request.session, token: request.token))
            }
            queues[index].requests.append((request.process.nodeID, request.absentSince == nil))
        }
        return queues
    }
}
