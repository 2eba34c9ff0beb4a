import HuddleConsole
import MeshStore

extension FilePath {
    /// The absolute path that a command-line argument names.
    init(argument: String) { self = Self.arguments([argument])[0] }

    /// The absolute paths that arguments name, with the bytes that decoding them as UTF-8 has replaced.
    static func arguments(_ words: [String]) -> [FilePath] {
        var raw: [FilePath] = rawArguments().map { FilePath($0) }
        let here: FilePath = (try? FilePath(".").resolved()) ?? FilePath(".")
        return words.map { word in
            let index: Int? = raw.firstIndex { $0.description.utf8.elementsEqual(word.utf8) }
            return here / (index.map { raw.remove(at: $0) } ?? FilePath(word))
        }
    }
}
