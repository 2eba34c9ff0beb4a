import Foundation
import Glibc

/// The processes below one that adopts orphans, whatever groups and sessions they have made.
package struct Descendants: Sendable {
    package struct Entry {
        package let id: Int32
        package let group: Int32
        fileprivate let parent: Int32
        fileprivate let ignoredSignals: UInt64

        package func ignores(_ signal: Int32) -> Bool {
            ignoredSignals >> UInt64(signal - 1) & 1 == 1
        }
    }

    private let root: Int32

    /// `root` is this process, or a child that it has not yet waited for.
    package init(of root: Int32 = getpid()) { self.root = root }

    /// Kills those of this process, and waits until none is left.
    package static func killAll() {
        while true {
            while waitForChild(-1, options: WNOHANG) != nil {}
            // Unlike a search, this misses no process that is just forking.
            guard hasChildren() else { return }
            Descendants().send(SIGKILL)
            usleep(2000)
        }
    }

    /// Sends a signal to all, parents first.
    package func send(_ signal: Int32, except isSpared: (Entry) -> Bool = { _ in false }) {
        for entry in find() where !isSpared(entry) { kill(entry.id, signal) }
    }

    /// Stops all, including those that are born meanwhile.
    package func freeze() {
        var stopped: Set<Int32> = []
        var count: Int
        repeat {
            count = stopped.count
            send(SIGSTOP) { !stopped.insert($0.id).inserted }
        } while stopped.count > count
    }

    /// Kills all, which must be frozen.
    ///
    /// Children go first. The kernel would otherwise send SIGHUP to a stopped group that loses its parent.
    package func killFrozen() {
        for entry in find().reversed() { kill(entry.id, SIGKILL) }
    }

    private func find() -> [Entry] {
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        var children: [Int32: [Entry]] = Dictionary(
            grouping: names.compactMap(Self.entry),
            by: \.parent
        )
        var found: [Entry] = []
        var level: [Entry] = children.removeValue(forKey: root) ?? []
        while !level.isEmpty {
            found += level
            level = level.flatMap { children.removeValue(forKey: $0.id) ?? [] }
        }
        return found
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
