import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import MeshNet
import MeshStore

/// Where received files go unless the user names a folder.
enum DownloadFolder {
    /// `Huddle` in the download folder of xdg-user-dirs, or else in `~/Downloads`; `HUDDLE_HOME` has its own.
    static var standard: FilePath {
        if let folder = Directories.nodeHome { return FilePath(folder + "/downloads") }
        let home: String = environment("HOME") ?? Directories.userHome ?? "."
        // The specification says to ignore a relative path.
        let folder: String? = environment("XDG_CONFIG_HOME").flatMap {
            $0.hasPrefix("/") ? $0 : nil
        }
        let downloads: FilePath? = configured(in: folder ?? home + "/.config", home: home)
        return (downloads ?? FilePath(argument: home + "/Downloads")) / FilePath("Huddle")
    }

    /// That of this account's running node, or else the standard one.
    static func of(nodeAt socket: String) -> FilePath {
        let status: Status? = try? ControlClient(path: socket).ask(.status, within: .seconds(3))
            .decode()
        guard let folder = status?.node.downloadFolder.map(FilePath.init(percentEncoded:)),
            status?.node.isShared != true
        else { return standard }
        return folder
    }

    /// Asks `xdg-user-dir`, which prints the home folder if there is no download folder.
    static func configured(in configuration: String, home: String) -> FilePath? {
        guard let pipe = try? makePipe() else { return nil }
        defer { close(pipe.reading) }
        let child: ChildProcess? = try? ProcessLaunch(
            ["xdg-user-dir", "DOWNLOAD"],
            environment: ["HOME=\(home)", "XDG_CONFIG_HOME=\(configuration)"],
            output: .descriptor(pipe.writing)
        ).start()
        close(pipe.writing)
        guard let child else { return nil }
        var output: [UInt8] = []
        while let bytes = readSome(pipe.reading), !bytes.isEmpty { output += bytes }
        child.wait()
        let path: FilePath = FilePath(output.prefix { $0 != 0x0a && $0 != 0x0d })
        let isHome: Bool = [home, home + "/"].contains(path.description)
        return path.bytes.first == 0x2f && !isHome ? path : nil
    }
}
