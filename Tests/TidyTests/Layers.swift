/// The layers of the package: who may import whom, and what else each may hold.
///
/// The table of the overview's chapter; `Package.swift` says the same to the compiler, and this
/// says it to the reader of a change.
enum Layers {
    /// For each module the modules of the package that it may import.
    static let imports: [String: Set<String>] = [
        "CArchive": [],
        "CBuildInfo": [],
        "CGnuTLS": [],
        "CWebAssets": [],
        "HuddleWeb": [
            "HuddleClient", "CGnuTLS", "CMicrohttpd", "CQREncode", "CWebAssets", "HuddleConsole",
            "HuddleControl",
            "HuddleMedia", "Huddle", "MeshPlayback", "MeshTimeline", "MeshContent", "MeshCrypto",
            "MeshEngine", "MeshNet", "MeshStore", "MeshWire", "CArchive", "HuddleText",
        ],
        "CLinux": [],
        "CMicrohttpd": [],
        "CQREncode": [],
        "CSodium": [],
        "CSQLite": [],
        "CSystemd": [],
        "CText": [],
        "HuddleText": ["CText"],
        "HuddleDesktop": [
            "CSystemd", "HuddleConsole", "HuddleMedia", "MeshNet", "MeshTimeline", "MeshWire",
        ],
        "HuddleSQLite": ["HuddleStorage", "CSQLite", "Huddle", "MeshConsensus", "MeshStore"],
        "MeshWire": ["CSodium"],
        "MeshCrypto": ["CSodium", "MeshWire"],
        "MeshTransport": ["MeshCrypto", "MeshWire"],
        "MeshConsensus": ["MeshWire"],
        "MeshTimeline": ["MeshWire"],
        "MeshSession": ["MeshConsensus", "MeshTimeline", "MeshWire"],
        "MeshContent": ["MeshWire"],
        "MeshPlayback": ["MeshTimeline", "MeshWire"],
        "MeshMessaging": ["MeshTransport", "MeshSession", "MeshWire"],
        "MeshEngine": [
            "MeshMessaging", "MeshCrypto", "MeshTransport", "MeshConsensus", "MeshSession",
            "MeshContent",
            "MeshPlayback", "MeshTimeline", "MeshWire",
        ],
        "MeshFaults": ["MeshWire"],
        "MessageCoding": ["MeshWire"],
        "MeshSimulator": [
            "MeshEngine", "MeshFaults", "MeshCrypto", "MeshTransport", "MeshConsensus",
            "MeshSession", "MeshContent", "MeshPlayback", "MeshMessaging", "MeshTimeline",
            "MeshWire",
        ],
        "MeshScenarios": [
            "MeshSimulator", "MeshEngine", "MeshMessaging", "MeshFaults", "MeshConsensus",
            "MeshSession", "MeshWire",
        ],
        "MeshStore": ["CLinux", "MeshCrypto", "MeshContent", "MeshWire"],
        "MeshNet": ["CLinux", "MeshWire"],
        "HuddleStorage": [
            "MeshConsensus", "MeshCrypto", "MeshEngine", "MeshNet", "MeshSession", "MeshStore",
            "MeshTransport", "MeshWire",
        ],
        "HuddleClient": ["MeshNet", "MeshWire"],
        "Huddle": [
            "HuddleClient", "HuddleStorage", "MeshEngine", "MeshNet", "MeshStore", "MeshFaults",
            "MeshCrypto", "MeshTransport",
            "MeshConsensus", "MeshSession", "MeshContent", "MeshPlayback", "MessageCoding",
            "MeshMessaging", "MeshTimeline", "MeshWire", "CConcurrency",
        ],
        "HuddleConsole": ["HuddleClient", "HuddleText", "Huddle", "MeshNet", "MeshWire"],
        "HuddleMeasurement": [
            "HuddleClient", "Huddle", "MeshEngine", "MeshFaults", "MeshNet", "MeshTransport",
            "MeshWire",
        ],
        "HuddleControl": [
            "HuddleClient", "HuddleDaemon", "HuddleMeasurement", "Huddle", "MeshCrypto", "MeshNet",
            "MeshStore",
            "MeshWire",
        ],
        "HuddleDaemon": [
            "HuddleStorage", "HuddleClient", "HuddleMeasurement", "HuddleText",
            "Huddle", "GroupActivities", "MeshEngine", "MeshFaults", "MeshNet", "MeshTransport",
            "MeshCrypto", "MeshStore", "MeshContent", "MessageCoding", "MeshWire",
        ],
        "HuddleLab": [
            "HuddleClient", "HuddleStorage", "HuddleMeasurement",
            "HuddleConsole", "HuddleControl", "HuddleSQLite", "HuddleTesting", "Huddle",
            "MeshEngine", "MeshFaults", "MeshSimulator",
            "MeshNet", "MeshStore", "MeshWire",
        ],
        "DaemonSimulator": [
            "HuddleClient", "HuddleStorage", "HuddleControl", "HuddleTesting", "Huddle",
            "MeshCrypto", "MeshFaults", "MeshStore",
            "MeshSimulator", "MeshWire",
        ],
        "HuddleBench": [
            "HuddleClient", "HuddleMeasurement",
            "HuddleLab", "HuddleConsole", "HuddleControl", "Huddle", "HuddleMedia", "HuddleSQLite",
            "GroupActivities", "MeshSimulator", "MeshEngine", "MeshFaults", "MeshNet",
            "MeshTransport", "MeshCrypto", "MessageCoding", "MeshWire",
        ],
        "BenchPeer": ["Huddle", "MeshConsensus", "MeshEngine", "MeshTransport", "MeshWire"],
        "HuddleCommand": [
            "HuddleClient", "HuddleStorage", "HuddleBench", "HuddleLab", "HuddleControl",
            "HuddleConsole",
            "Huddle", "HuddleMedia", "GroupActivities", "MeshSimulator", "MeshEngine", "MeshNet",
            "MeshStore", "MeshFaults", "HuddleDesktop", "HuddleSQLite", "HuddleWeb", "CBuildInfo",
            "HuddleMeasurement", "MeshScenarios", "DaemonSimulator", "HuddleText",
            "MeshCrypto", "MeshTransport", "MeshConsensus", "MeshSession", "MeshContent",
            "MeshPlayback", "MessageCoding", "MeshTimeline", "MeshWire",
        ],
        "HuddleMedia": [
            "HuddleClient", "Huddle", "MeshPlayback", "MeshNet", "MeshStore", "MeshTimeline",
            "MeshWire",
        ],
        "Examples": ["GroupActivities", "Huddle"],
        "Combine": [],
        "GroupActivities": ["Huddle", "Combine", "CoreTransferable", "MessageCoding", "MeshWire"],
        "CoreTransferable": [],
        "AVFoundation": [
            "MeshStore", "GroupActivities", "HuddleMedia", "Huddle", "Combine", "MeshPlayback",
            "MeshTimeline",
            "MeshWire",
        ],
        "CConcurrency": [],
        "HuddleTesting": [
            "HuddleStorage", "CConcurrency", "Huddle", "MeshNet", "MeshFaults", "MeshCrypto",
            "MeshWire",
        ],
    ]

