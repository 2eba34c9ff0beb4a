import Huddle
import HuddleConsole
import HuddleControl
import MeshStore

/// Where received files go unless the user names a folder.
enum DownloadFolder {
    /// `Huddle` in the download folder of xdg-user-dirs, or else in `~/Downloads`; `HUDDLE_HOME` has its own.
    static var standard: FilePath {
        if let folder = Directories.nodeHome { return FilePath(folder + "/downloads") }
        let home: String = environment("HOME") ?? Directories.userHome ?? "."
        let folder: String? = environment("XDG_CONFIG_HOME").flatMap {
            $0.hasPrefix("/") ? $0 : nil
        }
        let file: FilePath? = try? FilePath("\(folder ?? home + "/.config")/user-dirs.dirs")
            .resolved()
        let text: String = String(decoding: (try? file?.read(65_536)) ?? [], as: UTF8.self)
        return FilePath(argument: (parse(text, home: home) ?? home + "/Downloads") + "/Huddle")
    }

    /// That of the running node, or else the standard one.
    static func of(nodeAt socket: String) -> FilePath {
        let status: Status? = try? ControlClient(path: socket).ask(.status, within: .seconds(3))
            .decode()
        return status?.node.downloadFolder.map(FilePath.init(percentEncoded:)) ?? standard
    }

    /// Reads the download folder from `user-dirs.dirs`, where the home folder itself means none.
    static func parse(_ text: String, home: String) -> String? {
        let values: [Substring] = text.trimmingPrefix("\u{feff}").split(whereSeparator: \.isNewline)
            .compactMap {
                $0.prefixMatch(of: /\s*XDG_DOWNLOAD_DIR\s*=\s*"((?:[^"\\]|\\.)*)"/)?.1
            }
        guard let value = values.last, value != "$HOME", value != "$HOME/" else { return nil }
        let isRelative: Bool = value.hasPrefix("$HOME/")
        let path: Substring = value.dropFirst(isRelative ? 5 : 0).replacing(/\\(.)/) { $0.1 }
        return path.hasPrefix("/") ? (isRelative ? home : "") + path : nil
    }
}
