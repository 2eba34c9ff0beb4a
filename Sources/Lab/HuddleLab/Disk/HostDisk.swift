import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import MeshNet
import MeshStore
import MeshWire
import Synchronization

/// A full disk or a failing sync, as an agent is told of it.
struct DiskFault: Codable, Sendable {
    /// Its index in the timeline.
    let index: Int
    let isFull: Bool
}

/// The disk of one host's programs: it follows their writes below `HUDDLE_DATA`, fails them, and undoes them.
final class HostDisk: Sendable {
    typealias Output = @Sendable (Record.Event) -> Void

    private struct State {
        var home: String = ""
        var emit: Output = { _ in }
        var files: [FileIdentity: UnsyncedFile] = [:]
        /// Stores through a mapping cannot be seen, so these files keep everything.
        var mapped: Set<FileIdentity> = []
        var names: NameJournal?
        var memoryBytes: Int = 0
        var faults: [DiskFault] = []
        var effectiveFaults: Set<Int> = []
        var failureCount: Int = 0
        var gaps: Set<Gap> = []
    }

    /// What a kernel would keep in memory: the unsynced files by their paths, and the unsynced names.
    private struct Cache: Codable {
        static let fileName: String = "unsynced.json"

        var files: [String: UnsyncedFile] = [:]
        var names: NameJournal?
    }

    /// A reason why some writes are not undone.
    private enum Gap { case outside, mapped, hidden, memory }

    private static let memoryLimit: Int = 256 << 20

    private let state: Mutex<State> = Mutex(State())

    /// The number of calls that faults have failed.
    var failureCount: Int { state.withLock { $0.failureCount } }
    var hasFaults: Bool { state.withLock { !$0.faults.isEmpty } }

    func setFaults(_ faults: [DiskFault]) { state.withLock { $0.faults = faults } }

    /// Takes over a host's folder, with what an earlier incarnation has left unsynced there.
    func attach(to folder: String, emit: @escaping Output) {
        let home: String = URL(filePath: folder).resolvingSymlinksInPath().path
        let saved: Cache? = FileManager.default.contents(atPath: "\(home)/\(Cache.fileName)")
            .flatMap {
                try? JSONDecoder().decode(Cache.self, from: $0)
            }
        try? FileManager.default.removeItem(atPath: "\(home)/\(Cache.fileName)")
        state.withLock { state in
            state.home = home
            state.emit = emit
            state.names = saved?.names ?? NameJournal(home: home)
            for (path, file) in saved?.files ?? [:] {
                guard let identity = FileIdentity(path: path) else { continue }
                state.files[identity] = file
                state.memoryBytes += file.memoryBytes
            }
        }
    }

    /// Starts a command so that this disk sees the calls of all its processes, if the kernel allows that.
    func launch(
        _ start: @escaping @Sendable () throws(Failure) -> CommandTree
    ) throws(Failure) -> CommandTree {
        let trap: Handover<Result<FileCallTrap, SystemError>> = Handover()
        let tree: Handover<Result<CommandTree, Failure>> = Handover()
        // A trapped thread stays trapped, and so would every thread that it starts.
        onThread {
            trap.put(Result { () throws(SystemError) in try FileCallTrap() })
            tree.put(Result(catching: start))
        }
        switch trap.take() {
        case .success(let trap): onThread { [self] in trap.serve(decide) }
        case .failure(let error): state.withLock { $0.emit }(.diskUnwatched("\(error)"))
        }
        return try tree.take().get()
    }

    /// Leaves the unsynced writes to the next incarnation, as a kernel keeps them when its programs are killed.
    func detach() {
        let (cache, home, emit) = takeCache()
        guard cache.names != nil else { return }
        do {
            try JSONEncoder().encode(cache).write(to: URL(filePath: "\(home)/\(Cache.fileName)"))
        } catch {
            emit(.diskGap("the lab cannot keep them over a kill: \(error.localizedDescription)"))
        }
    }

    /// Undoes all that was not synced; the programs must have ended.
    func cutPower() {
        // A file that gets its name back must lose its unsynced writes too.
        rollBackNames()
        let (cache, _, emit) = takeCache()
        guard !cache.files.isEmpty else { return }
        for (path, file) in cache.files {
            do {
                try Self.undo(file, at: path)
            } catch {
                emit(.diskGap("the lab cannot restore \(path): \(error.localizedDescription)"))
            }
        }
        let note: String =
            "huddle: the power cut has undone unsynced writes; files: \(cache.files.count)\n"
        emit(.output(Data(note.utf8)))
    }

    private func rollBackNames() {
        let (journal, emit): (NameJournal?, Output) = state.withLock { ($0.names, $0.emit) }
        guard let journal else { return }
        guard journal.isKnown else {
            return emit(.diskGap("the lab could not list the files at their last sync"))
        }
        do {
            guard try journal.rollBack() else { return }
            let note: String =
                "huddle: the power cut has undone renames or deletions that no sync of a directory had followed\n"
            emit(.output(Data(note.utf8)))
        } catch {
            emit(.diskGap("the lab cannot restore the names of the files: \(error)"))
        }
    }

    /// Forgets the unsynced files, and returns those that still have a name.
    private func takeCache() -> (cache: Cache, home: String, emit: Output) {
        state.withLock { state in
            var files: [FileIdentity: UnsyncedFile] = exchange(&state.files, with: [:])
            var cache: Cache = Cache(names: state.names.take())
            state.memoryBytes = 0
            for name in files.isEmpty ? [] : FileManager.default.subpaths(atPath: state.home) ?? []
            {
                let path: String = "\(state.home)/\(name)"
                cache.files[path] = FileIdentity(path: path).flatMap {
                    files.removeValue(forKey: $0)
                }
            }
            return (cache, state.home, state.emit)
        }
    }

