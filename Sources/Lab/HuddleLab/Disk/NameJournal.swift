import Foundation
import MeshStore

/// The names of a host's files as its disk has them, so that a power cut can undo renames and deletions.
///
/// Like the journal of ext4, it commits all changes of names together. A power cut therefore leaves the
/// names of one instant, and never a mixture that no real disk could have.
struct NameJournal: Codable, Sendable {
    /// The inodes by their percent-encoded paths, which need not be UTF-8.
    private typealias Names = [String: FilePath.Inode]

    private let home: String
    /// `nil` if the last commit could not list them.
    private var committed: Names?

    /// Counts the present names below the programs' folders in `home` as committed.
    init(home: String) {
        self.home = home
        commit()
    }

    /// Whether a power cut can be modelled.
    var isKnown: Bool { committed != nil }

    /// The folder with a hard link to each committed file, which keeps the contents of a deleted one.
    private var stash: FilePath { FilePath(home) / FilePath("committed") }

    mutating func commit() {
        // Other threads of a program may rename files during a listing, so two listings must agree.
        committed = nil
        for _ in 0..<4 where committed == nil { committed = try? stashedNames() }
        let kept: Set<FilePath> = Set((committed ?? [:]).values.map(Self.stashName))
        for name in (try? stash.names()) ?? [] where !kept.contains(name) {
            (stash / name).remove()
        }
    }

    /// Follows the sync of a file, which on Linux also saves a name that is new.
    mutating func didSyncFile(at path: FilePath) {
        guard let inode = try? path.inode(), committed?[path.percentEncoded] == inode else {
            return commit()
        }
    }

    /// Goes back to the committed names, and returns whether any had changed.
    ///
    /// A file that was created since then keeps all present names instead, as if the journal had
    /// committed just before the cut. That is the worse outcome, because the file's data is lost.
    func rollBack() throws -> Bool {
        guard let committed, case let present = try list(), present != committed,
            Set(present.values.map(\.number)).isSubset(of: committed.values.map(\.number))
        else { return false }
        for (path, inode) in present where !Self.isSame(inode, committed[path]) {
            FilePath(percentEncoded: path).remove()
        }
        // A folder sorts before its contents.
        for (name, inode) in committed.sorted(by: { $0.key < $1.key })
        where !Self.isSame(inode, present[name]) {
            let path: FilePath = FilePath(percentEncoded: name)
            if inode.isDirectory {
                try path.createDirectory()
            } else {
                try path.createHardLink(to: stash / Self.stashName(of: inode))
            }
        }
        return true
    }

    /// Lists the names and stashes their files; returns `nil` if they have changed meanwhile.
    private func stashedNames() throws -> Names? {
        try stash.createDirectories()
        let names: Names = try list()
        for (path, inode) in names where !inode.isDirectory {
            let link: FilePath = stash / Self.stashName(of: inode)
            guard (try? link.inode()) != inode else { continue }
            link.remove()
            try link.createHardLink(to: FilePath(percentEncoded: path))
        }
        return try list() == names && hasOnlyRealLinks(names) ? names : nil
    }

    /// A file that moves back and forth can appear under two names in both listings.
    private func hasOnlyRealLinks(_ names: Names) throws -> Bool {
        try Dictionary(grouping: names.values, by: \.number).values.allSatisfy { inodes in
            guard inodes.count > 1 else { return true }
            let link: FilePath = stash / Self.stashName(of: inodes[0])
            let count: Any? = try FileManager.default.attributesOfItem(atPath: "\(link)")[
                .referenceCount
            ]
            // One of the links is that in the stash, which has no directories.
            return (count as? NSNumber)?.intValue ?? 0 > inodes.count
        }
    }

    private func list() throws -> Names {
        var names: Names = [:]
        var pending: [FilePath] = try FilePath(home).names()
            .filter { $0.description.hasPrefix(FolderKeeper.dataPrefix) }
            .map { FilePath(home) / $0 }
        while let path = pending.popLast() {
            let inode: FilePath.Inode = try path.inode()
            names[path.percentEncoded] = inode
            if inode.isDirectory { pending += try path.names().map { path / $0 } }
        }
        return names
    }

    /// Any folder can stand for another, because their contents are compared one by one.
    private static func isSame(_ inode: FilePath.Inode, _ other: FilePath.Inode?) -> Bool {
        inode.isDirectory ? other?.isDirectory == true : inode == other
    }

    private static func stashName(of inode: FilePath.Inode) -> FilePath {
        FilePath("\(inode.number)")
    }
}
