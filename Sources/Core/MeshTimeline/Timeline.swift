package import MeshWire

/// Where an item stands for everybody who watches it: the record that the room's log keeps of it.
///
/// Replicated, so it holds no floating point and no instant of one node alone. Whoever knows the session's
/// clock can tell the position at any instant (``position(at:)``), before and after it.
package struct Timeline: Hashable, Sendable {
    /// What an item does.
    package enum Phase: Hashable, Sendable {
        /// It stands at ``Timeline/itemTime``. If it `snaps`, everybody shows that very frame; else each
        /// stays where it stopped.
        case paused(snaps: Bool)
        /// It starts from ``Timeline/itemTime`` as soon as all are ready, at the latest when it is `due`;
        /// what is due already waits for nobody.
        case preparing(due: SessionInstant)
        /// It runs from ``Timeline/itemTime`` since ``Timeline/at``, which may lie ahead.
        case running
        /// It waits at ``Timeline/itemTime`` for a participant's suspension, until that is over or `due`.
        case held(by: ParticipantID, reason: SuspensionReason, due: SessionInstant)
        /// It came to its end.
        case ended
    }

    /// What is watched.
    package var item: ItemID
    /// The entry of the log that made this record; who is ready is ready for one revision.
    package var revision: Position
    /// What it does.
    package var phase: Phase
    /// How fast it runs, or will, in millionths of its own speed; within ``rates``.
    package var rate: Int32
    /// The position in the item at ``at``, in nanoseconds.
    package var itemTime: Int64
    /// When ``itemTime`` held or will hold.
    package var at: SessionInstant
    /// How far the originator's player jumps as it starts, in nanoseconds: one frame, or 0 without pictures.
    ///
    /// A player that stood shows the next frame at once. The start counts that in, so that equal files
    /// need no delay for it (`50-journal-and-playback.md` B5).
    package var firstFrame: Int64
    /// The participant whose intent this is; `nil` if nobody's.
    package var originator: ParticipantID?

    package init(
        item: ItemID,
        revision: Position,
        phase: Phase = .paused(snaps: true),
        rate: Int32 = Self.normalRate,
        itemTime: Int64 = 0,
        at: SessionInstant = SessionInstant(nanoseconds: 0),
        firstFrame: Int64 = 0,
        originator: ParticipantID? = nil
    ) {
        self.item = item
        self.revision = revision
        self.phase = phase
        self.rate = rate
        self.itemTime = itemTime
        self.at = at
        self.firstFrame = firstFrame
        self.originator = originator
    }

    /// The speed at which an item was made to run.
    package static let normalRate: Int32 = 1_000_000
    /// A sixteenth to sixteen times its own speed.
    package static let rates: ClosedRange<Int32> = 62_500...16_000_000
    /// Positions in an item, up to 36 years; sums with them never overflow.
    package static let itemTimes: ClosedRange<Int64> = 0...1 << 60
    /// A frame lasts at most a second.
    package static let firstFrames: ClosedRange<Int64> = 0...1_000_000_000

    /// The position at an instant, in nanoseconds; always within ``itemTimes``.
    package func position(at instant: SessionInstant) -> Int64 {
        guard phase == .running, instant > at else { return itemTime }
        let (high, low) = (instant - at).wholeNanoseconds.multipliedFullWidth(by: Int64(rate))
        let million: Int64 = 1_000_000
        // A quotient that would not fit lies behind the end anyway.
        guard high < million / 2 else { return Self.itemTimes.upperBound }
        let (sum, isOverflow) = itemTime.addingReportingOverflow(
            million.dividingFullWidth((high, low)).quotient
        )
        return isOverflow ? Self.itemTimes.upperBound : min(sum, Self.itemTimes.upperBound)
    }
}
