import Huddle
import MeshPlayback
import MeshWire

// What mpv says, and what of it a follower is told.
//
// An item or a seek is done when `playback-restart` comes, and not when its request is answered; until then
// `time-pos` is the target and no frame. A restart that nobody waits for comes of a change of tracks or filters.
extension MPVPlayer {
    func handle(_ message: MPVConnection.Message, _ now: Instant) {
        switch message {
        case .reply(let number, let value):
            if let purpose = pending.removeValue(forKey: number) { answered(purpose, value, now) }
        case .refusal(let number, let reason):
            if let purpose = pending.removeValue(forKey: number) { refused(purpose, reason, now) }
        case .change(let property, let value): changed(property, value, now)
        case .event(let name, let fields): happened(name, fields, now)
        }
    }

    private func answered(_ purpose: Purpose, _ value: JSON, _ now: Instant) {
        switch purpose {
        case .version: greeted(by: value.text ?? "", now)
        case .load:
            entry = value["playlist_entry_id"]?.whole ?? entry
            progress = .underway
        case .seek:
            // Of several seeks the last one counts, and only what comes after its answer.
            if !pending.values.contains(.seek), progress == .asked { progress = .underway }
        case .fact(let fact):
            facts[fact] = value
            reportFacts(now)
        case .position:
            if progress == .shown { report(position: value, now) }
        case .end:
            if value.flag == true { changed("eof-reached", value, now) }
        case .failure(let number, let reason):
            guard source != nil, number >= entry, !pending.values.contains(.load) else { return }
            fail(loggedError ?? .cannotPlay(reason: SafeText.clean(reason, toBytes: 400)), now)
        }
    }

    private func refused(_ purpose: Purpose, _ reason: String, _ now: Instant) {
        switch purpose {
        case .fact(let fact):
            // What has no pictures has no frames, and what is live no length.
            facts[fact] = .null
            reportFacts(now)
        case .load: fail(.cannotPlay(reason: SafeText.clean(reason, toBytes: 400)), now)
        case .seek:
            // There is nothing to seek in, or not yet: the frame that is shown stays.
            if progress == .asked { progress = .shown }
        case .failure: answered(purpose, .null, now)
        case .version, .position, .end: break
        }
    }

    private func happened(_ name: String, _ fields: JSON, _ now: Instant) {
        switch name {
        case "start-file": startedEntry = fields["playlist_entry_id"]?.whole ?? 0
        case "file-loaded":
            // Of an item that another has replaced meanwhile.
            guard startedEntry >= entry, !pending.values.contains(.load) else { return }
            facts = [:]
            for fact in Fact.allCases {
                ask(["get_property", .string(fact.rawValue)], for: .fact(fact))
            }
        case "playback-restart":
            guard progress == .underway else { return }
            guard facts.count == Fact.allCases.count else {
                isRestartHeld = true
                return
            }
            restarted(now)
        case "end-file":
            let number = fields["playlist_entry_id"]?.whole ?? entry
            guard fields["reason"]?.text == "error", number >= entry,
                !pending.values.contains(.load)
            else { return }
            let reason = fields["file_error"]?.text ?? "the source is unreadable"
            // mpv sends queued events before queued log messages.
            ask(["client_name"], for: .failure(entry: number, reason: reason))
        case "log-message":
            guard let line = fields["text"]?.text?.prefixMatch(of: /(tls|https?): (.*)/) else {
                return
            }
            let reason = SafeText.clean(String(line.2), toBytes: 200)
            if line.1 == "tls", reason.lowercased().contains("certificate") {
                loggedError = .untrustedCertificate(reason)
            } else if reason.hasPrefix("HTTP error") {
                loggedError = .cannotPlay(reason: reason)
            }
        case "client-message":
            let words = (fields["args"]?.elements ?? []).compactMap(\.text)
            guard words.count == 2, words[0] == "huddle", let key = PlayerKey(verb: words[1]) else {
                return
            }
            tell(.key(key), now)
        default: break
        }
    }

    /// Tells what the item is like once all is known.
    private func reportFacts(_ now: Instant) {
        guard facts.count == Fact.allCases.count else { return }
        let rate = facts[.isCover]?.flag == true ? 0 : facts[.framesPerSecond]?.double ?? 0
        // A thousand a second is the clock of a file whose frames have no length of their own.
        let frame = rate >= 1 && rate < 1000 ? Int64(Self.nanoseconds / rate) : 0
        let isSeekable = facts[.isSeekable]?.flag == true && facts[.isPartlySeekable]?.flag != true
        let duration = Self.itemTime(facts[.duration] ?? .null) ?? 0
        tell(.report(.loaded(duration: duration, frame: frame, isSeekable: isSeekable)), now)
        if isRestartHeld {
            isRestartHeld = false
            restarted(now)
        }
    }

    private func restarted(_ now: Instant) {
        progress = .shown
        position = nil
        tell(.report(.restarted), now)
        // A frame that stands is told once, and may have been, as the target, before it was shown.
        if isPaused { ask(["get_property", "time-pos"], for: .position) }
    }

    private func changed(_ property: String, _ value: JSON, _ now: Instant) {
        switch property {
        case "time-pos":
            if progress == .shown { report(position: value, now) }
        case "pause":
            isPaused = value.flag ?? isPaused
            // Told to run on from the end, mpv stops again.
            if isPaused, isAtEnd, progress == .shown { tell(.report(.ended), now) }
        case "eof-reached":
            isAtEnd = value.flag ?? false
            if isAtEnd, progress == .shown { tell(.report(.ended), now) }
        case "paused-for-cache":
            guard let isStalled = value.flag, isStalled != self.isStalled else { return }
            self.isStalled = isStalled
            tell(.report(.stalled(isStalled)), now)
        case "volume", "mute":
            volume = property == "volume" ? value.double ?? volume : volume
            isMuted = property == "mute" ? value.flag ?? isMuted : isMuted
            tell(.volume(volume, isMuted: isMuted), now)
        default: break
        }
    }

    private func report(position: JSON, _ now: Instant) {
        guard let time = Self.itemTime(position), time != self.position else { return }
        self.position = time
        tell(.report(.position(time)), now)
    }

    /// Seconds as mpv writes them, as a position in an item; `nil` for anything else.
    static func itemTime(_ seconds: JSON) -> Int64? {
        guard let seconds = seconds.double, seconds.isFinite else { return nil }
        return Int64(min(max(seconds, 0), 1e9) * nanoseconds)
    }
}
