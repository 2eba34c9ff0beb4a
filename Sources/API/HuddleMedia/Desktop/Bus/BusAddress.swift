import Foundation

/// Where a bus listens: a socket that is a file, or one with an abstract name.
package enum BusAddress: Hashable, Sendable {
    case file(String)
    case abstract(String)

    /// The places in an address, the first one first ("D-Bus Specification", Server Addresses).
    ///
    /// What is no Unix socket is left out, as buses of the network are nobody's desktop.
    package static func list(in address: String, runtimeDirectory: String?) -> [BusAddress] {
        address.split(separator: ";").compactMap { entry in
            guard entry.hasPrefix("unix:") else { return nil }
            for pair in entry.dropFirst(5).split(separator: ",") {
                let parts = pair.split(separator: "=", maxSplits: 1)
                guard parts.count == 2, let value = String(parts[1]).removingPercentEncoding else {
                    continue
                }
                switch parts[0] {
                case "path": return .file(value)
                case "abstract": return .abstract(value)
                case "runtime": return runtimeDirectory.map { .file($0 + "/bus") }
                default: continue
                }
            }
            return nil
        }
    }

    /// The places of the user's own bus, by the environment.
    package static func session(_ environment: [String: String]) -> [BusAddress] {
        let directory = environment["XDG_RUNTIME_DIR"]
        let address = environment["DBUS_SESSION_BUS_ADDRESS"] ?? "unix:runtime=yes"
        return list(in: address, runtimeDirectory: directory)
    }

    /// The places of the machine's bus, by the environment.
    package static func system(_ environment: [String: String]) -> [BusAddress] {
        let address = environment["DBUS_SYSTEM_BUS_ADDRESS"]
        return list(in: address ?? "unix:path=/run/dbus/system_bus_socket", runtimeDirectory: nil)
    }
}
