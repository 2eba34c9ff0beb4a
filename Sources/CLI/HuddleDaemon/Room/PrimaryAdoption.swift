import Huddle
import HuddleClient
import HuddleStorage
import MeshEngine
import MeshWire

/// Makes this side of a partition the primary one.
struct PrimaryAdoption {
    let node: Node

    /// Shorter than the 15 s that clients wait for a response.
    private static let adoptionTimeout: Duration = .seconds(12)
    /// Long enough for an election over a slow link, which a new attempt would abandon.
    private static let adoptionRetry: Duration = .seconds(6)

    /// Returns once the room confirms it.
    func run() async throws -> Adoption {
        let deadline: Instant = node.instant + Self.adoptionTimeout
        var lastAttempt: Instant?
        let hasLostWrites: Bool =
            await node.read(\.stay.primary.missingQuorum)?.haveLostWrites == true
        while node.instant < deadline {
            let room: Room = try await node.requireRoom()
            if await isPrimary(room, confirmedBy: deadline) {
                let others: [Member] = await room.members.filter { $0.isPresent && !$0.isLocal }
                return Adoption(
                    wasPrimary: lastAttempt == nil,
                    members: others.map { $0.node.displayName($0.name) },
                    gaveUpWrites: hasLostWrites ? true : nil
                )
            }
            if lastAttempt.map({ node.instant - $0 >= Self.adoptionRetry }) ?? true {
                try await room.adoptPrimary()
                lastAttempt = node.instant
            }
            try await node.pause(for: .milliseconds(20))
        }
        let storeFailure: String? = await node.read(\.rooms.storage.failure)
        throw ControlFailure(
            "notAdopted",
            "this partition did not become the primary within "
                + "\(Self.adoptionTimeout.components.seconds) s: "
                + (storeFailure.map { "the room cannot be stored: \($0)" }
                    ?? "the members in reach did not agree on a view"),
            hint: (storeFailure == nil
                ? "run 'huddle peers' to check the links"
                : "free some disk space or correct the permissions")
                + "; the adoption may still take effect, which 'huddle status' shows",
            exit: 4
        )
    }

    /// A view stays primary for a moment after its members have gone, so a read has to confirm it.
    private func isPrimary(_ room: Room, confirmedBy deadline: Instant) async -> Bool {
        guard await room.view?.isPrimary == true,
            (try? await node.perform {
                try await $0.stay.commands.catchUp(isFinal: false, within: deadline - node.instant)
            }) != nil,
            let view = await room.view
        else { return false }
        return view.isPrimary && view.isUsable
    }
}
