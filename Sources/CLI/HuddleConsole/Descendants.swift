import Foundation
import Glibc

/// The processes below this one, which adopts orphans, whatever groups and sessions they have made.
struct Descendants: Sendable {
    struct Entry {
        let id: Int32
        let group: Int32
        let threadCount: Int
        fileprivate let parent: Int32
        fileprivate let ignoredSignals: UInt64

        func ignores(_ signal: Int32) -> Bool {
            ignoredSignals >> UInt64(signal - 1) & 1 == 1
        }
    }

    /// Sends a signal to all, parents first.
    func send(_ signal: Int32, except isSpared: (Entry) -> Bool = { _ in false }) {
        for entry in find() where !isSpared(entry) { kill(entry.id, signal) }
    }

    /// Stops all, including those that are born meanwhile.
    func freeze(except isSpared: (Entry) -> Bool = { _ in false }) {
        var stopped: Set<Int32> = []
        var count: Int
        repeat {
            count = stopped.count
            send(SIGSTOP) { isSpared($0) || !stopped.insert($0.id).inserted }
        } while stopped.count > count
    }

    /// Kills all; they are stopped first, so that none sees another one die and fails because of that.
    ///
    /// Children go first. The kernel would otherwise send SIGHUP to a stopped group that loses its parent.
    func killAll() {
        freeze()
        for entry in find().reversed() { kill(entry.id, SIGKILL) }
    }

    private func find() -> [Entry] {
        let names: [String] = (try? FileManager.default.contentsOfDirectory(atPath: "/proc")) ?? []
        var children: [Int32: [Entry]] = Dictionary(
            grouping: names.compactMap(Self.entry),
            by: \.parent
        )
        var found: [Entry] = []
        var level: [Entry] = children.removeValue(forKey: getpid()) ?? []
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
        return Entry(
            id: id,
            group: group,
            threadCount: Int(field(20)) ?? 1,
            parent: parent,
            ignoredSignals: UInt64(field(33)) ?? 0
        )
    }
}