    /// For each module the modules of the system that it may import.
    static let foreignImports: [String: Set<String>] = [
        "MeshWire": ["Glibc"],
        "MeshSimulator": ["Synchronization"],
        "MeshNet": ["Glibc", "Synchronization"],
        "MeshStore": ["Glibc", "Synchronization"],
        "HuddleStorage": ["FoundationEssentials", "Synchronization"],
        "HuddleClient": ["FoundationEssentials"],
        "HuddleSQLite": ["Foundation", "Synchronization"],
        "MessageCoding": ["FoundationEssentials"],
        "Huddle": ["FoundationEssentials", "Observation", "Synchronization"],
        "HuddleConsole": ["Foundation", "Glibc", "Synchronization"],
        "HuddleText": ["Foundation", "Glibc"],
        "HuddleDesktop": ["Glibc", "Synchronization"],
        "HuddleWeb": ["Foundation", "Glibc", "Synchronization"],
        "HuddleLab": ["Foundation", "Glibc", "Synchronization"],
        "HuddleBench": ["Foundation", "Glibc", "Synchronization"],
        "DaemonSimulator": ["Foundation", "Synchronization"],
        "BenchPeer": ["Foundation"],
        "Examples": ["Foundation"],
        "HuddleDaemon": ["Foundation", "FoundationEssentials", "Synchronization"],
        "HuddleCommand": ["Foundation", "FoundationEssentials", "Glibc", "Synchronization"],
        "HuddleMedia": ["Foundation", "Observation", "Synchronization"],
        "Combine": ["Dispatch", "Foundation", "Synchronization"],
        "GroupActivities": ["Foundation", "Observation", "Synchronization"],
        "CoreTransferable": ["Foundation"],
        "AVFoundation": ["Dispatch", "Foundation", "Synchronization"],
        "HuddleTesting": ["Dispatch", "FoundationEssentials", "Synchronization"],
    ]

    /// The modules whose values only their arguments may decide.
    static let sansIO: Set<String> = [
        "MeshWire", "MeshCrypto", "MeshTransport", "MeshConsensus", "MeshSession", "MeshContent",
        "MeshPlayback", "MeshEngine", "MeshFaults", "MeshSimulator", "MessageCoding",
        "MeshTimeline", "MeshMessaging", "MeshScenarios",
    ]

