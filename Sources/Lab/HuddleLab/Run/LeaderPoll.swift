/// The answers of several hosts to an experiment's `leader` command, before one fault.
struct LeaderPoll {
    let fault: Int
    let asked: [Int]
    let names: [String]

    /// Whether more answers could change nothing; a host that is cut off may take long for its own.
    func isDecided(_ nodes: [Recorder.Status]) -> Bool {
        let votes: [Int] = votes(nodes)
        return asked.allSatisfy { nodes[$0].namedLeader?.fault == fault }
            || votes.contains { vote in 2 * votes.count { $0 == vote } > asked.count }
    }

    /// Returns the nodes that the answers name, by their names or addresses.
    func votes(_ nodes: [Recorder.Status]) -> [Int] {
        asked.compactMap { node in
            guard let (text, answered) = nodes[node].namedLeader, answered == fault else {
                return nil
            }
            return names.indices.first { text == names[$0] || text == HostAddress(node: $0).ipv4 }
        }
    }
}
