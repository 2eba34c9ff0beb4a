import Foundation
import MeshStore

extension StateFile {
    /// Replaces the file's contents atomically; the error's description is for the user.
    mutating func write(_ data: Data) throws {
        try replace { path in
            do { try data.write(to: URL(filePath: "\(path)"), options: .atomic) } catch {
                throw WriteFailure(description: error.localizedDescription)
            }
        }
    }

    private struct WriteFailure: Error, CustomStringConvertible {
        let description: String
    }
}
