import Foundation
import Glibc
import HuddleConsole
import MeshNet

/// The processes below this one.
enum Descendants {
    struct Entry {
        let id: Int32
        let group: Int32
        fileprivate let parent: Int32
        fileprivate let ignoredSignals: UInt64

        func ignores(_ signal: Int32) -> Bool { ignoredSignals >> UInt64(signal - 1) & 1 == 1 }
    }

    /// Starts a child with this process's environment and `variables`; returns its ID, or a negated `errno`.
    static func start(
        _ arguments: [[UInt8]],
        variables: [String: String] = [:],
        witness: Int32? = nil
    ) -> Int32 {
        ProcessTree.adoptOrphans()
        var environment: [[UInt8]] = rawEnvironment()
        for (name, value) in variables {
            environment.removeAll { $0.starts(with: "\(name)=".utf8) }
            environment.append(Array("\(name)=\(value)".utf8))
        }
        return ProcessTree.spawn(arguments, environment: environment, witness: witness)
    }

    /// Whether any is left; unlike a search, this misses no process that is just forking.
    static func reapAndCheckForSurvivors() -> Bool {
        while waitForChild(-1, options: WNOHANG) != nil {}
        return hasChildren()
    }

    /// Sends signals to all, parents first.
    static func send(_ signals: Int32..., except isSpared: (Entry) -> Bool = { _ in false }) {
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        var children: [Int32: [Entry]] = Dictionary(grouping: names.compactMap(entry), by: \.parent)
        var level: [Entry] = children.removeValue(forKey: getpid()) ?? []
        while !level.isEmpty {
            for entry in level where !isSpared(entry) {
                for number in signals { kill(entry.id, number) }
            }
            level = level.flatMap { children.removeValue(forKey: $0.id) ?? [] }
        }
    }

    private static func entry(named name: String) -> Entry? {
        guard let id = Int32(name), let file = openForReading("/proc/\(id)/stat") else {
            return nil
        }
        defer { close(file) }
        // The program's name, field 2 in proc(5), may contain anything.
        guard let line = readSome(file), let nameEnd = line.lastIndex(of: UInt8(ascii: ")")) else {
            return nil
        }
        let fields: [ArraySlice<UInt8>] = line[nameEnd...].split(separator: UInt8(ascii: " "))
        func field(_ number: Int) -> String { String(decoding: fields[number - 2], as: UTF8.self) }
        guard fields.count > 31, let parent = Int32(field(4)), let group = Int32(field(5)) else {
            return nil
        }
        return Entry(id: id, group: group, parent: parent, ignoredSignals: UInt64(field(33)) ?? 0)
    }
}
