import Foundation
package import MeshFaults

/// The contents of a trace file, which can be passed to another machine.
package struct TraceFile: Codable, Sendable {
    /// The name by which conditions refer to it.
    package let name: String
    private let contents: Data

    package var byteCount: Int { contents.count }

    /// Reads a regular file in UTF-8 or UTF-16; a relative name is below `folder`.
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
        let isWide: Bool = data.starts(with: [0xff, 0xfe]) || data.starts(with: [0xfe, 0xff])
        self.name = name
        guard !isWide || data.count <= LinkTrace.byteLimit else {
            throw error("\(name) is larger than 16 MiB")
        }
        contents =
            isWide ? String(data: data, encoding: .utf16).map { Data($0.utf8) } ?? data : data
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
