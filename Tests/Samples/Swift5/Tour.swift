// Foundation, Observation and Combine must be available through these two imports.
import AVFoundation
import GroupActivities

struct GalleryVisit: GroupActivity {
    let gallery: String
    let floor: Int

    var metadata: GroupActivityMetadata {
        var sign = GroupActivityMetadata()
        sign.fallbackURL = URL(string: "https://museum.example/floors/\(floor)")
        sign.title = "Tour of \(gallery)"
        sign.type = .watchTogether
        return sign
    }
}

struct Question: Codable {
    var translations: [String: String]
    var askedAt = Date(timeIntervalSinceReferenceDate: 86_400.125)
}

struct Greeting: Codable {
    var recipient: UUID
}

/// A guided tour in which visitors ask questions, exchange sketches and watch a film.
///
/// Style: an observable main-actor class that reads asynchronous sequences.
@MainActor @Observable
final class Tour: Sample {
    private var visit: GroupSession<GalleryVisit>?
    private var channel: GroupSessionMessenger?
    private var sketchbook: GroupSessionJournal?
    private var film: AVPlayer?
    private var filmEvents: Set<AnyCancellable> = []

    init() {
        Task {
            for await visit in GalleryVisit.sessions() { await attend(visit) }
        }
    }

    func perform(_ command: String, _ argument: String) async throws {
        switch command {
        case "start": try await offer(GalleryVisit(gallery: argument, floor: 2))
        case "ask": try await channel?.send(Question(translations: ["en": argument]), to: .all)
        case "sketch": _ = try await sketchbook?.add(Data(argument.utf8))
        case "play":
            guard let visit else { return }
            let player = AVPlayer(url: URL(fileURLWithPath: argument))
            (film, filmEvents) = (player, reportEvents(of: player))
            present(player, during: visit)
        case "seek": await film?.seek(to: CMTime(seconds: 40, preferredTimescale: 1000))
        case "pause": film?.pause()
        case "close": (film, filmEvents) = (nil, [])
        case "leave": visit?.leave()
        case "end": visit?.end()
        default: throw UnknownCommand(name: command)
        }
    }

    /// Joins a session and returns when it is invalidated.
    private func attend(_ visit: GroupSession<GalleryVisit>) async {
        let channel = GroupSessionMessenger(session: visit)
        let sketchbook = GroupSessionJournal(session: visit)
        (self.visit, self.channel, self.sketchbook) = (visit, channel, sketchbook)

        let arrivals = Task {
            var greeted: Set<Participant> = []
            for await visitors in visit.$activeParticipants.values {
                report("visitors \(visitors.count)")
                for visitor in visitors where greeted.insert(visitor).inserted {
                    Task {
                        try await channel.send(Greeting(recipient: visitor.id), to: .only(visitor))
                    }
                }
            }
        }
        defer { arrivals.cancel() }
        Task {
            for await (greeting, _) in channel.messages(of: Greeting.self) {
                report("greeting \(greeting.recipient)")
            }
        }
        Task {
            for await (question, envelope) in channel.messages(of: Question.self) {
                let time = question.askedAt.timeIntervalSinceReferenceDate
                report("question \(question.translations) at \(time) from \(envelope.source.id)")
            }
        }
        Task {
            for await pages in sketchbook.attachments {
                for page in pages {
                    let drawing = try await page.load(Data.self)
                    report("sketch \(String(decoding: drawing, as: UTF8.self))")
                }
            }
        }

        report("gallery \(visit.activity.gallery)")
        report("badge \(visit.localParticipant.id)")
        visit.join()
        for await state in visit.$state.values {
            report(state: state)
            if case .invalidated = state { return }
        }
    }
}

// These functions are outside the class so that they have the language mode's default isolation.

private func offer(_ visit: GalleryVisit) async throws {
    switch await visit.prepareForActivation() {
    case .cancelled, .activationDisabled: report("self-guided")
    case .activationPreferred: report("activated \(try await visit.activate())")
    @unknown default: report("not started")
    }
}

private func present(_ film: AVPlayer, during visit: GroupSession<GalleryVisit>) {
    film.playbackCoordinator.coordinateWithSession(visit)
    film.play()
}
