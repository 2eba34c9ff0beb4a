import Huddle

/// How players find a game: its host lists it on the local network, and admits those who ask.
@MainActor
enum GameLobby {
    static let capacity: Int = 8

    private static let application: String = "coin rush 2"

    /// Joins the first nearby game that admits this player; returns `nil` if none does.
    static func joinNearbyGame(with node: Node, report: (String) -> Void) async -> Room? {
        for game in await node.nearbyRooms(for: application) {
            report(
                "Joining \(game.name), which has \(game.playerCount) of \(game.capacity) players\n"
            )
            do { return try await node.join(game) } catch { report("\(error)\n") }
        }
        return nil
    }

    /// Keeps a lobby open whenever this player is the host, so that the game stays listed after a crash.
    static func runWhileHosting(in room: Room) async throws {
        var lobby: Lobby?
        for await change in try await room.standingSession("coin rush").hostChanges() {
            await lobby?.close()
            guard change.isLocal else { continue }
            let opened: Lobby = try await room.openLobby(for: application, capacity: capacity)
            lobby = opened
            Task { await admitPlayers(through: opened, to: room) }
        }
    }

    /// Scores are kept by name, so no two players may share one.
    private static func admitPlayers(through lobby: Lobby, to room: Room) async {
        for await request in lobby.requests {
            let isTaken: Bool = await room.members.contains {
                $0.name == request.name && $0.node != request.node
            }
            if isTaken { await request.decline() } else { await request.admit() }
        }
    }
}
