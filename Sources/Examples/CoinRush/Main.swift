import Foundation
import Huddle

/// `CoinRush NAME` joins a game on the local network or starts one; `CoinRush NAME INVITATION` joins that game.
@main
@MainActor
enum CoinRush {
    static func main() async {
        let arguments: [String] = Array(CommandLine.arguments.dropFirst())
        guard (1...2).contains(arguments.count), !arguments[0].hasPrefix("-") else {
            print("usage: CoinRush NAME [INVITATION]")
            exit(2)
        }
        do {
            try await run(name: arguments[0], invitation: arguments.dropFirst().first)
        } catch {
            print("error: \(error)")
            exit(1)
        }
    }

    private static func run(name: String, invitation: String?) async throws {
        let places: Places = Places(below: "nodes/\(name)")
        let node: Node = try await Node.start(NodeConfiguration(name: name, places: places))
        let room: Room
        if let invitation {
            room = try await node.join(Invitation(invitation))
        } else if let joined = await GameLobby.joinNearbyGame(with: node, report: show) {
            room = joined
        } else {
            // Both sides of a partition keep scoring; a point that is lost in the merge does no harm.
            room = try await node.createRoom(named: "\(name)'s game", policy: .available)
            let code: String = try await room.invite(uses: GameLobby.capacity - 1).code
            show(
                "Others find this game with 'CoinRush NAME', or join with: CoinRush NAME \(code)\n"
            )
        }
        show("You are @. Enter turns you around, and Ctrl-D quits.\n")
        let player: Player = try await Player(name: name, in: room)
        let lobby: Task<Void, any Error> = Task { try await GameLobby.runWhileHosting(in: room) }
        defer { lobby.cancel() }
        let game: Task<Void, any Error> = Task {
            try await player.play(on: .continuous) { show("\r\(picture(of: player))\u{1B}[K") }
        }
        Thread.detachNewThread {
            while readLine() != nil { Task { @MainActor in player.isReversed.toggle() } }
            game.cancel()
        }
        do { try await game.value } catch is CancellationError { show("\n") }
        await node.stop()
    }

    private static func picture(of player: Player) -> String {
        let ring: [Character] = (0..<Player.cellCount).map { cell in
            if cell == player.cell { return "@" }
            if cell == player.world.value.coin.cell { return "$" }
            return player.others.values.contains(cell) ? "o" : "."
        }
        // Other players choose their names, so only letters and digits reach the terminal.
        let scores: [String] = player.scores.sorted { $0.key < $1.key }.map { name, score in
            "\(name.filter { $0.isLetter || $0.isNumber }) \(score)"
        }
        let time: Duration = Player.frameTime * UInt32(truncatingIfNeeded: player.world.value.tick)
        return "\(String(ring))  \(time.components.seconds) s  \(scores.joined(separator: "  "))"
    }

    private static func show(_ text: String) { FileHandle.standardOutput.write(Data(text.utf8)) }
}
