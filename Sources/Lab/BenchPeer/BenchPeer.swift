import Foundation
import Huddle
import MeshConsensus
import MeshEngine
import MeshTransport

/// Huddle's side of `Tools/bench counts` and `Tools/bench loss`; results are lines of JSON.
///
/// ```
/// BenchPeer echo FOLDER NODES                      host a room, and print its link
/// BenchPeer counts FOLDER NODES LINK               join it, and run the workloads for callgrind
/// BenchPeer stream|bulk FOLDER SECONDS PORT RELAY BUFFER   send to PORT through the port RELAY
/// ```
@main
enum BenchPeer {
    static func main() async throws {
        let words: [String] = Array(CommandLine.arguments.dropFirst())
        let numbers: [Int] = words.compactMap { Int($0) }
        switch (words.first, words.count, numbers.count) {
        case ("echo", 3, 1): try await EchoRoom(folder: words[1], nodes: numbers[0]).run()
        case ("counts", 4, 1):
            try await CountedNode(folder: words[1], peers: numbers[0], link: words[3]).run()
        case ("stream", 6, 4), ("bulk", 6, 4):
            let pair: RelayedPair = try await RelayedPair(
                folder: words[1],
                port: UInt16(clamping: numbers[1]),
                relay: UInt16(clamping: numbers[2]),
                bufferBytes: numbers[3]
            )
            if words[0] == "stream" {
                try await pair.stream(seconds: numbers[0])
            } else {
                try await pair.bulk(seconds: numbers[0])
            }
        default:
            FileHandle.standardError.write(Data("BenchPeer is run by Tools/bench\n".utf8))
            exit(2)
        }
    }
}

/// Prints a line without buffering.
func report(_ line: String) { FileHandle.standardOutput.write(Data((line + "\n").utf8)) }

extension Node {
    /// Starts a node on loopback that sends datagrams of Ethernet's size.
    static func start(
        _ name: String,
        in folder: String,
        configure: (inout NodeConfiguration) -> Void = { _ in }
    ) async throws -> Node {
        var configuration: NodeConfiguration = NodeConfiguration(
            name: name,
            places: Places(below: "\(folder)/\(name)")
        )
        (configuration.reach, configuration.isDiscovering) = (.loopback, false)
        configuration.adapt = { $0.endpoint.transport.datagramBytes = 1452 }
        configure(&configuration)
        return try await start(configuration)
    }
}

extension NodeConfiguration {
    /// Keeps a node that callgrind slows down from being taken for dead.
    mutating func tolerateSlowPeers() {
        adapt = { [adapt] engine in
            adapt(&engine)
            engine.admissionTimeout = .seconds(120)
            engine.consensus = {
                ($0.detection, $0.detectionPair) = (.seconds(20), .seconds(20))
                $0.detectionMaximum = .seconds(20)
            }
        }
    }
}

extension Room {
    /// Joins the session of an activity as soon as this node knows of it.
    func joinSession(_ activity: String) async throws -> Session {
        for await update in await sessionUpdates() where update.activity.identifier == activity {
            try await update.session.join()
            return update.session
        }
        throw CancellationError()
    }
}
