import Foundation
import Glibc
import HuddleConsole
import MeshNet

/// The processes below this one.
enum Descendants {
    /// Starts a child with this process's environment and `variables`; returns its ID, or a negated `errno`.
    static func start(
        _ arguments: [[UInt8]],
        variables: [String: String] = [:],
        deathSignal: Int32
    ) -> Int32 {
        ProcessTree.adoptOrphans()
        var environment: [[UInt8]] = rawEnvironment()
        for (name, value) in variables {
            environment.removeAll { $0.starts(with: "\(name)=".utf8) }
            environment.append(Array("\(name)=\(value)".utf8))
        }
        return ProcessTree.spawn(arguments, environment: environment, deathSignal: deathSignal)
    }

    /// Asks all to end, kills those that are left after `grace`, and returns when none runs.
    static func end(grace: Duration) {
        let deadline: ContinuousClock.Instant = .now + grace
        for id in running { for number in [SIGTERM, SIGCONT] { kill(id, number) } }
        // A process of another user, such as one that `sudo` has started, cannot be ended from here.
        while running.filter({ kill($0, .now < deadline ? 0 : SIGKILL) == 0 }).count > 0 {
            usleep(5000)
        }
    }

    private static var running: [Int32] {
        var children: [Int32: [Int32]] = [:]
        for id in ((try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? [])
            .compactMap({ Int32($0) })
        {
            // The state and the parent follow the name, which may contain anything.
            guard let line = FileManager.default.contents(atPath: "/proc/\(id)/stat"),
                let nameEnd = line.lastIndex(of: UInt8(ascii: ")"))
            else { continue }
            let fields: [Substring] = String(decoding: line[nameEnd...], as: UTF8.self).split(
                separator: " "
            )
            guard fields.count > 2, fields[1] != "Z", let parent = Int32(fields[2]) else {
                continue
            }
            children[parent, default: []].append(id)
        }
        var (found, level): ([Int32], [Int32]) = ([], [getpid()])
        while !level.isEmpty {
            level = level.flatMap { children.removeValue(forKey: $0) ?? [] }
            found += level
        }
        return found
    }
}
