import MeshWire

extension RoomState {
    /// Applies a command of the values; the caller may change them.
    mutating func write(
        _ command: RoomCommand,
        by writer: ValueWriter,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) -> CommandResult {
        switch command {
        case .put(let key, let bytes):
            try store(.bytes(bytes), key, by: writer, sessionAt: index, at: position)
            return .stored(version: position)
        case .compareAndSet(let key, let expected, let bytes):
            try require(expected, of: sessions[index].values[key])
            try store(.bytes(bytes), key, by: writer, sessionAt: index, at: position)
            return .stored(version: position)
        case .putEphemeral(let key, let expected, let bytes):
            try require(expected, of: sessions[index].values[key])
            try store(
                .bytes(bytes),
                key,
                isEphemeral: true,
                by: writer,
                sessionAt: index,
                at: position
            )
            return .stored(version: position)
        case .delete(let key, let expected):
            let present = sessions[index].values[key]
            try require(expected, of: present)
            guard present != nil else { return .done }
            sessions[index].values.apply([(key, nil)], paging)
            events.append(
                .valueChanged(sessions[index].id, key: key, value: nil, by: writer.author)
            )
            return .done
        case .add(let key, let amount):
            let sum = try sum(of: sessions[index].values[key], amount)
            try store(.counter(sum), key, by: writer, sessionAt: index, at: position)
            return .counted(sum, version: position)
        case .insert(let key, let element):
            return try change(key, by: writer, sessionAt: index, at: position) { elements in
                let place = elements.firstIndex { !$0.lexicographicallyPrecedes(element) }
                guard let place else { return elements.append(element) }
                if elements[place] != element { elements.insert(element, at: place) }
            }
        case .withdraw(let key, let element):
            return try change(key, by: writer, sessionAt: index, at: position) { elements in
                elements.removeAll { $0 == element }
            }
        case .edit(let edits):
            try apply(edits, by: writer, sessionAt: index, at: position)
            return .stored(version: position)
        case .importValues(let number, let step):
            return try perform(step, ofImport: number, by: writer, sessionAt: index, at: position)
        default:
            preconditionFailure("not a command of the values: \(command.type)")
        }
    }

    /// Deletes a participant's ephemeral value under `key`, or else all of them.
    mutating func removeEphemeralValues(
        of owner: ParticipantID,
        key: String? = nil,
        sessionAt index: Int
    ) {
        let table: ValueTable = sessions[index].values
        let keys: [String] = (key.map { [$0] } ?? table.ephemeralEntries.map(\.key)).filter {
            table[$0]?.isEphemeral(of: owner) == true
        }
        sessions[index].values.apply(keys.map { ($0, nil) }, paging)
        for key in keys {
            events.append(.valueChanged(sessions[index].id, key: key, value: nil, by: nil))
        }
    }

    /// Replaces a session's values, and records what that changes.
    mutating func replaceValues(with table: ValueTable, sessionAt index: Int) {
        let old: ValueTable = exchange(&sessions[index].values, with: table)
        for event in RoomDifference.events(from: old, to: table, in: sessions[index].id) {
            events.append(event)
        }
    }

    /// Checks the limits on the result, so that the order of the edits does not matter.
    private mutating func apply(
        _ edits: [ValueEdit],
        by writer: ValueWriter,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) {
        var table: ValueTable = sessions[index].values
        var exists: [[UInt8]: Bool] = [:]
        let updates: [ValueTable.Update] = edits.filter { edit in
            let existed: Bool? = exists.updateValue(edit.value != nil, forKey: Array(edit.key.utf8))
            return edit.value != nil || existed ?? (table[edit.key] != nil)
        }.map { $0.update(version: position, by: writer) }
        table.apply(updates, paging)
        try requireRoom(forValues: table.totals, sessionAt: index)
        sessions[index].values = table
        for (key, value) in updates {
            events.append(
                .valueChanged(sessions[index].id, key: key, value: value, by: writer.author)
            )
        }
    }

