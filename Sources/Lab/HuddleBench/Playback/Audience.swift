import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleConsole
import HuddleMedia
import MeshNet
import MeshWire

/// Several viewers of one film on this machine, and a meter beside their players.
final class Audience {
    private(set) var viewers: [Viewer] = []
    let film: String
    private let folder: String
    private let fault: String
    private var link: String?

    init(of count: Int, film: String, below folder: String, fault: String) throws(Failure) {
        (self.film, self.folder, self.fault) = (film, folder, fault)
        do {
            for _ in 0..<count { try add() }
            try awaitReadiness()
        } catch {
            end()
            throw error
        }
    }

    /// Lets one more in.
    @discardableResult
    func add() throws(Failure) -> Viewer {
        if link == nil {
            link = try viewers.first?.take("invite", within: .seconds(20))["link"]?.text
        }
        let viewer = try Viewer(
            "v\(viewers.count + 1)",
            film: film,
            below: folder,
            fault: fault,
            invitation: link
        )
        viewers.append(viewer)
        if viewers.count > 1 { _ = try viewer.take("item", within: .seconds(30)) }
        return viewer
    }

    /// Waits until everybody knows that everybody has the film.
    func awaitReadiness() throws(Failure) {
        let deadline = SystemClock.now() + .seconds(30)
        while !viewers.allSatisfy({ isReady($0) }) {
            for viewer in viewers { try viewer.read(within: .milliseconds(20)) }
            guard SystemClock.now() < deadline else {
                throw Failure(
                    "bench",
                    "not all viewers became ready: "
                        + viewers.map(\.status.description).joined(separator: " ")
                )
            }
        }
    }

    private func isReady(_ viewer: Viewer) -> Bool {
        let members = viewer.status["members"]?.elements ?? []
        return members.count == viewers.count - 1 && viewer.status["clockMilliseconds"] != .null
            && members.allSatisfy { $0["state"]?.text == "ready" }
    }

    /// Reads what they said meanwhile: a viewer whose pipe is full takes no more wishes.
    func listen() {
        // That one has ended the meter will tell; a signal is left for whoever can end the run.
        for viewer in viewers where !Signals.isPending { try? viewer.read(within: .zero) }
    }

    /// A meter beside the players of these viewers, or of all.
    func meter(of some: [Viewer]? = nil) throws(Failure) -> PlayerMeter {
        do {
            return try PlayerMeter(paths: (some ?? viewers).map(\.playerSocket))
        } catch {
            throw Failure("bench", "cannot monitor a player: \(error)")
        }
    }

    /// Seconds of processor time of all viewers so far, without their players.
    var processorTime: Double { viewers.reduce(0) { $0 + $1.processorTime } }

    /// Takes one off that is gone.
    func remove(_ viewer: Viewer) {
        viewers.removeAll { $0 === viewer }
        viewer.end()
    }

    /// Ends every process.
    func end() {
        for viewer in viewers { viewer.signal(SIGTERM) }
        for viewer in viewers { viewer.end() }
        viewers = []
    }
}
