import HuddleConsole
import MeshStore

extension FilePath {
    /// The absolute path that a command-line argument names.
    init(argument: String) { self = Self.arguments([argument])[0] }

    /// The absolute paths that arguments name, with the bytes that decoding them as UTF-8 has replaced.
    static func arguments(_ words: [String]) -> [FilePath] {
        var raw: [[UInt8]: [FilePath]] = Dictionary(
            grouping: rawArguments().reversed().map { FilePath($0) }
        ) { Array($0.description.utf8) }
        let here: FilePath = (try? FilePath(".").resolved()) ?? FilePath(".")
        return words.map { here / (raw[Array($0.utf8)]?.popLast() ?? FilePath($0)) }
    }
}
