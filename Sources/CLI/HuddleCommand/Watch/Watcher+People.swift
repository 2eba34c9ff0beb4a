import Huddle
import HuddleClient
import HuddleConsole
import HuddleMedia
import HuddleWeb
import MeshEngine
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire

// Who watches along, and how others come in.
extension Watcher {
    /// Says where this is, and how others come here.
    func greet() async {
        let others = await session.participants.filter {
            $0.node != place.node.id && $0.profile.device != .server
        }
        for participant in await session.participants { note(participant) }
        if !others.isEmpty {
            screen.say(
                "\(Style.green("✓")) watching with "
                    + "\(others.map(\.description.printable).joined(separator: ", "))"
            )
        }
        if place.isNew, let home = place.homeName {
            screen.say(
                "Members of \(Style.bold(home.printable)) join with 'huddle watch'. Press i to invite "
                    + "others, who see only this film's room."
            )
        } else if place.isNew {
            await invite()
        }
        screen.say(
            Style.dim(
                "space: play/pause · arrows: seek · Enter: chat · i: invite · ?: all keys · q: quit"
            )
        )
    }

    /// Prints the party's invitation, and opens one if there is none.
    func invite() async {
        do {
            let open: Invite? = await place.room.invites.first { $0.code == printedInvite?.code }
            let invite: Invite =
                if let open { open } else {
                    try await place.room.invite(
                        uses: Limits.members - 1,
                        lifetime: .seconds(12 * 3600)
                    )
                }
            printedInvite = invite
            let isShared: Bool = plan.shares || films.isStreaming
            let command: String = isShared ? "huddle watch" : "huddle watch FILE"
            screen.say(
                "To join, others run this\(isShared ? "" : " with their own copy of the file"):"
            )
            screen.say("    \(command) --join \(Style.bold(invite.code))")
            screen.say("Where the code is not found, they use the link:")
            screen.say("    \(command) --join '\(invite.link)'")
            screen.tell("invite", ["code": .string(invite.code), "link": .string(invite.link)])
        } catch {
            screen.note(error.description, style: .yellow)
        }
    }

    func serveBrowsers() {
        if web != nil, !plan.shares, !plan.targets.isEmpty {
            screen.note("browsers can play the film only if a viewer uses --share", style: .yellow)
        }
        web?.start(
            name: plan.name,
            onNewLinks: showGuestLink,
            log: { [screen] in screen.note($0, style: .yellow) }
        ) {
            [node = place.node] in
            let invite: Invite = try await node.perform {
                try await $0.invites.open(
                    uses: 1,
                    lifetime: .seconds(60),
                    for: .program
                )
            }
            return (invite.link, node.configuration.interfaces)
        }
    }

    func showGuestLink() {
        guard let web else { return }
        screen.say(web.guestInstructions)
        screen.tell("web", web.json)
    }

    func followRoom() async {
        let updates = await place.room.updates()
        leader = await place.room.view?.leader
        for await update in updates {
            switch update {
            case .view(let view): leader = view.leader
            // Not renewed by itself: whoever guesses would get as many tries as they like.
            case .inviteBurned(let slot, let reason) where slot == printedInvite?.slot:
                screen.note("the code is no longer valid: \(reason); press i for a new one")
            case .left: ending.end(ExitCode.success)
            default: break
            }
        }
    }

    func followPeople() async {
        for await change in await session.participantChanges() {
            switch change {
            // Browser guests are announced by their own names.
            case .joined(let gateway) where gateway.profile.device == .server: note(gateway)
            case .away(let gateway) where news.gateways[gateway.participantID] != nil,
                .returned(let gateway) where news.gateways[gateway.participantID] != nil:
                break
            case .left(let gateway) where news.gateways[gateway.participantID] != nil:
                news.gateways[gateway.participantID] = nil
            case .joined(let participant):
                note(participant)
                if participant.node != place.node.id { announce("\(participant) joined") }
            case .returned(let participant): announce("\(participant) is back")
            case .away(let participant): announce("\(participant) is unreachable")
            // What it was called is forgotten with it.
            case .left(let participant):
                // A viewer who has restarted is a new participant, and the old one expires later.
                let name: String = news.name(participant.participantID)
                let isBack: Bool = await session.participants.contains {
                    $0.isPresent && $0.description == name
                }
                if !isBack { announce("\(name) left") }
            case .profile(let participant): note(participant)
            case .lead: break
            }
        }
    }

    private func note(_ participant: Participant) {
        news.names[participant.participantID] = participant.description
        if participant.profile.device == .server {
            news.gateways[participant.participantID] = participant
        }
    }

    // MARK: The line that changes

    /// Tells the others how far this player is from where it should be, and hears it of theirs.
    func compareErrors() async {
        let board = session.latest("error")
        if let news = errors.news(of: host.current.error, now: SystemClock.now()) {
            // Nobody misses it: the next one says it too.
            try? await board.set(news)
        }
        errors.hear(await board.all.map { ($0.participant.participantID, $0.value) })
    }

