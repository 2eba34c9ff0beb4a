import Huddle
import HuddleClient
import MeshNet
import MeshStore

/// Decides which paths one client may give the node, and holds the file that it is uploading.
///
/// A member of the node's group has other rights than the node, so it can name no path but its own
/// upload. That leaves no check of permissions that a link or a rename could get around.
actor FileAccess: LoopActor {
    nonisolated let loop: EventLoop
    nonisolated let isOwner: Bool
    private let spool: FilePath
    private var upload: Upload?
    private var isClosed: Bool = false

    init(isOwner: Bool, node: Node) {
        self.isOwner = isOwner
        loop = node.loop
        spool = node.configuration.places.outgoing
    }

    func receive(
        _ data: String,
        name: String,
        attributes: String?,
        isLast: Bool
    ) async throws -> UploadedFile {
        if upload?.isComplete == true { upload.take()?.discard() }
        let partial: Upload = try upload.take() ?? Upload(named: name, in: spool)
        do {
            let longer: Upload = try await partial.appending(
                data,
                attributes: attributes,
                isLast: isLast
            )
            if isClosed { longer.discard() } else { upload = longer }
            return UploadedFile(path: longer.path.percentEncoded)
        } catch {
            partial.discard()
            throw error
        }
    }

    /// Runs `send` if the client may offer these paths.
    func offer(
        _ paths: [String],
        by send: @Sendable () async throws -> FileReply
    ) async throws -> FileReply {
        guard upload?.isComplete == true, paths == [upload?.path.percentEncoded],
            let uploaded = upload.take()
        else {
            guard isOwner else {
                throw Self.refusal(hint: "use 'huddle send', or pass the bytes with 'files.upload'")
            }
            return try await send()
        }
        do {
            return try await send()
        } catch {
            // At the limit of offers, the client tries again.
            if isClosed || upload != nil { uploaded.discard() } else { upload = uploaded }
            throw error
        }
    }

    /// Returns the folder for a download, of which the client has asked for `wanted`.
    nonisolated func folder(
        _ wanted: String?,
        standard: FilePath
    ) throws(ControlFailure) -> FilePath? {
        guard !isOwner else { return wanted.map(FilePath.init(percentEncoded:)) }
        guard wanted == nil else {
            throw Self.refusal(hint: "use 'huddle files get', which copies the file to your folder")
        }
        return standard
    }

    func close() {
        isClosed = true
        upload.take()?.discard()
    }

    private static func refusal(hint: String) -> ControlFailure {
        ControlFailure(
            "forbidden",
            "this node runs under another account, and does not open paths for you",
            hint: hint,
            exit: 2
        )
    }
}