    private mutating func perform(
        _ step: ImportStep,
        ofImport number: UInt64,
        by writer: ValueWriter,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) -> CommandResult {
        let session: SessionID = sessions[index].id
        let own: ValueImport? = imports.first {
            $0.session == session && $0.owner == writer.author && $0.number == number
        }
        switch step {
        case .begin(let isReplacing):
            if !rules.importsSessionsApart { imports = [] }
            let next: ValueImport = ValueImport(
                into: sessions[index],
                by: writer.author,
                number: number,
                isReplacing: isReplacing
            )
            replaceImport(of: session, with: next)
        case .part(let part, let edits):
            guard var next = own, next.partCount == part else { throw .stale }
            next.add(edits, by: writer, paging)
            try requireRoom(
                forValues: next.table.totals,
                sessionAt: index,
                reserved: importGrowth(outside: session)
            )
            replaceImport(of: session, with: next)
        case .commit(let parts):
            guard let own, own.partCount == parts else { throw .stale }
            let table: ValueTable = own.result(
                replacing: sessions[index].values,
                at: position,
                paging
            )
            try requireRoom(forValues: table.totals, sessionAt: index)
            replaceImport(of: session, with: nil)
            replaceValues(with: table, sessionAt: index)
            return .stored(version: position)
        case .cancel: if own != nil { replaceImport(of: session, with: nil) }
        }
        return .done
    }

    private mutating func replaceImport(of session: SessionID, with next: ValueImport?) {
        imports.removeAll { $0.session == session }
        if let next { imports.insert(next, at: imports.partitionPoint { $0.session > session }) }
    }

    /// Returns the bytes that the imports into other sessions will add; together they must fit into the room.
    private func importGrowth(outside id: SessionID) -> Int {
        imports.filter { $0.session != id }.reduce(0) {
            $0 + max(0, $1.table.byteCount - (session($1.session)?.values.byteCount ?? 0))
        }
    }

    /// Throws if a session's values would grow past a limit by having these totals.
    private func requireRoom(
        forValues totals: ValueTotals,
        sessionAt index: Int,
        reserved: Int = 0
    ) throws(CommandRefusal) {
        try limits.growth(
            from: sessions[index].values.totals,
            to: totals,
            space: limits.roomBytes - limits.usage(of: sessions) - reserved
        )
    }

    private func require(
        _ expected: Expectation,
        of present: StoredValue?
    ) throws(CommandRefusal) {
        let isMet =
            switch expected {
            case .anything: true
            case .absent: present == nil
            case .version(let version, let ordinal):
                present?.version == version && present?.ordinal == ordinal
            case .value(let bytes): present?.content == .bytes(bytes)
            }
        guard isMet else {
            throw .versionMismatch(current: present?.version, ordinal: present?.ordinal ?? 0)
        }
    }

    private func sum(
        of present: StoredValue?,
        _ amount: Int64
    ) throws(CommandRefusal) -> Int64 {
        guard let present else { return amount }
        guard case .counter(let value) = present.content else { throw .wrongKind }
        let (sum, isOverflow) = value.addingReportingOverflow(amount)
        guard !isOverflow else { throw .outOfRange }
        return sum
    }

    /// Changes a set; one that does not change keeps its version and makes no event.
    private mutating func change(
        _ key: String,
        by writer: ValueWriter,
        sessionAt index: Int,
        at position: Position,
        _ body: (inout [[UInt8]]) -> Void
    ) throws(CommandRefusal) -> CommandResult {
        let present = sessions[index].values[key]
        var elements: [[UInt8]] = []
        if let present {
            guard case .set(let stored) = present.content else { throw .wrongKind }
            elements = stored
        }
        let before = elements
        body(&elements)
        if let present, elements == before { return .stored(version: present.version) }
        guard present != nil || !elements.isEmpty else { return .done }
        try store(.set(elements), key, by: writer, sessionAt: index, at: position)
        return .stored(version: position)
    }

    private mutating func store(
        _ content: ValueContent,
        _ key: String,
        isEphemeral: Bool = false,
        by writer: ValueWriter,
        sessionAt index: Int,
        at position: Position
    ) throws(CommandRefusal) {
        guard content.byteCount <= Limits.valueBytes else {
            throw .tooLarge(limit: Limits.valueBytes)
        }
        var value: StoredValue = writer.value(content, version: position)
        value.isEphemeral = isEphemeral
        value.isFinal = writer.isFinal && !isEphemeral
        let growth: ValueTotals = ValueTotals(key, value) - sessions[index].values.totals(of: key)
        try requireRoom(forValues: sessions[index].values.totals + growth, sessionAt: index)
        sessions[index].values.apply([(key, value)], paging)
        events.append(.valueChanged(sessions[index].id, key: key, value: value, by: writer.author))
    }
}
