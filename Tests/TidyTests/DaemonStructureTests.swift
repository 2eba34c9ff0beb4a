import Testing

@Suite("The daemon's structure") struct DaemonStructureTests {
    @Test("the services wait only on the node's clock") func clock() {
        let files = SourceTree.sources.filter { $0.module == "HuddleDaemon" }
        #expect(files.count > 20)
        for file in files {
            for hit in file.hits(
                of:
                    /Task\.sleep|\b(System|Continuous|Suspending)Clock\b|\b(u|nano)sleep\b|Thread\.|Dispatch/
            ) {
                Issue.record("a simulation cannot drive this: \(hit)")
            }
        }
    }

    @Test(
        "the node and the control server have at most 15 fields",
        arguments: [
            "Sources/API/Huddle/Node.swift", "Sources/CLI/HuddleControl/ControlServer.swift",
        ]
    )
    func fields(path: String) {
        let lines = SourceTree.text(path).split(separator: "\n").map(String.init)
        let fields = lines.filter {
            !$0.holds("static ") && $0.wholeMatch(of: /\s{4}([\w()]+ )*(let|var) \w+[^{]*/) != nil
        }
        #expect((5...15).contains(fields.count), "\(fields)")
    }
}
