import Foundation
import HuddleConsole
import MeshNet

/// Writes one message between a runner and its agent.
func writeLine(_ message: some Encodable, to descriptor: Int32) {
    let encoder: JSONEncoder = JSONEncoder()
    encoder.outputFormatting = .withoutEscapingSlashes
    writeAll(((try? encoder.encode(message)) ?? Data()) + [0x0a], to: descriptor)
}

/// Calls `body` with each line until the end of the input; it drops lines above 64 MiB.
func forEachLine(of descriptor: Int32, _ body: (Data) -> Void) {
    var input: FrameBuffer = FrameBuffer()
    while let bytes = readSome(descriptor, limit: 1 << 16), !bytes.isEmpty {
        input.append(bytes)
        while let line = input.popLine() { body(Data(line)) }
        if input.count > 64 << 20 { input = FrameBuffer() }
    }
}
