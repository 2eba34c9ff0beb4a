package import MeshNet

/// What a bus sends, from its first byte: the answers to a greeting, then messages.
///
/// A value: bytes go in as they come, in pieces of any size.
package struct BusStream: Sendable {
    /// What a client sends before its first message ("D-Bus Specification", Authentication Protocol).
    ///
    /// It names no user: the bus asks the kernel who it is. It waits for no answer either, since nothing in it
    /// depends on one.
    package static let greeting = Array(
        "\0AUTH EXTERNAL\r\nDATA\r\nNEGOTIATE_UNIX_FD\r\nBEGIN\r\n".utf8
    )

    /// The bus refuses this user, or speaks another language.
    package struct Refused: Error {}

    /// Messages that were read and that nobody could make sense of.
    package private(set) var skipped = 0

    /// How the answers to the greeting begin; a bus that cannot pass descriptors says `ERROR` to the last.
    private var answers = [["DATA"], ["OK"], ["AGREE_UNIX_FD", "ERROR"]][...]
    private var input: [UInt8] = []
    private var passed: [PassedDescriptor] = []

    private static let answerBytes = 1 << 10
    /// Descriptors that wait for the message that tells what they are.
    private static let passedLimit = 64

    package init() {}

    /// Takes bytes and the descriptors that came with them, and hands out what is whole by now.
    package mutating func receive(
        _ bytes: [UInt8],
        passed descriptors: [PassedDescriptor] = []
    ) throws(Refused) -> [BusMessage] {
        input += bytes
        passed += descriptors
        guard passed.count <= Self.passedLimit else { throw Refused() }
        var rest = input[...]
        while let answer = answers.first {
            guard let end = rest.firstIndex(of: UInt8(ascii: "\n")) else {
                guard rest.count <= Self.answerBytes else { throw Refused() }
                input = Array(rest)
                return []
            }
            let line = String(decoding: rest[..<end], as: UTF8.self)
            guard answer.contains(where: line.hasPrefix) else { throw Refused() }
            rest = rest[(end + 1)...]
            answers.removeFirst()
        }
        defer { input = Array(rest) }
        do {
            return try takeMessages(from: &rest)
        } catch {
            // Where one message ends is where the next begins, so there is no next.
            throw Refused()
        }
    }

    private mutating func takeMessages(
        from rest: inout ArraySlice<UInt8>
    ) throws(BusReader.Malformed) -> [BusMessage] {
        var messages: [BusMessage] = []
        while let count = try BusMessage.byteCount(rest), count <= rest.count {
            do {
                messages.append(try BusMessage(Array(rest.prefix(count)), passed: &passed))
            } catch {
                skipped += 1
                // Nobody knows which of them were its own.
                passed = []
            }
            rest = rest.dropFirst(count)
        }
        return messages
    }
}
