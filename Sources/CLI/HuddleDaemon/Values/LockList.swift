import Huddle
import MeshCrypto
import MeshWire

/// The response to `lock.list`.
package struct LockList: Codable, LargeBody {
    /// The member through which a program has asked for a lock.
    package struct Requester: Codable, Sendable {
        package let name: String
        package let fingerprint: String
        package let isPresent: Bool
    }

    package struct Entry: Codable, Sendable {
        package let name: String
        package let session: String
        package let token: UInt64
        package let holder: Requester
        package let waiters: [Requester]
    }

    package let locks: [Entry]
    /// Whether the primary side has confirmed the list.
    package let isCurrent: Bool

    package var byteCount: Int { locks.reduce(0) { $0 + 128 * ($1.waiters.count + 2) } }

    /// Falls back on the node's own state, because an operator needs the list most when the room is in trouble.
    init(of node: Node, names: NameService) async throws {
        let room: Room = try await node.requireRoom()
        let isCaughtUp: Bool =
            (try? await node.perform { try await $0.stay.commands.catchUp(within: .seconds(2)) })
            != nil
        isCurrent = await room.view?.isPrimary == true && isCaughtUp
        let directory: MemberDirectory = await names.directory()
        let queues: [LockQueue] = await node.read(\.stay.summary.lockQueues)
        var members: [NodeID: MemberKey] = [:]
        var entries: [Entry] = []
        for queue in queues {
            let requesters: [Requester] = queue.requests.map { request in
                let member: MemberKey = members[request.node] ?? directory.describe(request.node)
                members[request.node] = member
                return Requester(
                    name: member.name,
                    fingerprint: member.fingerprint,
                    isPresent: request.isPresent
                )
            }
            let activity: String =
                await node.read { $0.stay.summary.activity(of: queue.session) }
                ?? hexadecimal(queue.session.bytes)
            entries.append(
                Entry(
                    name: queue.name,
                    session: String(activity.trimmingPrefix("huddle.")),
                    token: queue.token,
                    holder: requesters[0],
                    waiters: Array(requesters.dropFirst())
                )
            )
        }
        locks = entries.sorted { ($0.session, $0.name) < ($1.session, $1.name) }
    }
}
