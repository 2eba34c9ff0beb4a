extension Session {
    /// Hands the state to participants that ask for it while this node's participant is the ``host``.
    ///
    /// `body` is called at a moment at which this node's readers of reliable channels have taken all that
    /// the others sent before the request, and get nothing more until it returns; so a program that has
    /// applied what it read answers with its state. It has a second. What this node itself sends while
    /// `body` runs may be in the state and come to the newcomer too: apply what is sent before it is sent,
    /// and number it. Channels that this program does not read, and the fast lane, are no part of it.
    ///
    /// - Parameter body: Makes the state, at most ``SharedState/byteLimit`` bytes; it replaces the one
    ///   before, and `nil` ends that.
    public func provideState(_ body: (@Sendable () async -> [UInt8])?) async {
        await handle.read { $0.state.setProvider(body) }
    }

    /// Asks the ``host`` for the session's state.
    ///
    /// Call it after ``join()`` and before anything is read or sent. Reliable messages that the state
    /// contains are skipped, and all others can be read once this returns. Fast messages are unaffected.
    ///
    /// A lead that is silent for a second is asked again, or who has the lead then, three times in all.
    /// Cancelling ends the wait.
    ///
    /// - Returns: The state, or why there is none; one for each call.
    /// - Throws: `notJoined` if this node is no participant; `refused` if a request of it is under way;
    ///   `tooFast` beyond 16 requests and one more a second; `noSession` if the participation ends meanwhile; `timedOut`, `suspended` if the room takes no request.
    public func state() async throws(HuddleError) -> SharedState {
        try await handle.perform { hub throws(HuddleError) in try await hub.state.request() }
    }
}
