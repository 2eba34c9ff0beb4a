import MeshConsensus
import MeshTransport
import MeshWire

// Traffic concerns messaging, attachments or consensus alone, so the engine skips maintenance for it.

extension Command {
    var isTraffic: Bool {
        switch self {
        case .messaging, .attachment, .submit, .read: true
        case .stored(_, let outcome): outcome == .stored
        default: false
        }
    }
}

extension EndpointEvent {
    var isTraffic: Bool {
        switch self {
        case .connection(_, .received(let message)): message.channel != ConsensusLane.channel
        case .connection(_, .control(let machine, _)): machine == .consensus
        case .connection(_, .windowOpened): true
        default: false
        }
    }
}
