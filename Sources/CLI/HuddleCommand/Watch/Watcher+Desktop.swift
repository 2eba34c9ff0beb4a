import Huddle
import HuddleConsole
import HuddleDesktop
import HuddleMedia
import MeshNet
import MeshPlayback
import MeshTimeline
import MeshWire

// The desktop around the player: media keys, a machine that sleeps.
extension Watcher {
    /// Does what the desktop asks for, as long as there is one.
    func followDesktop() async {
        let mailbox = Mailbox<Desktop.Event>(.newest(64))
        let events = mailbox.makeSequence()
        desktop = Desktop { mailbox.send($0) }
        for await event in events {
            switch event {
            case .request(let request): await take(request)
            // The machine waits a moment before it sleeps, which is enough.
            case .aboutToSleep: host.fallAsleep()
            case .awake: host.wake()
            case .unavailable(let text):
                if !plan.player.isHeadless { screen.note(text, style: .dim) }
            }
        }
    }

    /// What the desktop shows of the film.
    var mediaStatus: MediaStatus {
        let (state, player) = (view?.state, host.current)
        var status = MediaStatus()
        guard let state, state.current != nil else { return status }
        status.track = (state.playlist.firstIndex { $0.id == state.currentEntry } ?? 0) + 1
        status.hasNext = entry(1) != nil
        status.hasPrevious = entry(-1) != nil
        status.title = SafeText.clean(title ?? "", toBytes: ItemCard.titleBytes)
        status.duration = player.duration
        (status.position, status.instant) = (player.position, player.positionInstant)
        status.rate = view?.timeline?.rate ?? Timeline.normalRate
        status.isPlaying = player.isRunning
        status.volume = player.isMuted ? 0 : player.volume
        if view?.isLead == false { status.allowed.subtract(state.rules.leadOnly) }
        return status
    }
}