    /// Tells the others whether this player keeps up, and learns the same of theirs.
    func compareProgress() async {
        guard let own = view?.participant else { return }
        let board: Latest = session.latest("behind")
        let lag: Lag? = host.isOutOfReach ? .outOfReach : isBehind ? .stalled : nil
        if lag != lags[own] { try? await board.set([lag?.rawValue ?? 0]) }
        if lag == .outOfReach, lags[own] != lag {
            announce(
                host.current.isStream
                    ? "you are not where the others are, and this stream cannot seek there"
                    : "the others are past the end of your copy"
            )
        }
        var reported: [ParticipantID: Lag] = [:]
        for (participant, value) in await board.all {
            reported[participant.participantID] = value.first.flatMap(Lag.init)
        }
        reported[own] = lag
        lags = reported
        host.waitForLongerCopies(
            ignoring: Set(news.gateways.keys).union(lags.filter { $0.value == .outOfReach }.keys)
        )
    }

    func showStatus(isFull: Bool) {
        let state = host.current
        guard let view else { return }
        let position =
            state.duration > 0
            ? "\(clock(state.position)) / \(clock(state.duration))"
            : clock(state.position)
        let group: (word: String, sign: String) = phase(view.timeline)
        let phase = lags[view.participant] == .outOfReach ? (word: "detached", sign: "✗") : group
        let own = view.state.seat(of: view.participant).map { condition($0, view) } ?? "loading"
        var parts = [state.isSeeing ? "\(phase.sign) \(position)" : "✗"]
        if state.isSeeing, own != "ready" { parts.append("you: \(label(own))") }
        if state.isOutOfStep { parts.append("out of sync") }
        if let rate = view.timeline?.rate, rate != Timeline.normalRate { parts.append(speed(rate)) }
        let members = view.state.seats.filter {
            $0.participant != view.participant && view.present.contains($0.participant)
        }
        let viewers: [PlaybackSeat] = members.filter { news.gateways[$0.participant] == nil }
        if let error = state.error, !viewers.isEmpty {
            parts.append("\(decimals(error.milliseconds, 1)) ms off")
        }
        parts += viewers.map { seat in
            let condition = condition(seat, view)
            let error =
                state.error == nil || condition != "ready" ? nil : errors.others[seat.participant]
            let words = error.map { "\(decimals($0.milliseconds, 1)) ms off" } ?? label(condition)
            return "\(news.name(seat.participant).printable) \(words)"
        }
        screen.show(parts.joined(separator: " · "))
        guard isFull else { return }
        screen.tell(
            "status",
            [
                "participant": .string("\(view.participant)"),
                "isLeader": .bool(leader == place.node.id),
                "phase": .string(phase.word),
                "groupPhase": .string(group.word),
                "state": .string(own),
                "position": .number(seconds(state.position)),
                "duration": .number(seconds(state.duration)),
                "errorMilliseconds": state.error.map(JSON.milliseconds) ?? .null,
                "clockMilliseconds": (host.link.clock?.uncertainty).map(JSON.milliseconds) ?? .null,
                "members": .array(
                    members.map {
                        [
                            "name": .string(
                                news.gateways[$0.participant]?.description
                                    ?? news.name($0.participant)
                            ),
                            "state": .string(condition($0, view)),
                            "errorMilliseconds": errors.others[$0.participant]
                                .map(JSON.milliseconds) ?? .null,
                        ]
                    }
                ),
            ]
        )
    }

    private func seconds(_ itemTime: Int64) -> Double { Double(itemTime / 1_000_000) / 1000 }

    private func phase(_ timeline: Timeline?) -> (word: String, sign: String) {
        switch timeline?.phase {
        case nil: ("empty", "·")
        case .paused: ("paused", "⏸")
        case .preparing: ("preparing", "…")
        case .running: ("running", "▶")
        case .held(let participant, _, _): ("held", "⏳ \(news.name(participant).printable)")
        case .ended: ("ended", "■")
        }
    }

    /// The status line's text for a state; JSON output has the state itself.
    private func label(_ state: String) -> String {
        switch state {
        case "stalled": "buffering"
        case "aside": "suspended"
        case "elsewhere": "on another item"
        case "another copy": "different copy"
        case "out of reach": "cannot follow"
        default: state
        }
    }

    private func condition(_ seat: PlaybackSeat, _ view: PlaybackView) -> String {
        switch seat.suspensions.first?.reason {
        case nil: break
        case .stallRecovery: return "stalled"
        case .coordinatedPlaybackNotPossible: return "cannot play"
        default: return "aside"
        }
        guard seat.item == view.state.current else { return "elsewhere" }
        if lags[seat.participant] == .outOfReach { return "out of reach" }
        if seat.ready == .zero { return "loading" }
        let own = view.state.seat(of: view.participant)?.card
        if own.map({ ItemMatch($0, seat.card) }) == .differs { return "another copy" }
        return lags[seat.participant] == .stalled ? "stalled" : "ready"
    }
}
