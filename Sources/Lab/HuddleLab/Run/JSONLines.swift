import Foundation
import HuddleConsole
import MeshNet

/// Writes one message between the processes of a run.
func writeLine(_ message: some Encodable, to descriptor: Int32) {
    let encoder: JSONEncoder = JSONEncoder()
    encoder.outputFormatting = .withoutEscapingSlashes
    writeAll(((try? encoder.encode(message)) ?? Data()) + [0x0a], to: descriptor)
}

/// Reads the lines of a descriptor; it drops those above 64 MiB.
struct LineReader: Sendable {
    let descriptor: Int32
    private var input: FrameBuffer = FrameBuffer()

    init(_ descriptor: Int32) { self.descriptor = descriptor }

    /// Whether ``next()`` has something to read.
    var isReady: Bool { input.count > 0 || waitReadable([descriptor], within: .zero)[0] }

    /// Waits for a line; returns `nil` at the end of the input.
    mutating func next() -> Data? {
        while true {
            if let line = input.popLine() { return Data(line) }
            if input.count > 64 << 20 { input = FrameBuffer() }
            guard let bytes = readSome(descriptor, limit: 1 << 16), !bytes.isEmpty else {
                return nil
            }
            input.append(bytes)
        }
    }

    /// Waits for a message of this type, and skips other lines.
    mutating func next<Message: Decodable>(_ type: Message.Type) -> Message? {
        while let line = next() {
            if let message = try? JSONDecoder().decode(type, from: line) { return message }
        }
        return nil
    }
}
