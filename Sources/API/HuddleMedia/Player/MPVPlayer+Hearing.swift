import Huddle
import HuddleClient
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
            if value.flag == true, !isAtEnd || !isPaused { changed("eof-reached", value, now) }
        case .bindings: updateWindow { $0.bind(value, addsKeys: options.hasGroupKeys) }
        case .landing: landed(at: Self.itemTime(value), now)
        case .probe(let name):
            if monitor.record(name, value), progress == .shown, !isPaused {
                tell(.report(.progressing), now)
            }
        case .control(let name, let count): checkControl(name, value, after: count, now)
        case .failure(let number, let reason):
            guard source != nil, number >= entry, !pending.values.contains(.load) else { return }
            let detail: String = lastMessage.isEmpty ? "" : " (\(lastMessage))"
            fail(
                loggedError ?? .cannotPlay(reason: SafeText.clean(reason + detail, toBytes: 400)),
                now
            )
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
        case .failure, .landing, .probe: answered(purpose, .null, now)
        case .version, .position, .end, .bindings, .control: break
        }
    }

    private func happened(_ name: String, _ fields: JSON, _ now: Instant) {
        switch name {
        case "start-file":
            startedEntry = fields["playlist_entry_id"]?.whole ?? 0
            // A script or a dropped file has replaced the item. Events of earlier items can follow its reply.
            if startedEntry > entry, !pending.values.contains(.load) { ask(["stop"]) }
        case "shutdown": isQuitting = true
        case "seek" where progress == .shown:
            // At the end of a file, mpv follows our seek with one to the last frame.
            progress = .foreign(isByUser: now - restartedAt > .milliseconds(150))
        case "playback-restart"
        where progress == .foreign(isByUser: true) || progress == .foreign(isByUser: false):
            ask(["get_property", "time-pos"], for: .landing)
        case "file-loaded":
            // Of an item that another has replaced meanwhile.
            guard startedEntry == entry, !pending.values.contains(.load) else { return }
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
            guard seekTarget != nil, isUnindexed else { return restarted(now) }
            ask(["get_property", "time-pos"], for: .landing)
        case "end-file":
            let number = fields["playlist_entry_id"]?.whole ?? entry
            let cause: String = fields["reason"]?.text ?? ""
            if cause == "quit" { isQuitting = true }
            guard !isQuitting, number == entry, !pending.values.contains(.load) else { return }
            let reason: String =
                fields["file_error"]?.text
                ?? (cause == "redirect"
                    ? "it is a playlist of an unsupported kind" : "the player has closed it")
            // mpv sends queued events before queued log messages.
            ask(["client_name"], for: .failure(entry: number, reason: reason))
        case "log-message":
            let text: String = fields["text"]?.text ?? ""
            if ["error", "fatal"].contains(fields["level"]?.text),
                lastMessage.isEmpty || progress == .shown
            {
                // The location may hold a password or a token.
                lastMessage = SafeText.clean(
                    text.replacing(/\w+:\/\/\S+/, with: "the URL"),
                    toBytes: 200
                )
            }
            guard let line = text.prefixMatch(of: /(tls|https?|tcp): (.*)/) else { return }
            hasNetworkError = true
            let reason = SafeText.clean(String(line.2), toBytes: 200)
            if line.1 == "tls", reason.lowercased().contains("certificate") {
                loggedError = .untrustedCertificate(reason)
            } else if reason.hasPrefix("HTTP error") {
                loggedError = .cannotPlay(reason: reason)
            }
        case "client-message":
            let words = (fields["args"]?.elements ?? []).compactMap(\.text)
            if let output = updateWindow({ $0.handle(words) }) { tell(output, now) }
        default: break
        }
    }

    /// Whether the container has no index, so that a seek can miss the key frame before its target.
    private var isUnindexed: Bool {
        ["mpegts", "mpeg", "hls", "mpegvideo"].contains(facts[.format]?.text)
    }

    private func landed(at time: Int64?, _ now: Instant) {
        guard case .foreign(let isByUser) = progress else {
            guard progress == .underway else { return }
            guard let time, let seekTarget, time - seekTarget > 100_000_000, seekOffset < 16 else {
                return restarted(now)
            }
            seekOffset = max(seekOffset * 2, 1)
            ask(["set_property", "hr-seek-demuxer-offset", .count(seekOffset)])
            return perform(.seek(seekTarget, isExact: true))
        }
        progress = .shown
        guard let time else { return }
        // A change of tracks also seeks, but to where the player is.
        let isElsewhere: Bool =
            abs(time - (position ?? time)) > (isPaused ? 100_000_000 : 500_000_000)
        if isByUser, isElsewhere, !isAtEnd { tell(.userSeek(time), now) }
        position = time
        tell(.report(.moved(time)), now)
        if isAtEnd { reachedEnd(now) }
    }

    /// Undoes a change of `pause` or `speed` that was not ours, and passes it on as a request.
    private func checkControl(_ name: String, _ value: JSON, after count: Int, _ now: Instant) {
        guard count == controlCount else { return changed(name, value, now) }
        let request: MediaRequest
        if name == "speed", let new = value.double, abs(new - speed) > 1e-4 {
            control(name, .number(speed))
            request = .rate(PlayerKey.rate(new))
        } else if name == "pause", value.flag == true, isAtEnd {
            // mpv pauses by itself at the end, also when it was just told to run on from there.
            isPaused = true
            if progress == .shown { reachedEnd(now) }
            return
        } else if name == "pause", value.flag == !isPaused {
            control(name, .bool(isPaused))
            request = isPaused ? .play : .pause
        } else {
            return
        }
        // While an item loads, the change comes from a profile or a script.
        if facts.count == Fact.allCases.count, position != nil {
            tell(.key(.request(request)), now)
        }
    }

    private func reachedEnd(_ now: Instant) {
        let duration: Int64 = Self.itemTime(facts[.duration] ?? .null) ?? 0
        guard hasNetworkError, duration - (position ?? seekTarget ?? 0) > 2_000_000_000 else {
            return tell(.report(.ended), now)
        }
        fail(.cannotPlay(reason: "the connection to its server has failed"), now)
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
        (progress, restartedAt) = (.shown, now)
        position = nil
        tell(.report(.restarted), now)
        // A frame that stands is told once, and may have been, as the target, before it was shown.
        if isPaused { ask(["get_property", "time-pos"], for: .position) }
    }

    private func changed(_ property: String, _ value: JSON, _ now: Instant) {
        switch property {
        case "time-pos":
            if progress == .shown { report(position: value, now) }
        case "pause", "speed":
            // Replies come in order, so these show whether the value differs from what was set last.
            if property == "pause" { ask(["get_property", "eof-reached"], for: .end) }
            ask(["get_property", .string(property)], for: .control(property, after: controlCount))
        case "eof-reached":
            isAtEnd = value.flag ?? false
            if isAtEnd, progress == .shown { reachedEnd(now) }
        case "duration":
            // If the container states no length, mpv reports how much it has read so far.
            guard let first = facts[.duration]?.double, let latest = value.double,
                latest > first + 1
            else { return }
            facts[.duration] = .null
            reportFacts(now)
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
        monitor.noteFrame(now: now)
        tell(.report(.position(time)), now)
    }

    /// Seconds as mpv writes them, as a position in an item; `nil` for anything else.
    static func itemTime(_ seconds: JSON) -> Int64? {
        guard let seconds = seconds.double, seconds.isFinite else { return nil }
        return Int64(min(max(seconds, 0), 1e9) * nanoseconds)
    }
}
