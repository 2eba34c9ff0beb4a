import Foundation
import GroupActivities
import Huddle

/// Does one thing in the local node's room, prints the result, and exits without stopping its node.
@main
enum RoomProgram {
    struct Quiz: GroupActivity {
        var metadata: GroupActivityMetadata { GroupActivityMetadata() }
    }

    struct Order: Codable {
        let dish: String
        var count: Int
    }

    /// Its collections have another order in each process.
    struct Tags: ReplicableState {
        var groups: [Set<Int>: Set<String>] = [:]
        mutating func apply(_ number: Int) {
            groups[[number % 7, 9], default: []].insert("\(number)")
        }
    }

    static func main() async {
        do { print(try await run(CommandLine.arguments[1])) } catch { print("error: \(error)") }
    }

    private static func run(_ action: String) async throws -> Any {
        if action == "activate" { return try await Quiz().activate() }
        if action == "prepare" { return await Quiz().prepareForActivation() }
        let room = try await Room.current()
        let session = try await room.standingSession("game")
        switch action {
        case "propose":
            await session.arbiter.decide { .accept($0.payload) }
            return try await session.arbiter.propose([7]).payload
        case "moves":
            return await session.log.entries.count { $0.mover != nil }
        case "send":
            // The deadline is shorter than the time for which an absent participant keeps its place.
            try await session.send([1], deadline: .seconds(20))
            return "sent"
        case "crash": _exit(0)
        case "double":
            let channel = session.channel("orders", of: Order.self, encoding: .json)
            let orders = await channel.messages()
            try await channel.send(Order(dish: "ready", count: 0))
            for await order in orders.prefix(1) {
                try await channel.send(Order(dish: order.value.dish, count: 2 * order.value.count))
            }
            return "done"
        case "tag":
            let tags = try await session.replicate(Tags())
            for number in 0..<200 { try await tags.submit(number) }
            return try await tags.current().groups.values.joined().count
        default: return room.name
        }
    }
}
