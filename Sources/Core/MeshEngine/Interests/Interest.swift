package import MeshMessaging
package import MeshWire

/// A channel of a session that a node reads, or all channels with a prefix.
package struct Interest: Hashable, Sendable {
    package let session: SessionID
    /// Bytes, because two strings can be equal although their channels differ.
    package let name: [UInt8]
    package let isPrefix: Bool

    package init(session: SessionID, name: some Sequence<UInt8>, isPrefix: Bool = false) {
        self.session = session
        self.name = Array(name)
        self.isPrefix = isPrefix
    }

    package func matches(_ channel: some Sequence<UInt8>) -> Bool {
        isPrefix ? channel.starts(with: name) : channel.elementsEqual(name)
    }
}

/// What the application tells the engine about its readers, and asks about those of its peers.
package enum InterestCommand: Sendable {
    /// Answered by `interestsSettled` once every publisher in reach sends what matches.
    case add(RequestID, Interest)
    /// Undoes the `add` with this number.
    case remove(RequestID)
    /// Asks the peers whose interests are not known for certain. Answered by `interestsSettled`.
    case refresh(RequestID)
    /// Answered by `interestsSettled` once the matching messages that peers in reach have queued are here.
    case flush(RequestID, Interest)
}

/// The interests of one peer.
struct InterestSet: Sendable {
    /// The most interests of a node, besides one for the whole of each session.
    static let limit: Int = 16_384

    private(set) var all: Set<Interest> = []
    /// The number of prefixes of each length, so that a lookup does not depend on the number of interests.
    private var prefixCounts: [Int: Int] = [:]

    mutating func set(_ interest: Interest, isPresent: Bool) {
        let isChanged: Bool =
            isPresent ? all.insert(interest).inserted : all.remove(interest) != nil
        guard isChanged, interest.isPrefix else { return }
        let count: Int = prefixCounts[interest.name.count, default: 0] + (isPresent ? 1 : -1)
        assert(count >= 0)
        prefixCounts[interest.name.count] = count == 0 ? nil : count
    }

    /// Returns whether a message on a channel has a reader.
    func covers(_ channel: Interest) -> Bool {
        assert(!channel.isPrefix)
        // order: any match gives the same answer
        return all.contains(channel)
            || prefixCounts.keys.contains { length in
                length <= channel.name.count
                    && all.contains(
                        Interest(
                            session: channel.session,
                            name: channel.name.prefix(length),
                            isPrefix: true
                        )
                    )
            }
    }
}
