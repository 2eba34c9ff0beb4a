import MeshSimulator
import Testing

/// Seeds whose faults no scenario can express; a change of the workload may make them ordinary runs.
@Suite("Seeds that found faults")
struct RegressionSeedTests {
    @Test(
        "every invariant holds",
        arguments: [
            ("a merge discards the arbiter's decision", SimulatedLayer.engine, UInt64(38_351_107)),
            ("a conflict passes through two merges", .engine, 38_351_114),
            ("a provider read a message before it rejoined", .engine, 91_085_279),
            ("a leader's view cannot commit after an adoption", .consensus, 29_963_950),
            ("a resuming node discards a state that it reported", .engine, 1_716_149),
            ("a later view drops an uncommitted merge", .consensus, 44_571_836),
            ("a merged branch is longer than the log", .consensus, 62_279_226),
            ("a result's index lies beyond the log", .consensus, 62_279_348),
            ("acknowledgments on idle links keep their old ranges", .engine, 50_130_304),
            ("a pause counts as the delay of a disk", .engine, 20_195_746),
            ("a node acknowledges and is evicted as it resumes", .engine, 50_131_743),
            ("the other side of a merge leaves", .engine, 31_804_164),
            ("a recipient leaves the room on its own side of a partition", .engine, 31_805_939),
            ("a snapshot replaces the log during a flush", .engine, 31_807_093),
            ("a sender exceeds the rate of its relay tenfold", .engine, 58_496_171),
            ("a pause delays the retry of a read", .engine, 58_498_878),
            ("a learner receives its view before the install", .engine, 58_499_237),
            ("a late handshake answer brings keys that the peer has dropped", .engine, 89_888_755),
            ("two dials to one member finish in the same instant", .engine, 91_417_037),
            ("a leader forms a view alone and leaves in the same step", .engine, 142_071_130),
            ("a removed member is expelled after an adoption", .engine, 142_072_456),
            ("the last member leaves while the others restart", .engine, 142_073_175),
            ("a pause hides that a connection has become idle", .engine, 34_412_090),
            ("a member vetoes an adoption for a leader that has left", .engine, 34_413_827),
            ("a node joins, leaves and joins a session in one step", .engine, 314_477_403),
            ("a restarted member learns the log of a forced view", .engine, 1_014_265_370),
            ("every other member restarts behind a long link", .engine, 367_009_178),
            ("a queue starts a relay while large writes are pending", .engine, 367_007_935),
            ("followers probe a leader whose links are full", .engine, 367_009_313),
            ("a removal waits for a dead member after an adoption", .engine, 603_181_196),
            ("a superseded compare-and-set also ran on a third branch", .engine, 603_182_867),
            ("a member with a slow disk is left behind soon after its start", .engine, 49_259_371),
            ("a full window is split after an outage on a reordering link", .engine, 29_876_807),
            ("a large message is split when a partition heals", .engine, 29_877_491),
            ("a pause makes a hung write look like a slow disk", .engine, 32_108_147),
            (
                "a command keeps the retry interval of a link that has recovered", .engine,
                92_223_332
            ),
            ("the only member changes its role just before the heal", .consensus, 688_836_140),
            ("an old offer arrives just before a large branch", .consensus, 688_836_575),
            ("the pages of a merged branch do not arrive in time", .engine, 688_836_816),
            ("the rehearsal of a merge times out", .engine, 688_836_705),
            ("the winner of a merge has dropped the loser's results", .engine, 688_837_139),
            ("a removal revokes a guest that has returned", .engine, 688_836_826),
            ("a room without disks becomes primary after the heal", .engine, 688_837_038),
            ("a link's timeouts shrink before its first probe", .engine, 688_837_034),
            ("a member is still leaving after the heal", .engine, 30_512_255),
            ("a hung member's last report stretches the timeouts", .engine, 30_513_290),
            ("two sides with different new secrets meet by beacons alone", .engine, 30_518_166),
            ("a remover's dials keep the removed node from dialing", .engine, 30_516_611),
            ("a removal ends while its author leaves", .engine, 30_520_554),
            ("a member probes a node that has gone while it writes", .engine, 523_646_265),
            ("a side that splits off commits an entry of the old view", .engine, 523_646_630),
            ("a message on a closed channel arrives after its replacement", .engine, 523_647_957),
            ("an incomplete merge brings a view that its branch has forgotten", .engine, 2_778_448),
            ("a joiner gives up after its promise, and votes on another side", .engine, 2_781_131),
            ("five views list a merged member that installs none of them", .engine, 2_783_669),
            ("a recipient leaves the room, and its sender never hears of it", .engine, 2_783_227),
            ("a durable member crashes after signing its departure", .engine, 2_777_558),
        ]
    )
    func passes(fault: String, layer: SimulatedLayer, seed: UInt64) {
        #expect(layer.run(RunOptions(seed: seed)).violation == nil, "\(fault)")
    }
}
