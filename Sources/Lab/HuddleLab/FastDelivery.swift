import Huddle
import HuddleClient
import HuddleConsole

/// Judges how many of the demo's unreliable messages arrived.
///
/// The fast lane drops a message that cannot leave in time, as on a starved machine. That is its
/// intended behavior, so only the messages that left count toward a failure.
struct FastDelivery {
    private let offered: Int
    private let withheld: Int
    private let arrived: Int

    /// Each argument counts a message once for every recipient.
    init(offered: Int, withheld: Int, arrived: Int) {
        assert(offered > 0 && withheld >= 0 && arrived >= 0)
        self.offered = offered
        self.withheld = min(withheld, offered - arrived)
        self.arrived = arrived
    }

    var percentArrived: Double { 100 * Double(arrived) / Double(offered) }

    /// Present if the sender withheld enough to distort the demo's figures.
    var warning: String? {
        guard withheld * 10 > offered else { return nil }
        return "the sender withheld \(100 * withheld / offered) % of the unreliable messages, "
            + "because this machine or the link was too slow to send them in time"
    }

    /// Throws unless most of the messages that left have arrived.
    func check() throws(Failure) {
        let sent: Int = offered - withheld
        guard sent > 0 else { throw Failure("claim", "none of the unreliable messages was sent") }
        guard arrived * 2 > sent else {
            throw Failure(
                "claim",
                "only \(arrived) of the \(sent) unreliable messages that were sent arrived"
            )
        }
    }
}
