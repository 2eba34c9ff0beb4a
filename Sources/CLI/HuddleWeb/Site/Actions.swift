import Foundation
import Huddle
import HuddleConsole
import HuddleControl
import MeshStore
import Synchronization

/// The tokens, which all listeners share.
final class SharedTokens: Sendable {
    let tokens: Mutex<AccessTokens>

    init(lifetime: Duration) { tokens = Mutex(AccessTokens(lifetime: lifetime)) }
}

/// What a browser can ask a node to do.
///
/// These methods block the connection's thread.
struct Actions: Sendable {
    private enum Action: Decodable {
        case join(name: String)
        case chat(text: String)
        case fetch(file: String)
        case playback(command: PlaybackBridge.Command)
        case invite, clearFaults
        case setFault(conditions: String?, peer: String?)
        case revoke(guest: String?)

        func isAllowed(for role: AccessTokens.Role) -> Bool {
            switch self {
            case .join: role == .visitor
            case .chat, .fetch, .playback: role != .visitor
            case .invite, .clearFaults, .setFault, .revoke: role == .owner
            }
        }
    }

    let monitor: NodeMonitor
    let access: SharedTokens
    let spool: FileSpool
    let playback: PlaybackBridge

    func perform(_ name: String, _ body: [UInt8], as role: AccessTokens.Role) throws -> JSON {
        guard let fields = try? JSON(parsing: body),
            let action = try? JSONDecoder().decode(
                Action.self,
                from: Data(JSON.object([JSON.Member(name, fields)]).description.utf8)
            )
        else { throw HTTPError(400, "unknown action or invalid arguments") }
        guard action.isAllowed(for: role) else {
            throw HTTPError(403, "this link does not allow that")
        }
        switch action {
        case .join(let name):
            return ["token": .string(try access.tokens.withLock { try $0.admit(name) })]
        case .chat(let text):
            guard !text.allSatisfy(\.isWhitespace) else {
                throw HTTPError(400, "the message is empty")
            }
            return ["missed": JSON(encoding: try say(text, as: role).missed)]
        case .fetch(let id):
            if role != .owner { try spool.reserve(file(id).bytes, for: id) }
            try ask(.acceptFile(file: id))
        case .playback(let command): try blocking { try await playback.perform(command) }
        case .invite:
            let invite: InviteInfo = try ask(.openInvite()).decode()
            return [
                "code": .string(invite.code),
                "qr": JSON(encoding: QRCode(encoding: invite.link)?.rows ?? []),
            ]
        case .setFault(let conditions, let peer):
            let peers: [String] = [peer].compactMap(\.self)
            let status: Status = try ask(.status).decode()
            let others: [String] = (status.room?.members ?? []).filter { !$0.isLocal }.map(
                \.fingerprint
            )
            let cut: [String] = conditions != nil ? [] : peers.isEmpty ? others : peers
            try ask(.setFault(cut: cut, to: peers, conditions: conditions, direction: "both"))
        case .clearFaults: try ask(.clearFaults(cutsOnly: false))
        case .revoke(let guest): access.tokens.withLock { $0.revoke(guest: guest) }
        }
        return [:]
    }

    /// Sends an uploaded file to the room.
    ///
    /// The members' own policies decide whether they store it.
    func offer(_ upload: FileSpool.Upload, as role: AccessTokens.Role) throws -> JSON {
        let reply: FileReply = try upload.finish {
            try ask(.sendFile(path: $0.percentEncoded), within: .seconds(300)).decode()
        }
        // The list of files names only the node.
        if role != .owner { _ = try? say("sent the file \(reply.file.name)", as: role) }
        return ["id": .string(reply.file.id)]
    }

    func openFile(_ id: String) throws -> (file: OpenFile, name: String) {
        let info: FileInfo = try file(id)
        guard info.state == .complete, info.files == nil,
            let path = info.encodedPath.map(FilePath.init(percentEncoded:))
                ?? info.path.map({ FilePath($0) })
        else { throw HTTPError(409, "that file has not been received") }
        let file: OpenFile = try OpenFile(reading: path)
        guard file.size == info.bytes else {
            throw HTTPError(410, "that file has changed since it was sent")
        }
        return (file, info.name)
    }

    private func file(_ id: String) throws -> FileInfo {
        let list: FileList = try ask(.listFiles()).decode()
        guard let file = list.files.first(where: { $0.id == id }) else {
            throw HTTPError(404, "there is no such file")
        }
        return file
    }

    private func say(_ text: String, as role: AccessTokens.Role) throws -> ChatReceipt {
        let guest: String? = if case .guest(let name) = role { name } else { nil }
        return try ask(.sendChat(text: text, guest: guest)).decode()
    }

    @discardableResult
    private func ask(
        _ request: Request,
        within timeout: Duration = .seconds(45)
    ) throws(Failure) -> ControlReply {
        try ControlClient(path: monitor.socket).ask(request, within: timeout)
    }
}