    /// The files that may import a C library where their module's rule is one file, not all.
    static let wrappers: [String: Set<String>] = [
        "CConcurrency": [
            "Sources/API/HuddleTesting/GlobalJobs.swift", "Sources/API/Huddle/Streams/Wakeup.swift",
            "Sources/API/Huddle/Messaging/SharedReadQueue.swift",
        ],
        "CSodium": [
            "Sources/Core/MeshCrypto/Sodium.swift", "Sources/Core/MeshCrypto/SecretBytes.swift",
            "Sources/Core/MeshCrypto/AEGISCipher.swift", "Sources/Core/MeshWire/SipHash.swift",
        ],
        "Glibc": [
            "Sources/System/MeshNet/LinuxCalls.swift", "Sources/System/MeshStore/FileCalls.swift",
            "Sources/System/MeshStore/FilePath.swift", "Sources/Core/MeshWire/SocketAddress.swift",
            "Sources/System/MeshStore/FileAttributes.swift",
            "Sources/CLI/HuddleCommand/", "Sources/CLI/HuddleConsole/", "Sources/Lab/HuddleLab/",
            "Sources/Lab/HuddleBench/", "Sources/CLI/HuddleDesktop/", "Sources/CLI/HuddleWeb/",
            "Sources/CLI/HuddleText/",
        ],
    ]

    /// The files that may say `unsafe`; each is short and says why it is safe.
    static let unsafeFiles: Set<String> = [
        "Sources/Core/MeshWire/RawBytes.swift",
        "Sources/Core/MeshWire/InPlaceArray.swift",
        "Sources/Core/MeshWire/Ring.swift",
        "Sources/Core/MeshWire/ByteSink.swift",
        "Sources/Core/MeshWire/Queue.swift",
        "Sources/Core/MeshWire/SipHash.swift",
        "Sources/Core/MeshWire/SocketAddress.swift",
        "Sources/API/Huddle/Streams/Wakeup.swift",
        "Sources/API/Huddle/Streams/TaskID.swift",
        "Sources/Core/MeshCrypto/SecretBytes.swift",
        "Sources/Core/MeshCrypto/Sodium.swift",
        "Sources/Core/MeshCrypto/AEGISCipher.swift",
        "Sources/System/MeshNet/LinuxCalls.swift",
        "Sources/System/MeshNet/FrameRing.swift",
        "Sources/System/MeshNet/FileCallTrap.swift",
        "Sources/System/MeshNet/EventLoop+Executor.swift",
        "Sources/System/MeshStore/FileCalls.swift", "Sources/System/MeshStore/FilePath.swift",
        "Sources/System/MeshStore/FileAttributes.swift",
        "Sources/API/HuddleTesting/GlobalJobs.swift",
        "Sources/API/HuddleSQLite/SQLiteConnection.swift",
        // The command's own calls of the system: processes, signals, terminal.
        "Sources/CLI/HuddleConsole/Signals.swift",
        "Sources/CLI/HuddleConsole/SystemCalls.swift",
        "Sources/CLI/HuddleCommand/SourceCommit.swift",
        "Sources/CLI/HuddleWeb/HTTP/TLSCertificate.swift",
        "Sources/CLI/HuddleWeb/HTTP/HTTPServer.swift",
        "Sources/CLI/HuddleWeb/HTTP/OpenFile.swift",
        "Sources/CLI/HuddleWeb/Site/QRCode.swift",
        "Sources/CLI/HuddleWeb/Site/WebAsset.swift",
        "Sources/CLI/HuddleWeb/Site/ZipWriter.swift",
        "Sources/CLI/HuddleText/Charset.swift",
        "Sources/CLI/HuddleText/UTF8Locale.swift",
        "Sources/CLI/HuddleDesktop/Bus.swift",
        "Sources/CLI/HuddleDesktop/ServiceManager.swift",
    ]

    /// The folders and files whose declarations may be public.
    static let fronts: [String] = [
        "Sources/API/Huddle/",
        "Sources/Apple/Combine/",
        "Sources/Apple/GroupActivities/",
        "Sources/Apple/CoreTransferable/",
        "Sources/Apple/AVFoundation/",
        "Sources/API/HuddleTesting/",
        "Sources/API/HuddleMedia/",
        "Sources/API/HuddleSQLite/",
        "Sources/Core/MeshFaults/",
        "Sources/Lab/MeshSimulator/",
        // The values of the wire that the public API shows.
        "Sources/Core/MeshWire/Epoch.swift",
        "Sources/Core/MeshWire/Frame.swift",
        "Sources/Core/MeshWire/Identifiers.swift",
        "Sources/Core/MeshWire/Instant.swift",
        "Sources/Core/MeshWire/Limits.swift",
        "Sources/Core/MeshWire/Playback/ItemID.swift",
        "Sources/Core/MeshWire/Playback/SessionInstant.swift",
        "Sources/Core/MeshWire/Playback/SuspensionReason.swift",
        "Sources/Core/MeshWire/SocketAddress.swift",
        "Sources/Core/MeshWire/WireError.swift",
        // What a node is configured with and what its statistics are.
        "Sources/Core/MeshTransport/Connection/TransportConfiguration.swift",
        "Sources/Core/MeshTransport/Connection/TransportStatistics.swift",
        "Sources/Core/MeshTransport/Connection/TransportTypes.swift",
    ]
}
