import MeshNet

/// Decides whether a control socket may be trusted with requests, which can contain secrets.
///
/// It must be this user's, or that of a service for one of the user's groups. Root may control any user's node, as the node allows. But anyone can create
/// `/tmp/huddle-UID`, so that folder and its sockets must belong to the user in its name.
struct SocketOwnership {
    private let path: String
    /// The folder in `/tmp` that holds the socket, if that is where it is.
    private let fallbackFolder: String?
    /// The required owner, or `nil` for any.
    private let owner: UInt32?

    init(path: String, user: UInt32 = LocalUser.current) {
        let parts: [Substring] = path.split(separator: "/")
        let isInTemporaryFolder: Bool =
            path.hasPrefix("/") && parts.count > 2 && parts[0] == "tmp"
            && parts[1].hasPrefix("huddle-")
        let named: UInt32? = isInTemporaryFolder ? UInt32(parts[1].trimmingPrefix("huddle-")) : nil
        self.path = path
        fallbackFolder = named.map { _ in "/tmp/\(parts[1])" }
        owner = user == 0 ? named : user
    }

    /// Throws if another user has created the folder in `/tmp`, whose socket could stall a connection.
    func checkFolder() throws(ControlFailure) {
        guard let fallbackFolder, let found = LocalUser.owner(ofFile: fallbackFolder),
            found != owner
        else { return }
        throw Self.failure("the folder \(fallbackFolder)", found)
    }

    /// Throws unless the user who listens on the socket may be trusted.
    func check(listener: UInt32?) throws(ControlFailure) {
        guard let owner, listener != owner else { return }
        let folder: String = path.lastIndex(of: "/").map { String(path[..<$0]) } ?? "."
        if let listener, LocalGroup.isServed(by: listener, in: folder) { return }
        throw Self.failure("the control socket \(path)", listener)
    }

    private static func failure(_ subject: String, _ user: UInt32?) -> ControlFailure {
        ControlFailure(
            "foreignSocket",
            "\(subject) belongs to another user\(user.map { " (ID \($0))" } ?? ""); "
                + "nothing was sent to it",
            hint: "choose a place of your own with XDG_RUNTIME_DIR or HUDDLE_SOCKET",
            exit: 2
        )
    }
}
