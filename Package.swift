// swift-tools-version: 6.3
import PackageDescription

let language: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// The language settings every target shares.
let common: [SwiftSetting] =
    language + [
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
        .enableExperimentalFeature("Lifetimes"),
    ]

/// What AVFoundation has of them: where `async` functions stay with their caller, a class on the main actor
/// could not write one for a protocol's requirement as it does on Apple's systems.
let classic = language

/// The settings of the sources; tests leave strict memory safety out, since there
/// `array.span.bytes` counts as unsafe.
let house = common + [.strictMemorySafety()]

/// A library target of the house; `dependencies` are the only modules it may import.
func layer(
    _ folder: String,
    _ dependencies: [Target.Dependency] = [],
    _ settings: [SwiftSetting] = house
) -> Target {
    .target(
        name: String(folder.split(separator: "/")[1]),
        dependencies: dependencies,
        path: "Sources/\(folder)",
        swiftSettings: settings
    )
}

/// A test target; it may reach every module it names.
///
/// `files` are folders of data that its tests open where they stand.
func tests(_ name: String, _ dependencies: [Target.Dependency], files: [String] = []) -> Target {
    .testTarget(
        name: name,
        dependencies: dependencies + ["TestSupport"],
        exclude: files,
        swiftSettings: common
    )
}

/// The sample SharePlay programs in one language mode, built without this package's settings.
func samples(_ mode: String, _ settings: [SwiftSetting] = []) -> Target {
    .executableTarget(
        name: "Samples\(mode)",
        dependencies: ["AVFoundation", "GroupActivities", "HuddleMedia"],
        path: "Tests/Samples/\(mode)",
        swiftSettings: settings
    )
}

