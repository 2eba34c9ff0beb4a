internal import MeshCrypto
internal import MeshWire

/// An own invite: a code, a link, and the guesses that were wrong.
struct Invite {
    /// A use that was counted for a guest, which may try again until it has arrived.
    struct Reservation {
        enum Stage {
            /// The guest has not been let in, so the use can still be given back.
            case counted
            /// An earlier process has counted it, and may have let the guest in.
            case restored
            case admitted
        }

        let guest: NodeID
        var stage: Stage
        /// The revision of the lasting invitations that must be on disk before the guest is let in.
        var revision: Int = 0
    }

    let code: InviteCode
    let link: InviteLink
    /// What handshakes of the code rest on.
    let codeKeys: ModeKeys
    /// What handshakes of the link rest on.
    let linkKeys: ModeKeys
    let expires: Instant
    var usesLeft: Int
    /// Handshakes of the right form whose confirmation was wrong.
    var guesses = 0
    /// When the next try is looked at.
    var nextTry: Instant
    /// The guests that have used it and may not have got in; each may try again.
    var reserved: [Reservation] = []
    /// Whether the link outlasts this process.
    var isLasting: Bool = false
    /// A restored invitation has only its link; nobody knows its code, which is never accepted.
    var hasCode: Bool = true
    /// Whether it is not answered for now, because a removal may have closed it.
    var isSuspended: Bool = false

    var isUsedUp: Bool { usesLeft == 0 }
    var id: InviteID { codeKeys.invite }
    var slot: UInt8 { codeKeys.slot }

    func admits(_ guest: NodeID) -> Bool { !isUsedUp || reserved.contains { $0.guest == guest } }

    /// Whether a handshake's keys are those of the code or of the link.
    func owns(_ keys: ModeKeys) -> Bool {
        keys.mode == .code
            ? keys.invite == id : keys.mode == .link && keys.mac1Key.equals(linkKeys.mac1Key)
    }

    var summary: OpenInvite {
        OpenInvite(
            code: code,
            link: link,
            announcement: announcement,
            expires: expires,
            usesLeft: usesLeft,
            isLasting: isLasting,
            hasCode: hasCode
        )
    }

    var announcement: InviteAnnouncement {
        InviteAnnouncement(inviteID: id, slot: slot, offersLink: true)
    }
}
