/// A path component that can be shortened, numbered, and adapted to a disk that refuses it.
package struct FileName: Equatable, Sendable {
    private static let dot: UInt8 = 0x2e
    private static let replacement: UInt8 = 0x5f
    /// What follows the last dot counts as an extension up to this length.
    private static let extensionBytes: Int = 16
    private static let copyLimit: Int = 10_000
    /// How FAT, NTFS and SMB drivers refuse a character: `ENOENT`, `EINVAL` and `EILSEQ`.
    private static let refusals: [Int32] = [2, 22, 84]
    private static let nameTooLong: Int32 = 36

    private var stem: [UInt8]
    /// The extension with its dot, such as `.jpg` or `.tar.gz`.
    package private(set) var suffix: [UInt8]

    package init(_ name: FilePath, isFolder: Bool) {
        (stem, suffix) = name.nameParts
        if isFolder || suffix.count > Self.extensionBytes { (stem, suffix) = (name.bytes, []) }
        if !suffix.isEmpty, stem.count > 4, stem.suffix(4).elementsEqual(".tar".utf8) {
            (stem, suffix) = (stem.dropLast(4), stem.suffix(4) + suffix)
        }
    }

    /// Makes one visible component of a name that somebody else has chosen.
    package init(untrusted name: String, isFolder: Bool) {
        let bytes: [UInt8] = name.utf8.map {
            $0 == 0x2f || $0 < 0x20 || $0 == 0x7f ? Self.replacement : $0
        }
        let isHiddenOrOption: Bool = [Self.dot, 0x2d, nil].contains(bytes.first)
        self.init(
            FilePath((isHiddenOrOption ? [Self.replacement] : []) + bytes),
            isFolder: isFolder
        )
    }

    /// Returns the name in at most `limit` bytes, with its beginning and its extension.
    package func fitted(to limit: Int = 255, copy: Int = 1) -> FilePath {
        let end: [UInt8] = (copy > 1 ? Array(" (\(copy))".utf8) : []) + suffix
        var count: Int = min(stem.count, limit - end.count)
        // Do not cut a UTF-8 sequence.
        while count > 1, count < stem.count, stem[count] & 0xc0 == 0x80 { count -= 1 }
        return FilePath(stem.prefix(count) + end)
    }

    /// Calls `create` with variants of the name until one is neither taken nor refused, and returns it.
    package func place(
        limit: Int = 255,
        _ create: (FilePath) throws(FileError) -> Void
    ) throws(FileError) -> FilePath {
        var (name, limit, copy): (FileName, Int, Int) = (self, limit, 1)
        while true {
            let candidate: FilePath = name.fitted(to: limit, copy: copy)
            do {
                try create(candidate)
                return candidate
            } catch {
                if error.code == FileError.Code.exists, copy < Self.copyLimit {
                    copy += 1
                } else if error.code == Self.nameTooLong, limit > 64 {
                    limit -= 16
                } else if Self.refusals.contains(error.code), name != name.portable {
                    name = name.portable
                } else {
                    throw error
                }
            }
        }
    }

    /// The nearest name that Windows allows.
    private var portable: FileName {
        func replaced(_ bytes: [UInt8], isLast: Bool) -> [UInt8] {
            var bytes: [UInt8] = String(decoding: bytes, as: UTF8.self).utf8.map {
                $0 < 0x20 || #"<>:"\|?*"#.utf8.contains($0) ? Self.replacement : $0
            }
            if isLast, bytes.last == Self.dot || bytes.last == 0x20 {
                bytes[bytes.count - 1] = Self.replacement
            }
            return bytes
        }
        var name: FileName = self
        name.stem = replaced(stem, isLast: suffix.isEmpty)
        name.suffix = replaced(suffix, isLast: true)
        let device: String = String(decoding: name.stem.prefix { $0 != Self.dot }, as: UTF8.self)
        if device.lowercased().wholeMatch(of: /con|prn|aux|nul|com\d|lpt\d/) != nil {
            name.stem.insert(Self.replacement, at: 0)
        }
        return name
    }
}
