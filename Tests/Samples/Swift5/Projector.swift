import AVFoundation
import Foundation
import GroupActivities

struct Lecture: GroupActivity {
    struct Speaker: Codable {
        var name: String
        var homepage: URL?
    }

    var speaker: Speaker

    var metadata: GroupActivityMetadata {
        var poster = GroupActivityMetadata()
        poster.subtitle = speaker.name
        poster.title = "Conférence du soir"
        poster.fallbackURL = speaker.homepage
        return poster
    }
}

enum Cue: Codable {
    case caption(text: String)
    case chapter(startingAt: Double)
    case intermission
    case resume
}

private let auditorium = AVPlayer()

/// A projector that is controlled from the lectern by messages, without a playback coordinator.
///
/// Style: an `ObservableObject` with no annotations that captures itself in tasks, and a global
/// player. Swift 6 accepts this only with default main-actor isolation.
class Projector: ObservableObject, Sample {
    @Published var caption = ""

    private var lecture: GroupSession<Lecture>?
    private var lectern: GroupSessionMessenger?
    private var events = reportEvents(of: auditorium)

    init() {
        $caption.sink { report("caption \($0)") }.store(in: &events)
        Task { await serveLectures() }
    }

    func perform(_ command: String, _ argument: String) async throws {
        switch command {
        case "load":
            auditorium.replaceCurrentItem(with: AVPlayerItem(url: URL(fileURLWithPath: argument)))
        case "start": try await introduce(argument)
        case "caption": try await signal(.caption(text: argument))
        case "chapter": try await signal(.chapter(startingAt: Double(argument) ?? 0))
        case "intermission": try await signal(.intermission)
        case "resume": try await signal(.resume)
        case "end": lecture?.end()
        default: throw UnknownCommand(name: command)
        }
    }

    /// Activates a lecture without calling `prepareForActivation()` first.
    private func introduce(_ name: String) async throws {
        let speaker = Lecture.Speaker(name: name, homepage: URL(string: "https://museum.example"))
        _ = try await Lecture(speaker: speaker).activate()
    }

    private func signal(_ cue: Cue) async throws {
        try await lectern?.send(cue)
    }

    private func serveLectures() async {
        for await next in Lecture.sessions() {
            let cues = GroupSessionMessenger(session: next)
            (lecture, lectern) = (next, cues)
            // A discarded subscription receives the current value and nothing after it.
            _ = next.$activeParticipants.sink { report("initial audience \($0.count)") }
            next.$activeParticipants.sink { report("audience \($0.count)") }.store(in: &events)
            next.$state.sink { report(state: $0) }.store(in: &events)
            next.join()
            Task {
                for await (cue, _) in cues.messages(of: Cue.self) { execute(cue) }
            }
        }
    }

    private func execute(_ cue: Cue) {
        switch cue {
        case .caption(let text): caption = text
        case .chapter(let start):
            auditorium.seek(to: CMTime(seconds: start, preferredTimescale: 1000))
        case .intermission: auditorium.pause()
        case .resume: auditorium.play()
        }
    }
}