    private static func undo(_ file: UnsyncedFile, at path: String) throws {
        // A program may have made the file read-only after writing it.
        let manager: FileManager = FileManager.default
        let real: String = URL(filePath: path).resolvingSymlinksInPath().path
        let mode: Any = try manager.attributesOfItem(atPath: real)[.posixPermissions] ?? 0o600
        try manager.setAttributes([.posixPermissions: 0o600], ofItemAtPath: real)
        defer { try? manager.setAttributes([.posixPermissions: mode], ofItemAtPath: real) }
        let handle: FileHandle = try FileHandle(forUpdating: URL(filePath: real))
        let (size, writes) = file.undo(size: Int(try handle.seekToEnd()))
        try handle.truncate(atOffset: UInt64(size))
        for (offset, bytes) in writes {
            try handle.seek(toOffset: UInt64(offset))
            try handle.write(contentsOf: bytes)
        }
    }

    /// Returns the error with which a call fails, or zero.
    private func decide(_ call: FileCall) -> Int32 {
        state.withLock { state in
            switch call.kind {
            case .hidden:
                Self.warn(.hidden, "a process hides its descriptors", &state)
                // The call may be a sync, and undoing a synced write would blame the program falsely.
                Self.syncAll(&state)
            case .syncAll: Self.syncAll(&state)
            case .syncDirectory: state.names?.commit()
            case .write, .allocate, .map, .sync:
                guard Self.isOnDisk(call, &state) else { break }
                var file: UnsyncedFile =
                    state.files.removeValue(forKey: call.file) ?? UnsyncedFile()
                state.memoryBytes -= file.memoryBytes
                let code: Int32 = Self.apply(call, to: &file, &state)
                if !file.isClean, !state.mapped.contains(call.file) {
                    state.files[call.file] = file
                    state.memoryBytes += file.memoryBytes
                }
                if state.memoryBytes > Self.memoryLimit {
                    Self.warn(
                        .memory,
                        "more than \(Self.memoryLimit >> 20) MiB were overwritten without a sync",
                        &state
                    )
                    state.files = [:]
                    state.memoryBytes = 0
                }
                return code
            }
            return 0
        }
    }

    private static func apply(
        _ call: FileCall,
        to file: inout UnsyncedFile,
        _ state: inout State
    ) -> Int32 {
        switch call.kind {
        case .allocate(let range):
            if range.upperBound > call.size, fails(isFull: true, &state) { return ENOSPC }
        case .write(let range, let isSynced):
            if range.upperBound > call.size, fails(isFull: true, &state) { return ENOSPC }
            if isSynced, fails(isFull: false, &state) { return EIO }
            var handle: FileHandle?
            var isReadable: Bool = true
            file.willWrite(range, size: call.size) { wanted in
                handle = handle ?? FileHandle(forReadingAtPath: call.link)
                try? handle?.seek(toOffset: UInt64(wanted.lowerBound))
                let bytes: Data? = try? handle?.read(upToCount: wanted.count)
                isReadable = isReadable && bytes != nil
                return bytes ?? Data()
            }
            // The caller may have been killed, or have truncated the file meanwhile.
            if isSynced || !isReadable { file.didSync() }
            if isSynced { state.names?.didSyncFile(at: FilePath(path(of: call))) }
        case .sync:
            guard !fails(isFull: false, &state) else {
                file.didFailToSync(size: call.size)
                return EIO
            }
            file.didSync()
            state.names?.didSyncFile(at: FilePath(path(of: call)))
        case .map:
            state.mapped.insert(call.file)
            // SQLite rebuilds this index at its start.
            guard case let name = path(of: call), !name.hasSuffix("-shm") else { break }
            warn(
                .mapped,
                "\(URL(filePath: name).lastPathComponent) is written through mmap",
                &state
            )
        case .syncAll, .syncDirectory, .hidden: preconditionFailure("these concern no single file")
        }
        return 0
    }

    private static func isOnDisk(_ call: FileCall, _ state: inout State) -> Bool {
        guard state.files[call.file] == nil else { return true }
        let name: String = path(of: call)
        guard !name.hasPrefix("\(state.home)/\(FolderKeeper.dataPrefix)") else { return true }
        let isTransient: Bool =
            ["/dev/", "/proc/", "/sys/"].contains(where: name.hasPrefix) || name.isEmpty
            || name.hasSuffix(" (deleted)") || name.contains("/__pycache__/")
        if !isTransient { warn(.outside, "\(name) is outside $HUDDLE_DATA", &state) }
        return false
    }

    private static func path(of call: FileCall) -> String {
        (try? FileManager.default.destinationOfSymbolicLink(atPath: call.link)) ?? ""
    }

    private static func syncAll(_ state: inout State) {
        state.names?.commit()
        for identity in state.files.keys { state.files[identity]?.didSync() }
        state.files = state.files.filter { !$0.value.isClean }
        state.memoryBytes = state.files.values.reduce(0) { $0 + $1.memoryBytes }
    }

    /// Returns whether a fault of this kind is in force, and reports its first effect.
    private static func fails(isFull: Bool, _ state: inout State) -> Bool {
        let active: [DiskFault] = state.faults.filter { $0.isFull == isFull }
        for fault in active where state.effectiveFaults.insert(fault.index).inserted {
            state.emit(.blocked(fault: fault.index))
        }
        if !active.isEmpty { state.failureCount += 1 }
        return !active.isEmpty
    }

    private static func warn(_ gap: Gap, _ reason: @autoclosure () -> String, _ state: inout State)
    {
        if state.gaps.insert(gap).inserted { state.emit(.diskGap(reason())) }
    }
}
