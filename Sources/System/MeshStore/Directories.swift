import CLinux

/// Where the files of this user are, by the XDG base directory specification.
///
/// `HUDDLE_HOME` replaces them all with `data/huddle`, `state/huddle` and so on below it.
///
/// An XDG variable that is empty or no absolute path is ignored, as the specification demands. Nothing is
/// made here: who writes makes its directory (0700).
package struct Directories: Hashable, Sendable {
    /// `$XDG_CONFIG_HOME/huddle`, else `~/.config/huddle`.
    package var config: String
    /// `$XDG_DATA_HOME/huddle`, else `~/.local/share/huddle`.
    package var data: String
    /// `$XDG_STATE_HOME/huddle`, else `~/.local/state/huddle`.
    package var state: String
    /// `$XDG_CACHE_HOME/huddle`, else `~/.cache/huddle`.
    package var cache: String
    /// `$XDG_RUNTIME_DIR/huddle`, else `/run/user/UID/huddle` if there is one, else `/tmp/huddle-UID`.
    ///
    /// `/run/user/UID` exists only during a login, so a node that listens in `/tmp` keeps that place.
    package var runtime: String

    /// The absolute path that `HUDDLE_HOME` names, if it is set.
    package static var nodeHome: String? {
        environmentVariable("HUDDLE_HOME").map { path in
            let current: FilePath? = try? FilePath(".").resolved()
            return ((current ?? FilePath(".")) / FilePath(path)).description
        }
    }

    /// `HOME`, or else the home of the account.
    package static var userHome: String? {
        environmentVariable("HOME").flatMap { $0.hasPrefix("/") ? $0 : nil } ?? accountHome()
    }

    /// The directories this process's environment names; `nil` if the account has no home where one is
    /// needed.
    package init?() {
        let user = linux_effective_user()
        let isInTemporary: Bool =
            fileStatus(at: "/tmp/huddle-\(user)/node.sock") != nil
            && fileStatus(at: "/run/user/\(user)/huddle/node.sock") == nil
            && Self.isOwn("/tmp/huddle-\(user)", user)
        self.init(
            user: user,
            hasRuntimeDirectory: !isInTemporary && Self.isOwn("/run/user/\(user)", user),
            variable: { name in
                switch name {
                case "HUDDLE_HOME": Self.nodeHome
                case "HOME": Self.userHome
                default: environmentVariable(name)
                }
            }
        )
    }

    /// The directories that the variables name.
    package init?(
        user: UInt32,
        hasRuntimeDirectory: Bool,
        variable: (String) -> String?
    ) {
        func absolute(_ name: String) -> String? {
            variable(name).flatMap { $0.hasPrefix("/") ? $0 : nil }
        }
        let home: String? = variable("HUDDLE_HOME")
        func base(_ kind: String, _ fallback: String) -> String? {
            let folder: String? =
                home.map { "\($0)/\(kind)" } ?? absolute("XDG_\(kind.uppercased())_HOME")
                ?? absolute("HOME").map { "\($0)/\(fallback)" }
            return folder.map { "\($0)/huddle" }
        }
        guard let data = base("data", ".local/share"), let state = base("state", ".local/state"),
            let cache = base("cache", ".cache")
        else { return nil }
        config = base("config", ".config") ?? data
        self.data = data
        self.state = state
        self.cache = cache
        let standard: String = "/run/user/\(user)"
        let given =
            home.map { "\($0)/run" } ?? absolute("XDG_RUNTIME_DIR").flatMap {
                $0 == standard ? nil : $0
            }
            ?? (hasRuntimeDirectory ? standard : nil)
        runtime = given.map { "\($0)/huddle" } ?? "/tmp/huddle-\(user)"
    }

    private static func isOwn(_ path: String, _ user: UInt32) -> Bool {
        do {
            return try Directory(path).intruders() == nil
        } catch {
            // Not there, or not to be opened: then it is of no use.
            return false
        }
    }

    /// `config.json5`.
    package var configFile: String { "\(config)/config.json5" }
    /// The key file of the default identity.
    package var keyFile: String { "\(data)/identity.key" }
    /// What is needed to resume rooms; see ``RoomStore``.
    package var rooms: String { "\(state)/rooms" }
    /// The socket of the node called `name`.
    package func controlSocket(_ name: String = "node") -> String { "\(runtime)/\(name).sock" }
}
