package import MeshTimeline
package import MeshWire

/// What the desktop sees of a player, in the words of "MPRIS D-Bus Interface Specification" 2.2.
///
/// A value: it answers the calls of others and says what to tell them, and ``Desktop`` does the rest. Who may
/// not do something sees that it cannot be done, but stays in control of their own volume, so `CanControl` is
/// true; many desktops would hide the player otherwise.
package struct MediaPlayerService: Sendable {
    /// What is on, for this user.
    package struct Status: Hashable, Sendable {
        /// Which entry of the playlist is on, from 1; `nil` if none is.
        package var track: Int?
        /// What people are shown of it.
        package var title = ""
        /// How long it runs, in nanoseconds; 0 if unknown.
        package var duration: Int64 = 0
        /// Where it was at ``instant``, in nanoseconds.
        package var position: Int64 = 0
        package var instant = Instant.zero
        /// How fast it runs, or will, in millionths.
        package var rate = Timeline.normalRate
        package var isPlaying = false
        /// Whether there is an entry after it, and before it.
        package var hasNext = false
        package var hasPrevious = false
        /// What this user may do to it.
        package var allowed = Set(PlaybackRules.Action.allCases)
        /// In percent.
        package var volume = 100.0

        package init() {}

        /// Where it is at an instant, in nanoseconds.
        package func position(at now: Instant) -> Int64 {
            guard isPlaying, now > instant else { return position }
            let run = Double((now - instant).wholeNanoseconds) * Double(rate) / 1e6
            let sum = Double(position) + run
            let end = duration > 0 ? duration : Timeline.itemTimes.upperBound
            return max(position, sum < Double(end) ? Int64(sum) : end)
        }
    }

    /// Where the player is on the bus.
    package static let path = "/org/mpris/MediaPlayer2"
    /// Its interfaces.
    package static let root = "org.mpris.MediaPlayer2"
    package static let player = root + ".Player"
    static let propertyInterface = "org.freedesktop.DBus.Properties"

    /// What the player is called.
    package let name: String
    /// What was told last.
    package private(set) var status = Status()

    /// A position that differs by this from the one that was to be expected is a jump, in nanoseconds.
    ///
    /// Corrections of a player that drifts are far below it, the smallest step of a person's is above.
    private static let jump: Int64 = 300_000_000
    private static let microsecond: Int64 = 1000

    /// A player that has nothing on.
    package init(name: String) {
        self.name = name
    }

    // MARK: To the desktop

    /// Takes what is on now, and returns the signals that tell what has changed.
    package mutating func update(_ status: Status) -> [BusMessage] {
        var status = status
        status.position = Self.clamped(status.position)
        status.duration = Self.clamped(status.duration)
        let old = self.status
        self.status = status
        var signals: [BusMessage] = []
        var moved = old
        (moved.position, moved.instant) = (status.position, status.instant)
        if moved != status {
            let before = Self.properties(of: old)
            let changed = Self.properties(of: status).filter { before[$0.key] != $0.value }
            let body: [BusValue] = [.string(Self.player), .dictionary(changed), .strings([])]
            signals.append(Self.signal(Self.propertyInterface, "PropertiesChanged", body))
        }
        // What is on anew is expected at its beginning.
        let expected = old.track == status.track ? old.position(at: status.instant) : 0
        if status.track != nil, abs(status.position - expected) >= Self.jump {
            let position = BusValue.int64(status.position / Self.microsecond)
            signals.append(Self.signal(Self.player, "Seeked", [position]))
        }
        return signals
    }

    private static func clamped(_ time: Int64) -> Int64 {
        min(max(time, 0), Timeline.itemTimes.upperBound)
    }

    private static func signal(
        _ interface: String,
        _ member: String,
        _ body: [BusValue]
    ) -> BusMessage {
        .signal(path: path, interface: interface, member, body)
    }

    /// The player's properties but its position, of whose changes nobody is told.
    private static func properties(of status: Status) -> [String: BusValue] {
        let hasTrack = status.track != nil
        func may(_ action: PlaybackRules.Action) -> BusValue {
            .boolean(hasTrack && status.allowed.contains(action))
        }
        func may(moveIf hasOther: Bool) -> BusValue {
            .boolean(hasOther && status.allowed.contains(.item))
        }
        let rates = status.allowed.contains(.rate) ? Timeline.rates : status.rate...status.rate
        return [
            "PlaybackStatus": .string(
                !hasTrack ? "Stopped" : status.isPlaying ? "Playing" : "Paused"
            ),
            "Rate": .double(Double(status.rate) / 1e6),
            "MinimumRate": .double(Double(rates.lowerBound) / 1e6),
            "MaximumRate": .double(Double(rates.upperBound) / 1e6),
            "Volume": .double(status.volume / 100),
            "Metadata": .dictionary(metadata(of: status)),
            "CanPlay": may(.playPause),
            "CanPause": may(.playPause),
            "CanSeek": may(.seek),
            "CanGoNext": may(moveIf: status.hasNext),
            "CanGoPrevious": may(moveIf: status.hasPrevious),
            "CanControl": .boolean(true),
        ]
    }

    private static func metadata(of status: Status) -> [String: BusValue] {
        guard let track = status.track else { return [:] }
        var values: [String: BusValue] = [
            "mpris:trackid": .path(path(of: track)),
            "xesam:title": .string(status.title),
            "xesam:trackNumber": .int32(Int32(clamping: track)),
        ]
        if status.duration > 0 {
            values["mpris:length"] = .int64(status.duration / microsecond)
        }
        return values
    }

    private static func path(of track: Int) -> String { "/huddle/track/\(track.magnitude)" }

    private var rootProperties: [String: BusValue] {
        [
            "Identity": .string(name),
            "CanQuit": .boolean(true),
            "CanRaise": .boolean(false),
            "HasTrackList": .boolean(false),
            "SupportedUriSchemes": .strings([]),
            "SupportedMimeTypes": .strings([]),
        ]
    }

    /// The properties of an interface at an instant; `nil` if there is no such interface.
    private func properties(of interface: String, at now: Instant) -> [String: BusValue]? {
        switch interface {
        case Self.root: return rootProperties
        case Self.player:
            var values = Self.properties(of: status)
            values["Position"] = .int64(status.position(at: now) / Self.microsecond)
            return values
        default: return nil
        }
    }

    // MARK: From the desktop

    /// Answers a call, and says what it asks of the player; `nil` if there is no such method.
    package func answer(
        _ call: BusMessage,
        now: Instant
    ) -> (reply: BusMessage, request: MediaRequest?)? {
        guard call.path == Self.path, let member = call.member else { return nil }
        switch call.interface {
        case Self.propertyInterface: return answerProperties(call, member, now)
        case Self.root:
            guard ["Quit", "Raise"].contains(member) else { return nil }
            return (call.reply(), member == "Quit" ? .quit : nil)
        case Self.player, nil:
            guard let isAllowed = Self.methods[member] else { return nil }
            // What is not allowed has no effect, and is no error.
            let may = status.track != nil && status.allowed.contains(isAllowed)
            return (call.reply(), may ? request(member, call.body, now) : nil)
        default: return nil
        }
    }

    /// The player's methods, and what each needs to be allowed.
    private static let methods: [String: PlaybackRules.Action] = [
        "Play": .playPause, "Pause": .playPause, "PlayPause": .playPause, "Stop": .playPause,
        "Seek": .seek, "SetPosition": .seek, "Next": .item, "Previous": .item,
    ]

    private func request(_ method: String, _ body: [BusValue], _ now: Instant) -> MediaRequest? {
        switch method {
        case "Play": return .play
        // A slip on a headset must not lose everybody's place, so to stop is to pause.
        case "Pause", "Stop": return .pause
        case "PlayPause": return .playPause
        case "Next": return status.hasNext ? .next : nil
        case "Previous": return status.hasPrevious ? .previous : nil
        case "Seek":
            guard case .int64(let offset)? = body.first else { return nil }
            let skip = Self.nanoseconds(offset)
            let isBeyond = skip > status.duration - status.position(at: now)
            guard status.duration > 0, isBeyond else { return .skip(skip) }
            return status.hasNext && status.allowed.contains(.item) ? .next : .seek(status.duration)
        case "SetPosition":
            // Whoever means another track was too late.
            guard body.count == 2, case .int64(let position) = body[1], position >= 0,
                let track = status.track, body[0] == .path(Self.path(of: track))
            else { return nil }
            let time = Self.nanoseconds(position)
            return status.duration > 0 && time > status.duration ? nil : .seek(time)
        default: return nil
        }
    }

    private static func nanoseconds(_ microseconds: Int64) -> Int64 {
        let limit = Timeline.itemTimes.upperBound / microsecond
        return min(max(microseconds, -limit), limit) * microsecond
    }

    private func answerProperties(
        _ call: BusMessage,
        _ member: String,
        _ now: Instant
    ) -> (reply: BusMessage, request: MediaRequest?)? {
        guard let interface = call.body.first?.text,
            let properties = properties(of: interface, at: now)
        else { return (call.refusal("UnknownInterface", "There is no such interface"), nil) }
        if member == "GetAll" { return (call.reply([.dictionary(properties)]), nil) }
        guard call.body.count > 1, let name = call.body[1].text, let value = properties[name] else {
            return (call.refusal("UnknownProperty", "There is no such property"), nil)
        }
        switch member {
        case "Get": return (call.reply([.variant(value)]), nil)
        case "Set":
            guard call.body.count == 3, case .variant(.double(let number)) = call.body[2],
                number.isFinite, ["Rate", "Volume"].contains(name)
            else {
                return (
                    call.refusal(
                        "PropertyReadOnly",
                        "The property is read-only or the value is invalid"
                    ), nil
                )
            }
            return (call.reply(), name == "Rate" ? request(rate: number) : request(volume: number))
        default: return nil
        }
    }

    private func request(volume: Double) -> MediaRequest {
        // Above that it distorts, which is for a person at the player to ask for.
        .volume(min(max(volume, 0), 1) * 100)
    }

    private func request(rate: Double) -> MediaRequest? {
        // To run at no speed is to pause, which is another right.
        guard rate != 0 else { return status.allowed.contains(.playPause) ? .pause : nil }
        guard status.allowed.contains(.rate) else { return nil }
        let millionths = min(max(rate * 1e6, 0), Double(Timeline.rates.upperBound))
        return .rate(max(Int32(millionths), Timeline.rates.lowerBound))
    }
}
