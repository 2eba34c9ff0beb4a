import Foundation
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl

/// Whether this node is a server, as the last `huddle up --server` or `--no-server` has said.
struct ServerRole {
    let isServer: Bool

    /// The file that exists while the node is a server.
    private let marker: URL
    private let isChanged: Bool
    private let isRequested: Bool

    init(_ invocation: Invocation, places: Places) throws(Failure) {
        let wantsServer: Bool = invocation.has("--server")
        guard !wantsServer || !invocation.has("--no-server") else {
            throw .usage("--server and --no-server cannot be used together", command: "up")
        }
        marker = URL(filePath: places.state + "/server")
        let wasServer: Bool = FileManager.default.fileExists(atPath: marker.path)
        isRequested = wantsServer || invocation.has("--no-server")
        isServer = isRequested ? wantsServer : wasServer
        isChanged = isServer != wasServer
        guard !isServer || !invocation.has("--ephemeral") else {
            throw .usage(
                "a server must store the room, so --ephemeral needs --no-server",
                command: "up"
            )
        }
    }

    /// Remembers the role; call it only while holding the node's lock.
    func save() throws(Failure) {
        guard isChanged else { return }
        do {
            if isServer {
                makeDirectories(marker.deletingLastPathComponent().path)
                try Data().write(to: marker, options: .atomic)
            } else {
                try FileManager.default.removeItem(at: marker)
            }
        } catch {
            throw Failure(
                "file",
                "cannot store the node's role in \(marker.path): \(error.localizedDescription)",
                hint: "free some disk space or correct the permissions"
            )
        }
    }

    /// Throws if a server has joined by a temporary invitation, which gives it no vote.
    func checkMembership(of node: Node) async throws(Failure) {
        guard isServer, await node.isTemporaryMember else { return }
        throw .usage(
            "a server must store the room, so a temporary invitation needs --no-server",
            command: "up"
        )
    }

    /// Throws if a running node does not have the role that the command asks for.
    func check(against status: Status) throws(Failure) {
        guard isRequested, isServer != (status.node.isServer == true) else { return }
        throw Failure(
            "alreadyRunning",
            "the running node is \(isServer ? "not a server" : "a server"), and its role changes only when it starts",
            hint: "run 'huddle down', and then this command again",
            exit: ExitCode.usage
        )
    }
}
