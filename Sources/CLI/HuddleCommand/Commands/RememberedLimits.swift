import Huddle
import HuddleClient
import HuddleConsole

/// The options of `huddle up` that narrow access, which hold at later starts until others replace them.
struct RememberedLimits {
    /// The value of `--interface` that ends a limit; Linux allows no interface of this name.
    private static let everyInterface: String = "all"

    /// The command line, completed by what the node remembers.
    let invocation: Invocation
    /// The options that came from the file, as words of a command line.
    let recalled: [String]
    private let places: Places
    private let stored: AccessLimits
    private let current: AccessLimits

    init(_ given: Invocation, places: Places) throws(Failure) {
        self.places = places
        stored = try AccessLimits(storedIn: places)
        var limits: AccessLimits = stored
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
            makeDirectories(places.state)
            try current.store(in: places)
        } catch {
            throw Failure(
                "file",
                "cannot store the node's limits: \(error)",
                hint: "free some disk space or correct the permissions"
            )
        }
    }
}