let package = Package(
    name: "huddle",
    products: [
        .library(name: "Huddle", targets: ["Huddle"]),
        .library(name: "Combine", targets: ["Combine"]),
        .library(name: "GroupActivities", targets: ["GroupActivities"]),
        .library(name: "CoreTransferable", targets: ["CoreTransferable"]),
        .library(name: "HuddleTesting", targets: ["HuddleTesting"]),
        .library(name: "HuddleMedia", targets: ["HuddleMedia"]),
        .library(name: "HuddleSQLite", targets: ["HuddleSQLite"]),
        .library(name: "AVFoundation", targets: ["AVFoundation"]),
        .executable(name: "huddle", targets: ["HuddleCommand"]),
    ],
    targets: [
        // C libraries.
        .systemLibrary(
            name: "CSodium",
            path: "Sources/System/CSodium",
            pkgConfig: "libsodium",
            providers: [.apt(["libsodium-dev"])]
        ),
        .target(name: "CLinux", path: "Sources/System/CLinux"),
        .target(name: "CConcurrency", path: "Sources/System/CConcurrency"),
        // Without `pkgConfig`, which would warn library users about packages that only the CLI needs.
        .systemLibrary(name: "CQREncode", path: "Sources/System/CQREncode"),
        .systemLibrary(name: "CMicrohttpd", path: "Sources/System/CMicrohttpd"),
        .systemLibrary(name: "CArchive", path: "Sources/System/CArchive"),
        .systemLibrary(name: "CText", path: "Sources/System/CText"),
        .systemLibrary(name: "CGnuTLS", path: "Sources/System/CGnuTLS"),
        .target(name: "CWebAssets", path: "Sources/CLI/CWebAssets", exclude: ["Page"]),
        .systemLibrary(name: "CSystemd", path: "Sources/System/CSystemd"),
        .systemLibrary(name: "CSQLite", path: "Sources/System/CSQLite"),
        .target(name: "CBuildInfo", path: "Sources/System/CBuildInfo"),

        // The sans-IO core: arrows point only downward.
        layer("Core/MeshWire", ["CSodium"]),
        layer("Core/MeshCrypto", ["CSodium", "MeshWire"]),
        layer("Core/MeshTransport", ["MeshCrypto", "MeshWire"]),
        layer("Core/MeshConsensus", ["MeshWire"]),
        layer("Core/MeshTimeline", ["MeshWire"]),
        layer("Core/MeshSession", ["MeshConsensus", "MeshTimeline", "MeshWire"]),
        layer("Core/MeshContent", ["MeshWire"]),
        layer("Core/MeshPlayback", ["MeshTimeline", "MeshWire"]),
        layer("Core/MeshMessaging", ["MeshTransport", "MeshSession", "MeshWire"]),
        layer(
            "Core/MeshEngine",
            [
                "MeshMessaging", "MeshContent",
                "MeshTransport", "MeshConsensus", "MeshSession", "MeshPlayback", "MeshCrypto",
                "MeshTimeline", "MeshWire",
            ]
        ),
        layer("Core/MeshFaults", ["MeshWire"]),
        layer("Core/MessageCoding", ["MeshWire"]),
        layer(
            "Lab/MeshSimulator",
            [
                "MeshMessaging", "MeshContent",
                "MeshEngine", "MeshFaults", "MeshTransport", "MeshConsensus", "MeshSession",
                "MeshPlayback", "MeshCrypto", "MeshTimeline", "MeshWire",
            ]
        ),
        layer(
            "Lab/MeshScenarios",
            [
                "MeshSimulator", "MeshEngine", "MeshMessaging", "MeshFaults", "MeshConsensus",
                "MeshSession", "MeshWire",
            ]
        ),

        // What touches the machine.
        layer("System/MeshStore", ["CLinux", "MeshCrypto", "MeshContent", "MeshWire"]),
        layer("System/MeshNet", ["CLinux", "MeshWire"]),
        layer(
            "System/HuddleStorage",
            [
                "MeshConsensus", "MeshCrypto", "MeshEngine", "MeshNet", "MeshSession", "MeshStore",
                "MeshTransport", "MeshWire",
            ]
        ),
        layer("System/HuddleClient", ["MeshNet", "MeshWire"]),
        layer(
            "API/Huddle",
            [
                "HuddleClient", "HuddleStorage", "CConcurrency", "MeshMessaging",
                "MeshEngine", "MeshNet", "MeshStore", "MeshFaults", "MeshTransport",
                "MeshConsensus", "MeshSession", "MeshContent", "MeshPlayback", "MeshCrypto",
                "MeshTimeline", "MeshWire", "MessageCoding",
            ]
        ),
        layer(
            "API/HuddleSQLite",
            ["HuddleStorage", "CSQLite", "Huddle", "MeshConsensus", "MeshStore"]
        ),
        layer("CLI/HuddleText", ["CText"]),
        layer(
            "CLI/HuddleConsole",
            ["HuddleClient", "HuddleText", "Huddle", "MeshNet", "MeshWire"]
        ),
        layer(
            "CLI/HuddleDesktop",
            ["CSystemd", "HuddleConsole", "HuddleMedia", "MeshNet", "MeshTimeline", "MeshWire"]
        ),
        layer(
            "Lab/HuddleMeasurement",
            [
                "HuddleClient", "Huddle", "MeshEngine", "MeshFaults", "MeshNet", "MeshTransport",
                "MeshWire",
            ]
        ),
        layer(
            "CLI/HuddleDaemon",
            [
                "HuddleStorage", "HuddleClient", "HuddleMeasurement", "HuddleText",
                "Huddle", "GroupActivities", "MeshEngine", "MeshFaults", "MeshNet", "MeshTransport",
                "MeshCrypto", "MeshStore", "MeshContent", "MessageCoding", "MeshWire",
            ]
        ),
        layer(
            "CLI/HuddleControl",
            [
                "HuddleClient", "HuddleDaemon", "HuddleMeasurement", "Huddle", "MeshCrypto",
                "MeshNet", "MeshStore",
                "MeshWire",
            ]
        ),
        layer(
            "CLI/HuddleWeb",
            [
                "HuddleClient", "CGnuTLS", "CMicrohttpd", "CQREncode", "CWebAssets",
                "HuddleControl", "Huddle",
                "HuddleConsole", "HuddleMedia", "MeshPlayback", "MeshTimeline", "MeshContent",
                "MeshCrypto", "MeshEngine", "MeshNet", "MeshStore", "MeshWire", "CArchive",
                "HuddleText",
            ]
        ),
        layer(
            "Lab/HuddleLab",
            [
                "HuddleClient", "HuddleStorage", "HuddleMeasurement",
                "HuddleConsole", "HuddleControl", "HuddleSQLite", "HuddleTesting", "Huddle",
                "MeshEngine", "MeshSimulator",
                "MeshFaults", "MeshNet", "MeshStore", "MeshWire",
            ]
        ),
        layer(
            "Lab/DaemonSimulator",
            [
                "HuddleClient", "HuddleStorage", "HuddleControl", "HuddleTesting", "Huddle",
                "MeshCrypto", "MeshFaults", "MeshStore",
                "MeshSimulator", "MeshWire",
            ]
        ),
        layer(
            "Lab/HuddleBench",
            [
                "HuddleClient", "HuddleMeasurement",
                "HuddleLab", "HuddleConsole", "HuddleControl", "Huddle", "HuddleMedia",
                "HuddleSQLite",
                "GroupActivities", "MeshSimulator", "MeshEngine", "MeshFaults", "MeshNet",
                "MeshTransport", "MeshCrypto", "MessageCoding", "MeshWire",
            ]
        ),
        .executableTarget(
            name: "BenchPeer",
            dependencies: ["Huddle", "MeshConsensus", "MeshEngine", "MeshTransport", "MeshWire"],
            path: "Sources/Lab/BenchPeer",
            swiftSettings: house
        ),
        .executableTarget(
            name: "HuddleCommand",
            dependencies: [
                "HuddleClient", "HuddleStorage", "HuddleBench", "HuddleLab", "HuddleControl",
                "HuddleConsole",
                "Huddle", "HuddleMedia", "GroupActivities", "MeshSimulator", "MeshEngine",
                "MeshFaults", "MeshNet", "MeshStore", "MeshTransport", "MeshConsensus",
                "MeshSession", "MeshPlayback", "MeshCrypto", "MessageCoding", "MeshTimeline",
                "MeshWire",
                "HuddleDesktop", "HuddleSQLite", "HuddleWeb", "MeshContent", "CBuildInfo",
                "HuddleMeasurement", "MeshScenarios", "DaemonSimulator", "HuddleText",
            ],
            path: "Sources/CLI/HuddleCommand",
            swiftSettings: house
        ),

        // What the machine shows and plays.
        layer(
            "API/HuddleMedia",
            [
                "HuddleClient", "Huddle", "MeshPlayback", "MeshNet", "MeshStore", "MeshTimeline",
                "MeshWire",
            ]
        ),

        // Apple's names; nothing above imports them.
        layer("Apple/Combine"),
        layer("Apple/CoreTransferable"),
        layer(
            "Apple/GroupActivities",
            ["Huddle", "Combine", "CoreTransferable", "MessageCoding", "MeshWire"]
        ),
        layer(
            "Apple/AVFoundation",
            [
                "GroupActivities", "HuddleMedia", "Huddle", "Combine", "MeshPlayback", "MeshStore",
                "MeshTimeline", "MeshWire",
            ],
            classic + [.strictMemorySafety()]
        ),

        // Several participants in one process, for the tests of those who use the package.
        layer(
            "API/HuddleTesting",
            [
                "HuddleStorage", "CConcurrency", "Huddle", "MeshNet", "MeshFaults", "MeshCrypto",
                "MeshWire",
            ]
        ),

        // Small programs, each run by a test; they use what everybody may.
        .executableTarget(
            name: "SharedCanvas",
            dependencies: ["GroupActivities", "Huddle"],
            path: "Sources/Examples/SharedCanvas"
        ),
        .executableTarget(
            name: "TurnGame",
            dependencies: ["GroupActivities", "Huddle"],
            path: "Sources/Examples/TurnGame"
        ),
        .executableTarget(
            name: "CoinRush",
            dependencies: ["Huddle"],
            path: "Sources/Examples/CoinRush"
        ),
        .executableTarget(
            name: "TicketOffice",
            dependencies: ["Huddle"],
            path: "Sources/Examples/TicketOffice"
        ),

        // Tests.
        .target(
            name: "TestSupport",
            dependencies: ["MeshWire"],
            path: "Tests/TestSupport",
            swiftSettings: common
        ),
        .target(
            name: "PlaybackHarness",
            dependencies: [
                "MeshSimulator", "MeshEngine", "MeshMessaging", "MeshConsensus", "MeshSession",
                "MeshPlayback", "MeshTimeline", "MeshWire",
            ],
            path: "Tests/PlaybackHarness",
            swiftSettings: common
        ),
        tests("MeshWireTests", ["MeshWire"]),
        tests("MeshCryptoTests", ["MeshCrypto", "MeshWire"]),
        tests("MeshTransportTests", ["MeshTransport", "MeshCrypto", "MeshFaults", "MeshWire"]),
        tests("MeshConsensusTests", ["MeshConsensus", "MeshFaults", "MeshWire"]),
        tests("MeshSessionTests", ["MeshSession", "MeshConsensus", "MeshTimeline", "MeshWire"]),
        tests("MeshContentTests", ["MeshContent", "MeshFaults", "MeshWire"]),
        tests(
            "MeshPlaybackTests",
            [
                "MeshPlayback", "PlaybackHarness", "MeshFaults", "MeshSession", "MeshTimeline",
                "MeshWire",
            ]
        ),
        tests(
            "MeshEngineTests",
            [
                "MeshEngine", "MeshTransport", "MeshConsensus", "MeshSession", "MeshContent",
                "MeshPlayback", "MeshCrypto", "MeshFaults", "MeshMessaging", "MeshTimeline",
                "MeshWire",
            ]
        ),
        tests("MeshFaultsTests", ["MeshFaults", "MeshWire"]),
        tests("MessageCodingTests", ["MessageCoding", "MeshCrypto", "MeshWire"]),
        tests(
            "MeshSimulatorTests",
            [
                "PlaybackHarness",
                "MeshSimulator", "MeshEngine", "MeshFaults", "MeshTransport", "MeshConsensus",
                "MeshSession", "MeshPlayback", "MeshCrypto", "MeshMessaging", "MeshTimeline",
                "MeshWire",
            ]
        ),
        tests(
            "ScenarioTests",
            ["MeshScenarios", "MeshSimulator"],
            files: ["Scenarios", "Scripts"]
        ),
        tests("MeshStoreTests", ["MeshStore", "MeshContent", "MeshCrypto", "MeshWire"]),
        tests("MeshNetTests", ["MeshNet", "CLinux", "MeshWire"]),
        tests(
            "HuddleTests",
            [
                "HuddleSQLite", "HuddleClient", "HuddleStorage", "Huddle", "MeshEngine", "MeshNet",
                "MeshStore",
                "MeshTransport", "MeshSession",
                "MeshConsensus", "MeshContent", "MeshCrypto", "MeshFaults", "MeshMessaging",
                "MeshWire",
            ]
        ),
        tests(
            "CommandTests",
            [
                "HuddleClient", "HuddleBench", "HuddleControl", "HuddleConsole", "HuddleSQLite",
                "HuddleWeb",
                "HuddleMeasurement", "HuddleLab", "HuddleDaemon", "HuddleText",
                "HuddleCommand", "HuddleMedia", "Huddle", "MeshNet", "MeshFaults", "MeshTransport",
                "MeshCrypto", "MeshPlayback", "MeshTimeline", "MeshWire",
            ],
            files: ["Browser", "FormatTwo", "FormatFive", "Hunts"]
        ),
        // A SharePlay program as others write them, which the tests run as processes of their own.
        .executableTarget(
            name: "SharePlayPeer",
            dependencies: ["GroupActivities", "Huddle", "MeshFaults"],
            path: "Tests/SharePlayPeer"
        ),
        // A program beside `huddle up`, for Tests/Programs.
        .executableTarget(
            name: "RoomProgram",
            dependencies: ["GroupActivities", "Huddle"],
            path: "Tests/RoomProgram"
        ),
        // Another such program, with types of its own by the same names.
        .executableTarget(
            name: "SharePlayStranger",
            dependencies: ["GroupActivities", "Huddle"],
            path: "Tests/SharePlayStranger"
        ),
        samples("Swift5", [.swiftLanguageMode(.v5)]),
        samples("Swift6"),
        samples("MainActor", [.defaultIsolation(MainActor.self)]),
        tests(
            "GroupActivitiesTests",
            [
                "SharePlayPeer", "SharePlayStranger", "HuddleCommand", "SamplesSwift5",
                "SamplesSwift6", "SamplesMainActor", "SharedCanvas", "TurnGame", "HuddleMedia",
                "Huddle",
            ]
        ),
        tests(
            "HuddleTestingTests",
            [
                "HuddleTesting", "GroupActivities", "Huddle", "MeshEngine", "MeshFaults",
                "MeshMessaging", "MeshSession", "MeshStore", "MeshTransport", "MeshWire",
                "CoinRush", "DaemonSimulator",
            ]
        ),
        tests("ApplicationTests", ["HuddleTesting", "Huddle", "MeshWire", "TicketOffice"]),
        tests(
            "DaemonTests",
            [
                "HuddleClient", "DaemonSimulator", "HuddleControl", "HuddleTesting", "Huddle",
                "MeshCrypto",
                "MeshFaults",
            ]
        ),
        tests("ManualTests", ["Huddle", "GroupActivities", "HuddleSQLite", "HuddleTesting"]),
        tests(
            "HuddleMediaTests",
            [
                "HuddleMedia", "Huddle", "MeshPlayback", "MeshNet", "MeshStore", "MeshTimeline",
                "MeshWire", "HuddleText",
            ]
        ),
        tests(
            "AVFoundationTests",
            [
                "AVFoundation", "GroupActivities", "Combine", "HuddleTesting", "Huddle",
                "MeshPlayback", "MeshTimeline", "MeshWire",
            ]
        ),
        tests("CombineTests", ["Combine"]),
        tests("CoreTransferableTests", ["CoreTransferable"]),
        // A client as most are: in Swift 5 language mode, without our settings.
        .testTarget(
            name: "CombineClientTests",
            dependencies: ["Combine", "CoreTransferable"],
            swiftSettings: [.swiftLanguageMode(.v5)]
        ),
        tests("TidyTests", []),
    ]
)

