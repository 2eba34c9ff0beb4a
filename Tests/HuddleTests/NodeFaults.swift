import Huddle
import MeshFaults

extension Node {
    /// Drops all packets to and from the peers.
    func cut(_ peers: [FaultPeer]) {
        withFaults { for peer in peers { $0.add(FaultRule(nil, peer: peer, direction: .both)) } }
    }

    func heal() { withFaults { $0.remove { _ in true } } }
}
