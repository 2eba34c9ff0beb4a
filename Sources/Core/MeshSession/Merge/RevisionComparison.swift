import MeshConsensus
import MeshWire

/// Tells from revisions which branch changed a value, an attachment or a session, when the state at the fork is gone.
///
/// A value that both histories contain is unchanged, so whatever the other branch has in its place is newer.
struct RevisionComparison {
    enum Verdict {
        /// The loser has not changed the value, or the winner has seen its change.
        case keepWinners
        /// The same for the winner.
        case takeLosers
        /// Both have changed it.
        case conflict
        /// Only one branch has the value, and it is unknown whether the other deleted it.
        case undecided
    }

    let history: SharedHistory

    /// Compares the values of a key that differs between the winner's session and the loser's.
    func compare(_ key: String, winner ours: RoomSession, loser theirs: RoomSession) -> Verdict {
        func isKnown(_ value: StoredValue, to side: SharedHistory.Side) -> Bool? {
            // Values that a merge brings keep the revisions that they had on their branch.
            let holder: RoomSession = side == .winner ? theirs : ours
            let arrival: Position = max(holder.writes.arrival(of: value.version), holder.broughtAt)
            let isSameSession: Bool = ours.startedAt == theirs.startedAt
            return self.isKnown(value.version, to: side, arrival: isSameSession ? arrival : nil)
        }
        switch (ours.values[key]?.lasting, theirs.values[key]?.lasting) {
        case (nil, nil): return .keepWinners
        case (let winner?, nil):
            return isKnown(winner, to: .loser).map { $0 ? .takeLosers : .keepWinners } ?? .undecided
        case (nil, let loser?):
            return isKnown(loser, to: .winner).map { $0 ? .keepWinners : .takeLosers } ?? .undecided
        case (let winner?, let loser?):
            switch (isKnown(winner, to: .loser) == true, isKnown(loser, to: .winner) == true) {
            case (true, false): return .takeLosers
            case (false, true): return .keepWinners
            default: return .conflict
            }
        }
    }

    /// Returns whether a branch certainly had an attachment, and so has withdrawn it if it lacks it now.
    func hasSeen(_ record: JournalRecord, on side: SharedHistory.Side, isSameSession: Bool) -> Bool
    {
        record.revision != .zero
            && isKnown(record.revision, to: side, arrival: isSameSession ? record.revision : nil)
                == true
    }

    /// Returns whether a branch has seen a revision of the other one, or `nil` if that cannot be told.
    ///
    /// `arrival` is the entry that gave the other branch this revision, if both have the same session.
    private func isKnown(
        _ revision: Position,
        to side: SharedHistory.Side,
        arrival: Position?
    ) -> Bool? {
        let writer: SharedHistory.Side = side == .winner ? .loser : .winner
        guard let known = history.contains(revision, on: side) else {
            return arrival.map { history.precedesSharedView($0, on: writer) } == true ? true : nil
        }
        // A merge gives its own revision to an attachment, and in Huddle 1.x to a value, that the other branch may have had.
        let isCopy: Bool = history.isMerge(revision, on: writer)
        return !known && isCopy && history.fork != .zero ? nil : known
    }

    /// What a branch that lacks a session did with it.
    enum Ending {
        case neverKnewIt
        /// It ended the session, and the other branch has not used it since.
        case endedIt
        /// It ended a session that the other branch used afterwards, or that cannot be ruled out.
        case contested
    }

    func ending(of session: RoomSession, missingOn side: SharedHistory.Side) -> Ending {
        guard history.contains(session.startedAt, on: side) != false else { return .neverKnewIt }
        // A branch that contains an entry has the earlier ones of its view too.
        var newest: [Epoch: Position] = [:]
        for page in session.values.directory {
            for record in page.records where !record.isEphemeral {
                let version: Position = record.version
                newest[version.epoch] = max(newest[version.epoch] ?? version, version)
            }
        }
        let changes: [Position] =
            // order: all of them must hold
            [session.startedAt] + Array(newest.values)
            + session.participants.map(\.joinedAt) + session.log.entries.map(\.position)
        let isUnused: Bool =
            changes.allSatisfy { history.contains($0, on: side) == true }
            && session.journal.allSatisfy { hasSeen($0, on: side, isSameSession: false) }
        return isUnused ? .endedIt : .contested
    }
}
