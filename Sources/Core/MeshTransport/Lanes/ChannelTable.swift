import MeshWire

/// A channel in a table sorted by number.
protocol NumberedChannel: AnyObject {
    var number: ChannelNumber { get }
}

/// Channels in the order of their numbers.
typealias ChannelTable<Channel: NumberedChannel> = Ring<Channel>

extension Ring where Element: NumberedChannel {
    @inline(__always)
    func channel(_ number: ChannelNumber) -> Element? {
        // Until a channel is closed, its number is its index.
        if number < count, self[Int(number)].number == number { return self[Int(number)] }
        let index: Int = position(of: number)
        return index < count && self[index].number == number ? self[index] : nil
    }

    /// The index of the first channel whose number is at least `number`.
    func position(of number: ChannelNumber) -> Int { partition { self[$0].number >= number } }
}
