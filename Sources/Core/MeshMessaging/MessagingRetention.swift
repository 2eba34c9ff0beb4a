/// How many participants that are gone messaging remembers.
package struct MessagingRetention: Sendable {
    /// Those that left within the grace period, whose last messages are still accepted.
    package let departedSenders: Int
    /// Those that a session has dropped, which are told of their gap when they return.
    package let droppedParticipants: Int

    package init(departedSenders: Int, droppedParticipants: Int) {
        (self.departedSenders, self.droppedParticipants) = (departedSenders, droppedParticipants)
    }
}
