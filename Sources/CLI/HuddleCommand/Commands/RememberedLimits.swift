import Foundation
import Huddle
import HuddleConsole
import MeshStore

/// The options of `huddle up` that narrow access, which hold at later starts until others replace them.
struct RememberedLimits {
    private struct Limits: Codable, Equatable {
        var interfaces: [String]?
        var isLoopback: Bool?
        var refusesFiles: Bool?
    }

    private static let fileName: String = "limits.json"
    /// The value of `--interface` that ends a limit; Linux allows no interface of this name.
    private static let everyInterface: String = "all"

    /// The command line, completed by what the node remembers.
    let invocation: Invocation
    /// The options that came from the file, as words of a command line.
    let recalled: [String]
    private let folder: String
    private let stored: Limits
    private let current: Limits

    init(_ given: Invocation, places: Places) throws(Failure) {
        folder = places.state
        stored = try Self.load("\(folder)/\(Self.fileName)")
        var limits: Limits = stored
        var recalled: [String] = []
        if given.has("--interface") || given.has("--loopback") {
            let names: [String] = given.all("--interface")
            guard
                !names.contains(Self.everyInterface) || names.count == 1 && !given.has("--loopback")
            else {
                throw .usage("--interface all cannot be combined with a limit", command: "up")
            }
            limits.interfaces = names.isEmpty || names == [Self.everyInterface] ? nil : names
            limits.isLoopback = given.has("--loopback") ? true : nil
        } else {
            recalled += (stored.interfaces ?? []).map { "--interface \($0)" }
            if stored.isLoopback == true { recalled.append("--loopback") }
        }
        var completed: Invocation = given
        completed.set("--interface", to: limits.interfaces)
        completed.set("--loopback", to: limits.isLoopback == true ? [""] : nil)
        if let mode = given.value("--accept") {
            limits.refusesFiles = mode == "none" ? true : nil
        } else if stored.refusesFiles == true {
            completed.set("--accept", to: ["none"])
            recalled.append("--accept none")
        }
        invocation = completed
        current = limits
        self.recalled = recalled
    }

    /// Remembers the limits; call it only while holding the node's lock.
    func save() throws(Failure) {
        guard current != stored else { return }
        do {
            makeDirectories(folder)
            let text: String = JSON(encoding: current).description + "\n"
            try PrivateFile.replace(Self.fileName, in: folder, with: Array(text.utf8))
        } catch {
            throw Failure(
                "file",
                "cannot store the node's limits: \(error)",
                hint: "free some disk space or correct the permissions"
            )
        }
    }

    /// Throws for a file that cannot be read, because starting without it could open the node.
    private static func load(_ path: String) throws(Failure) -> Limits {
        guard FileManager.default.fileExists(atPath: path) else { return Limits() }
        do {
            return try JSONDecoder().decode(
                Limits.self,
                from: Data(contentsOf: URL(filePath: path))
            )
        } catch {
            throw Failure(
                "file",
                "cannot read the node's limits from \(path.printable)",
                hint: "delete that file, and give --interface, --loopback or --accept again",
                exit: ExitCode.usage
            )
        }
    }
}