// There are three builds: an ordinary debug build, the shipped release build, and the checked build,
// which is a release build with HUDDLE_CHECKED=1.

/// Adds compiler flags to the release build of the selected targets.
@MainActor
func addReleaseFlags(_ flags: [String], where isSelected: (Target) -> Bool) {
    for target in package.targets where target.type != .system && isSelected(target) {
        let setting: SwiftSetting = .unsafeFlags(flags, .when(configuration: .release))
        target.swiftSettings = (target.swiftSettings ?? []) + [setting]
    }
}

if Context.environment["HUDDLE_CHECKED"] == "1" {
    // Every module keeps its assertions and exclusivity checks. Optimizing takes two thirds of a
    // module's build time, so it is limited to those in which simulations spend their time.
    let optimized: Set<String> = [
        "MeshWire", "MeshCrypto", "MeshTransport", "MeshConsensus", "MeshConsensusTests",
        "MeshSession", "MeshPlayback", "MeshEngine", "MeshFaults", "MeshSimulator", "MeshNet",
        "MessageCoding", "MeshTimeline", "MeshMessaging", "MeshContent", "PlaybackHarness",
        "Huddle", "HuddleTesting", "HuddleClient", "HuddleDaemon",
    ]
    addReleaseFlags(["-assert-config", "Debug"]) { optimized.contains($0.name) }
    addReleaseFlags(["-Onone"]) { !optimized.contains($0.name) }
} else {
    // Run-time exclusivity checks would cost a sixth of a round trip.
    addReleaseFlags(["-enforce-exclusivity=unchecked"]) { $0.path?.hasPrefix("Sources/") == true }

    // The packet path is many small functions in several modules. These flags let LLVM inline across
    // the files of a module, and keep the compiler from copying each large struct that an inlined
    // initializer makes. Together they save a tenth of a round trip's instructions.
    let packetPath: Set<String> = [
        "MeshWire", "MeshCrypto", "MeshTransport", "MeshMessaging", "MeshEngine", "MeshNet",
        "Huddle", "HuddleClient",
    ]
    let inlining: [String] = [
        "-Xfrontend", "-enable-single-module-llvm-emission", "-Xllvm", "-inline-threshold=1200",
        "-Xfrontend", "-disable-aggressive-reg2mem",
    ]
    addReleaseFlags(inlining) { packetPath.contains($0.name) }
}

