import Huddle
import MeshCrypto
import MeshFaults
import MeshWire

extension ControlServer {
    func setFault(_ text: String?, to: [String], cut: [String]) async throws -> FaultList {
        let cuts = try await peers(cut, field: "cut")
        let targets = try await peers(to, field: "to")
        if let text {
            let conditions: LinkConditions
            do {
                conditions = try LinkConditions(parsing: text)
            } catch {
                throw ControlFailure("fault", error.description, exit: 2)
            }
            await node.setFaults(conditions, to: targets)
        }
        await node.cut(cuts)
        return await listFaults()
    }

    func listFaults() async -> FaultList {
        let faults = await node.faults
        return FaultList(
            conditions: faults.conditions.isPerfect ? "" : faults.conditions.description,
            rules: faults.rules.map { .init(to: text($0.peer), conditions: "\($0.conditions)") },
            cuts: faults.cuts.map { text($0) }
        )
    }

    private func peers(_ texts: [String], field: String) async throws -> [FaultPeer] {
        guard texts.count <= 256 else {
            throw ControlFailure.request("'\(field)' of 'fault.set' must be an array of strings")
        }
        var peers: [FaultPeer] = []
        let members = await node.members
        for text in texts {
            if let port = UInt16(text), port > 0 {
                peers.append(.port(port))
            } else if let address = SocketAddress(text) {
                peers.append(.address(address))
            } else if let node = NodeID(fingerprint: text) {
                peers.append(.node(node))
            } else {
                let wanted = text.uppercased()
                let named = members.filter {
                    $0.name == text || wanted.count >= 4 && $0.node.fingerprint.hasPrefix(wanted)
                }
                guard named.count == 1 else {
                    throw ControlFailure(
                        "noPeer",
                        named.isEmpty
                            ? "'\(text)' is not a port, an address, or a member's "
                                + "fingerprint or name"
                            : "'\(text)' matches more than one member",
                        hint: "run 'huddle peers' to list the peers",
                        exit: 2
                    )
                }
                guard !named[0].isLocal else {
                    throw ControlFailure(
                        "noPeer",
                        "'\(text)' is this node; specify a peer",
                        hint: "run 'huddle peers' to list the peers",
                        exit: 2
                    )
                }
                peers.append(.node(named[0].node))
            }
        }
        return peers
    }

    private func text(_ peer: FaultPeer) -> String {
        switch peer {
        case .address(let address): address.description
        case .port(let port): "port \(port)"
        case .node(let node): node.shortFingerprint
        }
    }
}
