import Foundation
import HuddleText
package import MeshFaults

/// The contents of a trace file, which can be passed to another machine.
package struct TraceFile: Codable, Sendable {
    /// The name by which conditions refer to it.
    package let name: String
    private let contents: Data

    package var byteCount: Int { contents.count }

    /// Reads a regular file in any character set; a relative name is below `folder`.
    package init(_ name: String, in folder: String = ".") throws(FaultSyntaxError) {
        let url: URL = URL(filePath: name.hasPrefix("/") ? name : "\(folder)/\(name)")
            .resolvingSymlinksInPath()
        func error(_ reason: String) -> FaultSyntaxError {
            FaultSyntaxError(key: "trace", reason: reason)
        }
        guard let attributes = try? FileManager.default.attributesOfItem(atPath: url.path) else {
            throw error("there is no file \(url.path)")
        }
        guard attributes[.type] as? FileAttributeType == .typeRegular else {
            throw error("\(name) is not a regular file")
        }
        guard
            let data = try? FileHandle(forReadingFrom: url).read(upToCount: LinkTrace.byteLimit + 1)
                ?? Data()
        else {
            throw error("cannot read \(name); check its permissions")
        }
        self.name = name
        // The parser refuses a file that is too large, which decoding could shrink below the limit.
        contents = data.count > LinkTrace.byteLimit ? data : Data(Charset.decode(Array(data)).utf8)
    }

    package func parse() throws(FaultSyntaxError) -> LinkTrace {
        try LinkTrace(name: name, parsing: Array(contents))
    }
}

extension ConditionsParser {
    /// Reads conditions, and the trace file that they may name.
    package init(loadingFilesOf text: String) throws(FaultSyntaxError) {
        try self.init(text) { name throws(FaultSyntaxError) in try TraceFile(name).parse() }
    }
}
