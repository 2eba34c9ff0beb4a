package import MeshCrypto
package import MeshTransport

/// The invitations of a node that outlast its process.
package struct LastingInvites: Sendable {
    package struct Entry: Sendable {
        package var link: LastingLink
        package let guests: GuestKind

        package init(link: LastingLink, guests: GuestKind) {
            self.link = link
            self.guests = guests
        }
    }

    /// They hold only as long as this is the room's secret, which every removal replaces.
    package let secret: RoomSecret
    package let entries: [Entry]
    /// What ``Command/invitesStored(revision:)`` reports once they are on disk.
    package let revision: Int
}
