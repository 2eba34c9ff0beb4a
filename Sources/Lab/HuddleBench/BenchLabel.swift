/// The text that people read for a benchmark's row names, baseline names and units.
///
/// Programs match those names in JSON output, so the names themselves do not change. A name that
/// contains none of the phrases below is its own label.
enum BenchLabel {
    /// Returns `name` with each listed phrase replaced, in the order of the list.
    static func text(for name: String) -> String {
        phrases.reduce(name) { $0.replacing($1.key, with: $1.value) }
    }

    private static let phrases: KeyValuePairs<String, String> = [
        // Several benchmarks
        "own processor time": "huddle CPU time",
        "processor time": "CPU time",
        "% lost": "% loss",
        "64 B fast": "64 B unreliable",

        // activities
        "activate → sessions() elsewhere": "activate() to remote sessions()",
        "join → joined": "join() to joined state",
        "sends awaited one by one": "sequential Codable sends",
        "sends in a batch": "batched Codable sends",
        "read, hashed and in the log": "read, hashed and committed",
        "→ held by a second of three": "then replicated to 2 of 3 nodes",
        "late fourth, uploader gone: join → loaded": "late joiner's download, uploader offline",
        "message, nothing else sent": "message latency when idle",
        "message beside the transfer": "message latency during the transfer",

        // handshake, memory, fanout
        "ms of a UDP echo": "UDP echo round-trip time",
        "memory of an end of a connection, idle": "memory per idle connection, one end",
        "memory of a sender, more with a window on its way":
            "additional sender memory with a window in flight",
        "KiB of the window": "window size",
        "to each of": "fan-out to",
        "16 a turn": "batches of 16",
        "k datagrams of 1,200 B/s between two threads, not sealed":
            "unencrypted 1,200 B datagrams between two threads",

        // bulk, messages, fast, ping
        "the pipe not sealed": "unencrypted UDP",
        "the sealed pipe": "encrypted UDP",
        "sealed pipe": "encrypted UDP",
        "Ethernet's size": "Ethernet MTU",
        "transport alone": "transport only",
        "one call each": "1 per call",
        "500 a call": "500 per call",
        "k/s sent": "send rate",
        "there and back": "round-trip time",
        "these polling": "busy polling",
        "a UDP echo that waits in poll": "UDP echo using poll",

        // thin, lossy, grid
        "× one plain copy": "× a single transmission",
        "what the link lets through": "link capacity after loss",
        "one flow uses 0.95 of what gets through": "single flow uses ≥ 95 % of capacity",
        "its queue is within 1 × the bar": "single flow meets the queueing delay target",
        "own flows share with a Jain index of 0.95": "Jain fairness between Huddle flows ≥ 0.95",
        "a flow has 0.5 to 2 × the rate of CUBIC beside it":
            "rate is 0.5× to 2× that of a competing CUBIC flow",
        "  not ": "  missed: ",
        "before it": "started before CUBIC",
        "after it": "started after CUBIC",

        // tcp
        ", alone": ", single flow",
        "the link behind headers and seals": "link capacity less packet overhead",
        "begun": "started",
        "TCP CUBIC beside it": "competing TCP CUBIC flow",
        "to a tenth": "reduced to 10 %",
        "queue is short": "time to drain the queue",
        ", queue": ", queueing delay",
        "longest queue": "peak queue size",
        "old rate × round trip, which is its room": "buffer size, one BDP at the original rate",

        // soak
        "fast messages, none after a newer one": "unreliable messages, none out of order",
        "MB after the warm-up": "after warm-up",
        ", slope": ", growth",
        "kB for 1,000": "kB per 1,000",

        // playback
        ", far": ", injected loss and delay",
        ", most": ", max",
        "while running": "during playback",
        "another's player starts after": "remote play latency",
        "another's player stops after": "remote pause latency",
        "another's player seeks after": "remote seek latency",
        "commands to a player meanwhile": "player commands during playback",
        "a player beside itself, by the meter": "measurement error (one player against itself)",
        "elsewhere in the film, together again after": "resync time after a seek",
        "four press at once": "4 concurrent commands",
        "a player froze for 3 s: beside the others after": "resync time after a 3 s player freeze",
        "node and player slept for 20 s: after": "resync time after a 20 s node and player freeze",
        "latecomer": "late joiner",
        "the others' players": "the other players",
        "the same participant": "participant identity preserved",
        "the survivors moved by": "change in skew between survivors",
    ]
}
