import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshCrypto
import MeshStore
import MeshWire

/// `huddle keys`: the fingerprint and the key file.
enum KeysCommand {
    @MainActor
    static func run(_ invocation: Invocation) async throws(Failure) -> Int32 {
        let service: Status.Process? = try service(invocation)
        let path: String =
            if let file = service?.keyFile { file } else { try ControlSocketPath.places().keyFile }
        switch invocation.operands.first {
        case "path"?:
            try expect(invocation, count: 1)
            report(invocation, ["path": .string(path)], path)
        case "new"?:
            try expect(invocation, count: 1)
            guard service == nil else {
                throw Failure("keyFile", "the system's node has its identity in \(path.printable)")
            }
            let identity = try make(path)
            let fingerprint = identity.nodeID.fingerprint
            let text =
                "\(Style.green("✓")) created a new identity\n\(Style.bold(fingerprint))\n\(path)"
            report(invocation, ["fingerprint": .string(fingerprint), "path": .string(path)], text)
        case "verify"?: return try verify(invocation)
        default:
            // A service's key file is not this account's to read.
            if let fingerprint = service?.fingerprint {
                report(
                    invocation,
                    ["fingerprint": .string(fingerprint)],
                    Style.bold(fingerprint.printable)
                )
                break
            }
            let identity = try load(path)
            let fingerprint = identity.nodeID.fingerprint
            let text = "\(Style.bold(fingerprint))\n\(Style.dim(path))"
            report(invocation, ["fingerprint": .string(fingerprint), "path": .string(path)], text)
        }
        return ExitCode.success
    }

    /// Returns the node that the command addresses, if that is another account's service.
    private static func service(_ invocation: Invocation) throws(Failure) -> Status.Process? {
        guard let client = try? invocation.connect(), try client.isSharedService() else {
            return nil
        }
        return try client.ask(.status).decode(Status.self).node
    }

    private static func expect(_ invocation: Invocation, count: Int) throws(Failure) {
        guard invocation.operands.count == count else {
            throw .usage(
                "'huddle keys \(invocation.operands[0])' takes no arguments",
                command: "keys"
            )
        }
    }

    /// Compares a fingerprint, read aloud or pasted in groups, with the members and with our own.
    private static func verify(_ invocation: Invocation) throws(Failure) -> Int32 {
        let text = invocation.operands.dropFirst().joined()
        guard let wanted = NodeID(fingerprint: text) else {
            throw .usage(
                "invalid fingerprint: a full fingerprint has 52 characters",
                hint: "run 'huddle keys' on the other machine to show it",
                command: "keys"
            )
        }
        return try invocation.run(.verifyKey(fingerprint: wanted.fingerprint)) { (key: KeyOwner) in
            let owner = key.isLocal ? "this node" : "member \(Style.bold(key.name.printable))"
            return "\(Style.green("✓")) the fingerprint matches: \(owner)"
        }
    }

    private static func load(_ path: String) throws(Failure) -> Identity {
        do {
            return try KeyFile.load(path)
        } catch {
            throw Failure("keyFile", error.description, exit: ExitCode.usage)
        }
    }

    private static func make(_ path: String) throws(Failure) -> Identity {
        var secrets = SystemSecrets()
        do {
            return try KeyFile.create(path, from: &secrets)
        } catch {
            // That there is one already is no fault of the file.
            let exit = if case .exists = error { ExitCode.failure } else { ExitCode.usage }
            throw Failure("keyFile", error.description, exit: exit)
        }
    }

    private static func report(_ invocation: Invocation, _ json: JSON, _ text: String) {
        Terminal.print(invocation.wantsJSON ? json.description : text)
    }
}
