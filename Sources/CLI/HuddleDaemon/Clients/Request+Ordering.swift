// How each request is ordered among those of its connection.
extension Request {
    var scope: RequestScope {
        switch self {
        case .status, .peers, .setFault, .removeFault, .clearFaults, .listFaults,
            .checkLock(_, nil), .checkLock(_, false):
            .node
        default: .room
        }
    }

    /// The hold that lasts until the response, for a request whose outcome decides what later ones do.
    var holdUntilAnswered: RequestHold? {
        switch self {
        case .createRoom, .recoverRoom, .leaveRoom, .startActivity, .startSession, .joinSession,
            .leaveSession,
            .endSession, .uploadFile, .acceptFile, .declineFile:
            .room
        case .policy(_?, _): .room
        default: readsBeforeWriting ? .room : nil
        }
    }

    package var writesValues: Bool {
        switch self {
        case .setValue, .deleteValue, .importValues: true
        default: false
        }
    }

    /// Whether it must wait for the connection's earlier writes: to read them, or to pass them on with a lock.
    var followsWrites: Bool {
        switch self {
        case .getValue(_, _, let local), .listValues(_, let local, _, _), .exportValues(let local):
            local != true
        case .checkLock(_, let confirm): confirm == true
        case .releaseLock: true
        default: readsBeforeWriting
        }
    }

    /// Whether it first reads the values that it then changes.
    private var readsBeforeWriting: Bool {
        switch self {
        case .deleteValue(_, _, let ifAbsent, nil, nil, _, _): ifAbsent != true
        case .setValue(_, _, _, let ifAbsent, let value, let revision, _, _, _, _),
            .deleteValue(_, _, let ifAbsent, let value, let revision, _, _):
            [ifAbsent == true, value != nil, revision != nil].count { $0 } > 1
        // A large import takes many commands, which later writes must not overtake.
        case .importValues(_, _, _, let more, _, _): more != true
        default: false
        }
    }

    /// Whether it hashes files or generates load, which must not happen on the node's thread.
    var isHeavy: Bool {
        switch self {
        case .sendFile, .acceptFile, .probe: true
        default: false
        }
    }
}