// HUDDLE_SYMBOL_GRAPHS=FOLDER emits DocC's input. With internal symbols, all comments' links are checked.
if let folder = Context.environment["HUDDLE_SYMBOL_GRAPHS"] {
    let flags: [String] = [
        "-emit-symbol-graph", "-emit-symbol-graph-dir", folder,
        "-symbol-graph-minimum-access-level", "internal", "-symbol-graph-skip-synthesized-members",
    ]
    addReleaseFlags(flags) {
        guard let path = $0.path else { return false }
        return path.hasPrefix("Sources/") && !path.hasPrefix("Sources/Examples/")
    }
}

// SwiftPM links all tests into one executable, so `swift test --filter` builds the whole package.
// HUDDLE_TEST_TARGETS=A,B reduces the package to those targets and their dependencies.
if let selection = Context.environment["HUDDLE_TEST_TARGETS"], !selection.isEmpty {
    var needed: Set<String> = []
    var pending: [String] = selection.split(separator: ",").map(String.init)
    while let name = pending.popLast() {
        guard needed.insert(name).inserted else { continue }
        let dependencies = package.targets.first { $0.name == name }?.dependencies ?? []
        for case .byNameItem(let dependency, _) in dependencies { pending.append(dependency) }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    package.products.removeAll { $0.name != "huddle" || !needed.contains("HuddleCommand") }
}
