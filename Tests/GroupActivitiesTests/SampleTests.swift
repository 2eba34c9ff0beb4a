import Foundation
import TestSupport
import Testing

/// Runs the programs in `Tests/Samples` as real processes, in every mode that builds them.
@Suite(.serialized)
struct SampleTests {
    @Test(
        "detached tasks can use a session and subscribe again from inside a subscriber",
        arguments: [false, true]
    )
    func intercom(isAlreadyJoined: Bool) async throws {
        try await withSample("intercom", .swift5) { ada, bob in
            ada.tell("switch-on")
            ada.tell("start")
            try await ada.expect("activated true")
            try await bob.hears("session waiting")
            if isAlreadyJoined {
                bob.tell("clock-in")
                try await bob.hears("session joined")
            }
            bob.tell("switch-on")
            for peer in [ada, bob] {
                try await peer.hears("session joined")
                try await peer.hears("guards 2")
            }
            ada.tell("say all clear")
            try await bob.expect("call all clear")
            try await ada.expect("delivered all clear")
            (isAlreadyJoined ? bob : ada).tell("end")
            for peer in [ada, bob] { try await peer.expect("session ended") }
        }
    }

    @Test(
        "asynchronous sequences deliver states, participants and messages",
        arguments: SampleMode.allCases
    )
    func tour(_ mode: SampleMode) async throws {
        try await withSample("tour", mode) { ada, bob in
            ada.tell("start Fossils")
            for peer in [ada, bob] {
                try await peer.hears("gallery Fossils")
                try await peer.hears("session joined")
                try await peer.hears("visitors 2")
                let badge = try await peer.hears("badge ")
                #expect(try await peer.hears("greeting ") == badge)
            }
            let sender = try await ada.hears("badge ")
            ada.tell("ask How old?")
            try await bob.expect(#"question ["en": "How old?"] at 86400.125 from \#(sender)"#)
            bob.tell("leave")
            try await bob.expect("session left")
            ada.tell("end")
            try await ada.expect("session ended")
        }
    }

    @Test("each participant loads every attachment", arguments: SampleMode.allCases)
    func journal(_ mode: SampleMode) async throws {
        try await withSample("tour", mode) { ada, bob in
            ada.tell("start Fossils")
            for peer in [ada, bob] {
                try await peer.hears("gallery Fossils")
                peer.tell("sketch by \(peer.name)")
            }
            for peer in [ada, bob] {
                try await peer.hears("sketch by ada")
                try await peer.hears("sketch by bob")
            }
        }
    }

    @Test(
        "Combine pipelines deliver eligibility and the activity; leaving affects one participant",
        arguments: [SampleMode.swift5, .swift6]
    )
    func kiosk(_ mode: SampleMode) async throws {
        try await withSample("kiosk", mode) { ada, bob in
            let footage = "file:///nonexistent/amber.mkv?language=en"
            for peer in [ada, bob] { try await peer.hears("online true") }
            ada.tell("select \(footage)")
            for peer in [ada, bob] {
                try await peer.hears("exhibit \(footage)")
                try await peer.hears("session joined")
            }
            bob.tell("reset")
            try await bob.expect("exhibit none")
            try await bob.hears("session left")
            #expect(try await ada.hears("session ") == "joined")
            ada.tell("end")
            try await ada.expect("session ended")
        }
    }

    @Test(
        "messages control another participant's player",
        .enabled(if: TestFilm.isPossible, "skipped: mpv or ffmpeg is missing"),
        arguments: [SampleMode.swift5, .mainActor]
    )
    func projector(_ mode: SampleMode) async throws {
        try await withSample("projector", mode) { ada, bob in
            bob.tell("load \(TestFilm.path)")
            ada.tell("start The curator")
            for peer in [ada, bob] { try await peer.hears("audience 2") }
            ada.tell("resume")
            try await bob.expect("playing")
            ada.tell("intermission")
            try await bob.expect("rate local 0.0")
            ada.tell("chapter 31.5")
            try await bob.expect("jump local 31.")
            bob.tell("caption Questions & answers")
            try await ada.expect("caption Questions & answers")
            bob.tell("end")
            for peer in [ada, bob] {
                try await peer.expect("session ended")
                // The other participant may appear before the subscription is released, but not this one.
                #expect(peer.lines.contains { $0.hasPrefix("initial audience") })
                #expect(!peer.lines.contains("initial audience 2"))
            }
        }
    }

    @Test("a published property follows screen capture", arguments: [SampleMode.swift5, .swift6])
    func screenCapture(_ mode: SampleMode) async throws {
        let folder = try makeSampleFolder()
        defer { try? FileManager.default.removeItem(atPath: folder) }
        try #require(mkfifo("\(folder)/dump", 0o600) == 0)
        // Opening a FIFO for both reading and writing does not block. Closing it ends the reader.
        let descriptor = open("\(folder)/dump", O_RDWR | O_CLOEXEC)
        try #require(descriptor >= 0)
        defer { close(descriptor) }
        let pipeWire = FileHandle(fileDescriptor: descriptor)

        try await withSample("kiosk", mode) { kiosk, _ in
            kiosk.tell("monitor \(folder)/dump")
            try await kiosk.expect("masked false")
            try pipeWire.write(contentsOf: Data(Self.captureStarted.utf8))
            try await kiosk.expect("masked true")
            try pipeWire.write(contentsOf: Data(Self.captureStopped.utf8))
            try await kiosk.expect("masked false")
        }
    }

    /// Output of `pw-dump` for a compositor, a recorder and the link between them.
    private static let captureStarted = """
        [ { "id": 33, "type": "PipeWire:Interface:Node", "info": { "state": "running", "props": {
            "media.class": "Video/Source", "node.name": "gnome-shell", "object.id": 33 } } },
          { "id": 34, "type": "PipeWire:Interface:Node", "info": { "state": "running", "props": {
            "media.class": "Stream/Input/Video", "node.name": "obs", "object.id": 34 } } } ]
        [ { "id": 39, "type": "PipeWire:Interface:Link", "info": { "output-node-id": 33,
            "input-node-id": 34, "state": "active", "error": null } } ]

        """

    private static let captureStopped = #"[ { "id": 39, "info": null } ]"# + "\n"

    private static let sources = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appendingPathComponent("Sources").path

    @Test("a client of Huddle alone cannot import Combine", arguments: [false, true])
    func consumer(_ hasAllModules: Bool) throws {
        let folder = try makeSampleFolder()
        defer { try? FileManager.default.removeItem(atPath: folder) }
        // A clean build of such a client has only Huddle and its dependencies. Once GroupActivities
        // is built too, all modules share one folder and `canImport` finds Combine.
        let modules = Peer.products.appendingPathComponent("Modules").path
        for name in try FileManager.default.contentsOfDirectory(atPath: modules) {
            let isDependency = [
                "Mesh", "MessageCoding.", "Huddle.", "HuddleClient.", "HuddleStorage.",
            ].contains(where: name.hasPrefix)
            guard hasAllModules || isDependency else { continue }
            try FileManager.default.createSymbolicLink(
                atPath: "\(folder)/\(name)",
                withDestinationPath: "\(modules)/\(name)"
            )
        }
        let client = """
            import Huddle
            let policy = PartitionPolicy.available
            #if canImport(Combine)
            #error("there is a Combine")
            #endif
            """
        try client.write(toFile: "\(folder)/client.swift", atomically: false, encoding: .utf8)
        let compiler = Process()
        compiler.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        compiler.arguments = [
            "swiftc", "-typecheck", "-I", folder, "-I", "\(Self.sources)/System/CSodium", "-Xcc",
            "-fmodule-map-file=\(Peer.products.path)/CLinux.build/module.modulemap", "-Xcc",
            "-fmodule-map-file=\(Peer.products.path)/CConcurrency.build/module.modulemap",
            "\(folder)/client.swift",
        ]
        let output = Pipe()
        compiler.standardError = output
        try compiler.run()
        let diagnostics = String(
            decoding: output.fileHandleForReading.readDataToEndOfFile(),
            as: UTF8.self
        )
        compiler.waitUntilExit()
        #expect(diagnostics.contains("there is a Combine") == hasAllModules, "\(diagnostics)")
        #expect((compiler.terminationStatus == 0) != hasAllModules, "\(diagnostics)")
    }
}
