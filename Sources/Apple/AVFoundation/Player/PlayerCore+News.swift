import Combine
import Foundation
import Huddle
import HuddleMedia
import MeshPlayback
import MeshTimeline
import MeshWire
import Synchronization

// What the room and the real player say, and what a program hears of it.
extension PlayerCore {
    /// What is to be told on the main actor.
    private struct News: Sendable {
        var names: [PlayerFacts.Name] = []
        /// Whose doing a change of the rate was, if it was another participant's.
        var rateOriginator: UUID?
        var jump: (item: AVPlayerItem, originator: UUID?)?
        var ended: AVPlayerItem?
        var changedItem: AVPlayerItem?

        var isEmpty: Bool {
            names.isEmpty && jump == nil && ended == nil && changedItem == nil
        }
    }

    func hear(_ event: PlayerHost.Event) {
        switch event {
        case .state(let real):
            if case .failed(let error) = real.stage, self.error != error { complain("\(error)") }
            refresh(real)
        case .refused(let error):
            complain("the room rejected the playback command: \(error)")
            state.withLock { $0.claim = nil }
            refresh()
        case .key(let key): obey(key)
        case .chat, .seekIgnored: break
        }
    }

    /// Draws the conclusions from what holds now.
    func refresh(_ real: PlayerState? = nil) {
        let coordinator = link.coordinator
        let own = coordinator.view?.participant
        let next = state.withLock { state -> AVPlayerItem? in
            var news = News()
            let item = state.queue.first
            let (old, oldTarget) = (state.real, state.target)
            // What was said of another item comes late.
            if let real, real.loadCount == state.load { state.real = real }
            state.target = coordinator.target
            let originator = coordinator.target?.originator.flatMap { $0 == own ? nil : $0.uuid }

            if let target = coordinator.target, let oldTarget, let item,
                target.isJump(from: oldTarget)
            {
                news.jump = (item, originator)
            }
            if state.adopt(coordinator.target, originator) { news.rateOriginator = originator }
            var next: AVPlayerItem?
            if state.real.isAtEnd, !old.isAtEnd {
                news.ended = item
                if state.actionAtItemEnd == .advance, state.queue.count > 1 {
                    next = state.queue[1]
                }
            }
            if state.real.isAtEnd, next == nil, state.claim == nil, state.actionAtItemEnd != .none {
                state.rate = 0
            }
            if item?.learn(state.real) ?? false { news.changedItem = item }
            let facts = PlayerFacts(
                rate: state.rate,
                item: item,
                player: state.real,
                target: coordinator.target
            )
            news.names = facts.changes(from: state.facts)
            state.facts = facts
            // Within the lock, so that news come in the order of what happened.
            if !news.isEmpty { Task { @MainActor [weak self, news] in self?.tell(news) } }
            return next
        }
        guard let next else { return }
        changeQueue { if $0.dropFirst().first === next { $0.removeFirst() } }
    }

    /// The item is elsewhere, by this program's own doing.
    func tellJump() {
        guard let item else { return }
        Task { @MainActor in tell(News(jump: (item, nil))) }
    }

    @MainActor
    private func tell(_ news: News) {
        for name in news.names { changes.subject.send(name) }
        let center = NotificationCenter.default
        if news.names.contains(.rate), let player {
            var details: [AnyHashable: Any] = [
                AVPlayer.rateDidChangeReasonKey: AVPlayer.RateDidChangeReason.setRateCalled
            ]
            details[AVPlayer.rateDidChangeOriginatingParticipantKey] = news.rateOriginator
            center.post(
                name: AVPlayer.rateDidChangeNotification,
                object: player,
                userInfo: details
            )
        }
        if let (item, originator) = news.jump {
            center.post(
                name: AVPlayerItem.timeJumpedNotification,
                object: item,
                userInfo: originator.map { [AVPlayerItem.timeJumpedOriginatingParticipantKey: $0] }
            )
        }
        news.changedItem?.changes.subject.send()
        if let item = news.ended {
            center.post(name: AVPlayerItem.didPlayToEndTimeNotification, object: item)
        }
    }

    /// A person pressed a key in the window: as if the program had a button for it.
    private func obey(_ key: PlayerKey) {
        guard let player else { return }
        let request = key.request(
            isRunning: player.rate != 0,
            rate: Timeline.rate(player.rate) ?? Timeline.normalRate,
            frame: state.withLock(\.real.frame)
        )
        switch request {
        case .play: player.play()
        case .pause, .quit: player.pause()
        case .playPause: player.rate == 0 ? player.play() : player.pause()
        case .skip(let time): player.seek(to: CMTime(itemTime: max(motion.position + time, 0)))
        case .seek(let itemTime): player.seek(to: CMTime(itemTime: itemTime))
        // To an `AVPlayer` a rate is also the order to run.
        case .rate(let rate): if player.rate != 0 { player.rate = Timeline.rate(rate) }
        case .next: (player as? AVQueuePlayer)?.advanceToNextItem()
        case .previous, .volume, nil: break
        }
    }
}

extension PlayerCore.State {
    /// Takes over the rate of the room; answers whether that was another one.
    ///
    /// What the program wants holds until the room has heard of it, or somebody else wants something.
    fileprivate mutating func adopt(_ target: Timeline?, _ originator: UUID?) -> Bool {
        guard let target else { return false }
        // A queue that goes on with the next item keeps its rate.
        if target.phase == .ended, !real.isAtEnd { return false }
        let new = target.intendedRate
        // What held before the room heard of the wish says nothing of it.
        if claim != nil, claim?.target == nil { claim?.target = target }
        if let claim, new != rate, originator == nil || target == claim.target { return false }
        claim = nil
        defer { rate = new }
        return new != rate
    }
}

extension AVPlayerItem {
    /// Takes over what is known of it; answers whether that is new.
    nonisolated fileprivate func learn(_ real: PlayerState) -> Bool {
        state.withLock { state in
            let old = (state.status, state.duration)
            switch real.stage {
            case .shown: state.status = .readyToPlay
            case .failed(let error): (state.status, state.error) = (.failed, error)
            case .empty, .loading: break
            }
            if real.duration > 0 {
                state.duration = CMTime(itemTime: real.duration)
            } else if real.stage == .shown {
                state.duration = .indefinite
            }
            return old != (state.status, state.duration)
        }
    }
}
