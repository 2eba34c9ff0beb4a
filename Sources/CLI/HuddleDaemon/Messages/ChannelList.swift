import Huddle
import MeshWire

/// The response to `channels.list`.
package struct ChannelList: Codable, LargeBody {
    package struct Member: Codable, Sendable {
        package let name: String
        package let fingerprint: String
    }

    package struct Entry: Codable, Sendable {
        package let name: String
        package let session: String
        package let isPrefix: Bool
        /// The subscribers of a channel include those of its prefixes.
        package let subscribers: [Member]
        package let publishers: [Member]
        package let messagesPerSecond: Double
        package let bytesPerSecond: Double
    }

    private struct Key: Hashable {
        let topic: ChannelMeter.Topic
        var isPrefix: Bool = false
    }

    package let channels: [Entry]

    package var byteCount: Int {
        channels.reduce(0) { $0 + 128 * ($1.subscribers.count + $1.publishers.count + 2) }
    }

    init(
        readers: [(node: NodeID, session: SessionID, channel: ChannelSelector)],
        rates: [NodeID: [ChannelMeter.Topic: ChannelMeter.Rate]],
        sessions: [SessionID: String],
        members: MemberDirectory
    ) {
        var subscribers: [Key: Set<NodeID>] = [:]
        for (node, session, channel) in readers {
            let topic: ChannelMeter.Topic = .init(session: session, name: Array(channel.name.utf8))
            subscribers[Key(topic: topic, isPrefix: channel.isPrefix), default: []].insert(node)
        }
        var publishers: [Key: [NodeID: ChannelMeter.Rate]] = [:]
        for (node, topics) in rates {
            for (topic, rate) in topics { publishers[Key(topic: topic), default: [:]][node] = rate }
        }
        let nodes: Set<NodeID> = Set(readers.map(\.node)).union(rates.keys)
        let described: [NodeID: Member] = Dictionary(
            uniqueKeysWithValues: nodes.map { node in
                let member: MemberKey = members.describe(node)
                return (node, Member(name: member.name, fingerprint: member.fingerprint))
            }
        )
        func describe(_ nodes: some Sequence<NodeID>) -> [Member] {
            nodes.compactMap { described[$0] }.sorted {
                ($0.name, $0.fingerprint) < ($1.name, $1.fingerprint)
            }
        }
        let prefixLengths: Set<Int> = Set(
            subscribers.keys.filter(\.isPrefix).map(\.topic.name.count)
        )
        channels = Set(subscribers.keys).union(publishers.keys).compactMap { key in
            guard let session = sessions[key.topic.session] else { return nil }
            let covering: [NodeID] = prefixLengths.filter {
                !key.isPrefix && $0 <= key.topic.name.count
            }.flatMap {
                let prefix: ChannelMeter.Topic = .init(
                    session: key.topic.session,
                    name: Array(key.topic.name.prefix($0))
                )
                return subscribers[Key(topic: prefix, isPrefix: true)] ?? []
            }
            let sent: [NodeID: ChannelMeter.Rate] = publishers[key] ?? [:]
            return Entry(
                name: String(decoding: key.topic.name, as: UTF8.self),
                session: session,
                isPrefix: key.isPrefix,
                subscribers: describe((subscribers[key] ?? []).union(covering)),
                publishers: describe(sent.keys),
                messagesPerSecond: sent.values.reduce(0) { $0 + $1.messages },
                bytesPerSecond: sent.values.reduce(0) { $0 + $1.bytes }
            )
        }.sorted {
            ($0.session, $0.name, $0.isPrefix ? 0 : 1) < ($1.session, $1.name, $1.isPrefix ? 0 : 1)
        }
    }
}
