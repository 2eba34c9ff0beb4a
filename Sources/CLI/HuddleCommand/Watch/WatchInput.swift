import Glibc
import Huddle
import HuddleConsole
import HuddleMedia

/// What is typed at `huddle watch`: single keys at a terminal, lines from a program.
final class WatchInput: Sendable {
    /// What is wanted, for one reader.
    let wishes: MailboxSequence<WatchWish>
    private let restore: (@Sendable () -> Void)?

    init(isJSON: Bool) {
        let mailbox = Mailbox<WatchWish>(.newest(256))
        wishes = mailbox.makeSequence()
        restore = isJSON ? nil : takeSingleKeys()
        let hasKeys = restore != nil
        // A terminal that belongs to another program just now is not ours to read.
        guard !Terminal.isInteractive || tcgetpgrp(0) == getpgrp() else { return }
        onThread {
            if hasKeys { Self.readKeys(into: mailbox) } else { Self.readLines(into: mailbox) }
        }
    }

    /// Takes single keys again after the shell has reset the terminal, as it does on Ctrl-Z.
    func resume() { if restore != nil { _ = takeSingleKeys() } }

    /// Gives the terminal back.
    func end() { restore?() }

    private static func readKeys(into mailbox: Mailbox<WatchWish>) {
        var keys = TerminalKeys()
        while let bytes = readSome(0), !bytes.isEmpty {
            for wish in keys.read(bytes) { mailbox.send(wish) }
        }
    }

    private static func readLines(into mailbox: Mailbox<WatchWish>) {
        var typed: [UInt8] = []
        func endLine() {
            defer { typed = [] }
            let line = String(decoding: typed, as: UTF8.self).trimmed
            if typed.count > lineLimit {
                Terminal.log("huddle: ignoring an input line longer than \(lineLimit) bytes")
            } else if let wish = WatchWish(line: line) {
                mailbox.send(wish)
            } else if !line.isEmpty {
                Terminal.log(
                    "huddle: invalid command '\(line.printable)'; use play, pause, seek "
                        + "SECONDS, rate FACTOR (0.0625 to 16), next, previous, undo, chat TEXT, invite, revoke or quit"
                )
            }
        }
        while let bytes = readSome(0), !bytes.isEmpty {
            for byte in bytes {
                if byte == UInt8(ascii: "\n") {
                    endLine()
                } else if typed.count <= lineLimit {
                    typed.append(byte)
                }
            }
        }
        endLine()
    }

    private static let lineLimit = 4096
}
