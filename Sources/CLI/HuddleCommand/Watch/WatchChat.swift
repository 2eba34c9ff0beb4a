import Huddle
import HuddleClient
import HuddleConsole
import HuddleControl
import HuddleMedia
import MeshWire

/// A viewer's part in the chat of the film's room.
@MainActor
struct WatchChat {
    /// `nil` if the chat is full, which does not keep anybody from watching.
    private let session: Session?
    private let messages: MailboxSequence<Message>?
    private let name: String
    private let screen: WatchScreen
    private let host: PlayerHost

    init(
        in room: Room,
        as name: String,
        screen: WatchScreen,
        host: PlayerHost
    ) async {
        session = try? await room.standingSession(ChatRoom.name)
        messages = await session?.messages(on: ChatRoom.channel)
        (self.name, self.screen, self.host) = (name, screen, host)
    }

    func receive() async {
        guard let messages else { return }
        for await message in messages {
            let line: ChatLine = ChatLine(payload: message.payload.prefix(ChatLine.payloadLimit))
            show(line.text, from: line.author(sentBy: "\(message.sender)"))
        }
    }

    func followGuests(_ announce: (String) -> Void) async {
        guard let session else { return }
        await GuestList(in: session).follow { announce("\($0) \($1 ? "joined" : "left")") }
    }

    func send(_ text: String) async {
        show(text, from: name)
        let sent: Void? = try? await session?.send(
            Array(text.utf8),
            on: ChatRoom.channel,
            deadline: .seconds(10)
        )
        guard sent == nil else { return }
        let warning: String = "your message did not reach everybody"
        screen.note(warning, style: .yellow)
        host.show(warning)
    }

    private func show(_ text: String, from sender: String) {
        screen.say("\(Style.cyan(sender.printable)): \(text.printable)")
        screen.tell("chat", ["from": .string(sender), "text": .string(text)])
        host.overlay(["\(sender): \(text)"])
    }
}
