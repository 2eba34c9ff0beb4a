package import MeshStore

/// One film or track that the user has named, directly or through a folder or a playlist.
package enum MediaTarget: Hashable, Sendable {
    case file(FilePath, subtitles: [FilePath] = [])
    case address(String)

    private static let subtitleTypes: Set<String> = [
        "ass", "idx", "lrc", "smi", "srt", "ssa", "sub", "sup", "vtt",
    ]
    private static let playlistTypes: Set<String> = ["m3u", "m3u8", "pls"]
    /// What a glob picks up beside films.
    private static let otherTypes: Set<String> = [
        "cue", "db", "jpeg", "jpg", "log", "md5", "nfo", "pdf", "png", "sfv", "torrent", "txt",
        "url", "xml",
    ]
    private static let mediaTypes: Set<String> = [
        "3gp", "aac", "ac3", "aif", "aiff", "ape", "avi", "divx", "flac", "flv", "m2ts", "m4a",
        "m4b", "m4v",
        "mka", "mkv", "mov", "mp2", "mp3", "mp4", "mpeg", "mpg", "mts", "oga", "ogg", "ogm", "ogv",
        "opus",
        "rmvb", "ts", "vob", "wav", "webm", "wma", "wmv", "wv",
    ]

    /// Replaces folders and playlists by their items, and gives subtitles to the films beside them.
    ///
    /// `decode` turns a playlist into text; detecting its character set needs a library that this module must not.
    package static func expand(
        _ targets: [MediaTarget],
        limit: Int,
        decode: ([UInt8]) -> String
    ) throws(MediaItemError) -> [MediaTarget] {
        var (items, subtitles): ([MediaTarget], [FilePath]) = ([], [])
        let hasMedia: Bool = targets.contains {
            if case .file(let path, _) = $0 { mediaTypes.contains(type(of: path)) } else { false }
        }
        for target in targets {
            guard case .file(let path, _) = target,
                hasMedia || subtitleTypes.contains(type(of: path))
            else {
                try target.add(to: &items, limit: limit, depth: 0, decode: decode)
                continue
            }
            if subtitleTypes.contains(type(of: path)) {
                subtitles.append(path)
            } else if !otherTypes.contains(type(of: path)) {
                // A folder that a glob picks up need not hold media.
                do {
                    try target.add(to: &items, limit: limit, depth: 0, decode: decode)
                } catch .noMedia {}
            }
        }
        guard !items.isEmpty else { throw .noMedia(subtitles.first?.description ?? "") }
        guard items.count <= limit else { throw .tooMany(limit: limit) }
        return items.map { item in
            guard case .file(let path, _) = item else { return item }
            return .file(
                path,
                subtitles: subtitles.filter { items.count == 1 || isSubtitle($0, of: path) }
            )
        }
    }

    /// The subtitle files beside a film whose names begin with its own.
    package static func sidecars(of film: FilePath) -> [FilePath] {
        ((try? film.parent.names()) ?? []).filter { isSubtitle($0, of: film) }.map {
            film.parent / $0
        }
    }

    private static func isSubtitle(_ path: FilePath, of film: FilePath) -> Bool {
        subtitleTypes.contains(type(of: path))
            && path.name.bytes.starts(with: film.nameParts.stem + [0x2e])
    }

    private static func type(of path: FilePath) -> String {
        String(decoding: path.nameParts.suffix.dropFirst(), as: UTF8.self).lowercased()
    }

    private func add(
        to items: inout [MediaTarget],
        limit: Int,
        depth: Int,
        decode: ([UInt8]) -> String
    ) throws(MediaItemError) {
        guard items.count <= limit else { return }
        switch self {
        case .address(let address):
            try MediaItem.check(address: address)
            items.append(self)
        case .file(let path, _):
            let (count, children): (Int, [MediaTarget]?) = (
                items.count, try Self.children(of: path, decode: decode)
            )
            guard let children else { return items.append(self) }
            guard depth < 16 else {
                throw .unreadable("\(path)", "it contains itself, or is nested too deeply")
            }
            for child in children {
                try child.add(to: &items, limit: limit, depth: depth + 1, decode: decode)
            }
            if items.count == count, depth == 0 { throw .noMedia("\(path)") }
        }
    }

    /// The entries of a folder or a playlist; `nil` for any other file.
    private static func children(
        of path: FilePath,
        decode: ([UInt8]) -> String
    ) throws(MediaItemError) -> [MediaTarget]? {
        do throws(FileError) {
            let real: FilePath = try path.resolved()
            if case .directory = try real.kind() {
                return try real.names().filter { name in
                    if case .directory? = try? (real / name).kind() {
                        true
                    } else {
                        mediaTypes.contains(type(of: name))
                    }
                }
                .filter { $0.bytes.first != 0x2e }.map { .file(path / $0) }
            }
            let isList: Bool = playlistTypes.contains(type(of: path))
            let bytes: [UInt8] = try real.read(isList ? 1 << 20 : 1)
            if !bytes.isEmpty {
                guard isList else { return nil }
                return PlaylistParser(folder: path.parent, isPLS: type(of: path) == "pls")
                    .entries(of: decode(bytes), storedAs: bytes)
            }
        } catch {
            throw MediaItemError(error, path)
        }
        throw .empty("\(path)")
    }
}
