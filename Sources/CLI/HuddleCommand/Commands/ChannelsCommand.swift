import Foundation
import Huddle
import HuddleConsole
import HuddleControl

/// `huddle channels`: lists the channels with their subscribers, publishers and rates.
enum ChannelsCommand {
    private static let namedMembers: Int = 5

    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        try invocation.run(.listChannels, text)
    }

    private static func text(_ list: ChannelList) -> String {
        guard !list.channels.isEmpty else { return "no channel is in use" }
        var grid: Grid = Grid([
            "channel", "session", "subscribers", "publishers", "messages/s", "kB/s",
        ])
        for channel in list.channels {
            let rates: [String] = [channel.messagesPerSecond, channel.bytesPerSecond / 1000].map {
                channel.publishers.isEmpty ? "-" : String(format: "%.1f", $0)
            }
            grid.add(
                [
                    Style.bold(channel.name.printable) + (channel.isPrefix ? "..." : ""),
                    channel.session.printable, names(channel.subscribers),
                    names(channel.publishers),
                ] + rates
            )
        }
        return grid.text
    }

    private static func names(_ members: [ChannelList.Member]) -> String {
        let named: String = members.prefix(namedMembers).map(\.name.printable).joined(
            separator: ", "
        )
        let others: Int = members.count - namedMembers
        return members.isEmpty ? "-" : others > 0 ? "\(named) and \(others) more" : named
    }
}
