import Huddle
import HuddleClient
import MeshCrypto
import MeshFaults
import MeshNet
import MeshWire

/// Sets and lists the fault rules of the node's own socket.
actor FaultService: LoopActor {
    nonisolated let loop: EventLoop
    private let node: Node
    private let names: NameService

    init(node: Node, names: NameService) {
        (self.node, self.names, loop) = (node, names, node.loop)
    }

    func set(
        _ text: String?,
        to: [String],
        partition: [String],
        direction: String?,
        duration: String?,
        readsFiles: Bool,
        for client: Client
    ) async throws -> FaultList {
        let cuts = try await peers(partition, field: "partition")
        let targets: [FaultPeer?] = to.isEmpty ? [nil] : try await peers(to, field: "to")
        let chosen: FaultDirection? = direction.flatMap(FaultDirection.init)
        guard direction == nil || chosen != nil else {
            throw ControlFailure.request("'direction' of 'fault.set' must be out, in or both")
        }
        let parser: ConditionsParser?
        let expiry: Instant?
        do {
            // A trace file is not read on the node's thread.
            parser = try await client.holding(.all) {
                try await Task.detached {
                    try text.map {
                        guard !readsFiles else { return try ConditionsParser(loadingFilesOf: $0) }
                        return try ConditionsParser($0) { _ throws(FaultSyntaxError) in
                            throw FaultSyntaxError(
                                key: "trace",
                                reason: "only the node's own account can load one"
                            )
                        }
                    }
                }.value
            }
            expiry = try duration.map { try loop.now + FaultUnits.time($0, "for") }
        } catch {
            throw ControlFailure("fault", "\(error)", exit: 2)
        }
        let added: [FaultRule] =
            targets.compactMap { peer in
                parser.map {
                    FaultRule(
                        $0.conditions,
                        peer: peer,
                        direction: chosen ?? .outgoing,
                        expiry: expiry
                    )
                }
            } + cuts.map { FaultRule(nil, peer: $0, direction: chosen ?? .both, expiry: expiry) }
        let before: [FaultList.Active] = await list().active ?? []
        let fits: Bool = await node.withFaults { rules in
            var changed: FaultRules = rules
            for rule in added { changed.add(rule) }
            if changed.entries.count <= FaultRules.limit { rules = changed }
            return changed.entries.count <= FaultRules.limit
        }
        guard fits else {
            throw ControlFailure("fault", "a node has at most \(FaultRules.limit) rules", exit: 2)
        }
        var list: FaultList = await self.list()
        let kept: Set<Int> = Set((list.active ?? []).map(\.number))
        let replaced: [FaultList.Active] = before.filter { !kept.contains($0.number) }
        list.replaced = replaced.isEmpty ? nil : replaced
        list.warnings = parser?.warnings.isEmpty == false ? parser?.warnings : nil
        return list
    }

    func remove(_ number: Int) async throws -> FaultList {
        let isRemoved: Bool = await node.withFaults { rules in
            defer { rules.remove { $0.id == number } }
            return rules.entries.contains { $0.id == number }
        }
        guard isRemoved else {
            throw ControlFailure(
                "noRule",
                "there is no rule \(number)",
                hint: "run 'huddle fault list' to see the numbers",
                exit: 2
            )
        }
        return await list()
    }

    func clear(_ cutsOnly: Bool) async -> FaultList {
        await node.withFaults { $0.remove { !cutsOnly || $0.rule.isCut } }
        return await list()
    }

    func list() async -> FaultList {
        let directory: MemberDirectory = await names.directory()
        let members: [MemberKey] = directory.entries.map { directory.describe($0.key) }
        return await FaultList(node.withFaults(\.entries), members: members, now: node.instant)
    }

    private func peers(_ texts: [String], field: String) async throws -> [FaultPeer] {
        guard texts.count <= 256 else {
            throw ControlFailure.request("'\(field)' of 'fault.set' takes at most 256 peers")
        }
        var peers: [FaultPeer] = []
        for text in texts {
            if let port = UInt16(text), port > 0 {
                peers.append(.port(port))
            } else if let address = SocketAddress(text) {
                peers.append(.address(address))
            } else {
                peers.append(.node(try await names.peer(text)))
            }
        }
        return peers
    }
}
