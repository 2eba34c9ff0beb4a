import Foundation
import Huddle
import HuddleClient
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
        case cancel(file: String)
        case playback(command: PlaybackBridge.Command)
        case invite, clearFaults
        case setFault(conditions: String?, peer: String?)
        case revoke(guest: String?)

        func isAllowed(for role: AccessTokens.Role) -> Bool {
            switch self {
            case .join: role == .visitor
            case .chat, .playback: role != .visitor
            case .fetch, .cancel, .invite, .clearFaults, .setFault, .revoke: role == .owner
            }
        }
    }

    let monitor: NodeMonitor
    let access: SharedTokens
    let spool: FileSpool
    let downloads: GuestDownloads
    let playback: PlaybackBridge
    /// Tells the host of a saved upload.
    let log: @Sendable (String) -> Void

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
        case .fetch(let id): try ask(.acceptFile(file: id))
        case .cancel(let id): try ask(.declineFile(file: id))
        case .playback(let command):
            try blocking { try await playback.perform(command, by: role.guest) }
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
            try ask(.setFault(partition: cut, to: peers, conditions: conditions, direction: "both"))
        case .clearFaults: try ask(.clearFaults(cutsOnly: false))
        case .revoke(let guest): access.tokens.withLock { $0.revoke(guest: guest) }
        }
        return [:]
    }

    /// Saves an uploaded file and sends it to the room, whose members decide whether they store it.
    ///
    /// Once the file is saved, nothing fails, so that the page does not send it twice.
    func offer(_ upload: FileSpool.Upload, as role: AccessTokens.Role) throws -> JSON {
        let path: FilePath = try upload.save()
        log("saved an upload\(role.guest.map { " from \($0) (guest)" } ?? "") as \(path)")
        let reply: FileReply? = try? send(path, from: role.guest)
        return .record(["name": .string("\(path.name)"), "id": reply.map { .string($0.file.id) }])
    }

    /// Serves a file, or a folder as a ZIP archive; guests get those of members straight from the room.
    func download(_ id: String, for request: HTTPRequest) throws -> HTTPResponse {
        let info: FileInfo = try file(id)
        guard !monitor.isForOwner, info.state != .complete else {
            return try HTTPResponse(stored: info, for: request)
        }
        let lease: GuestDownloads.Lease = try blocking { try await downloads.open(id) }
        return try HTTPResponse(streamed: info, from: lease, for: request)
    }

    private func send(_ path: FilePath, from guest: String?) throws(Failure) -> FileReply {
        let client: ControlClient = try ControlClient(path: monitor.socket)
        let readable: FilePath = try client.isSharedService() ? client.upload(path) : path
        let request: Request = .sendFile(path: readable.percentEncoded, guest: guest)
        return try client.ask(request, within: .seconds(300)).decode()
    }

    private func file(_ id: String) throws -> FileInfo {
        let list: FileList = try ask(.listFiles(ids: [id])).decode()
        guard let file = list.files.last, file.isWithdrawn != true else {
            throw HTTPError(404, "there is no such file")
        }
        return file
    }

    private func say(_ text: String, as role: AccessTokens.Role) throws -> ChatReceipt {
        try ask(.sendChat(text: text, guest: role.guest)).decode()
    }

    @discardableResult
    private func ask(
        _ request: Request,
        within timeout: Duration = .seconds(45)
    ) throws(Failure) -> ControlReply {
        try ControlClient(path: monitor.socket).ask(request, within: timeout)
    }
}
