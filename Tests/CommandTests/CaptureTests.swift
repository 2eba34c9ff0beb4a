import Foundation
import TestSupport
import Testing

@Suite("Packet captures", .sideBySide, .enabled(if: TestFilm.find("tshark") != nil, "needs tshark"))
struct CaptureTests {
    private static let dissector = URL(filePath: #filePath).appending(
        path: "../../../Tools/packaging/huddle.lua"
    ).standardized.path

    /// Defines `show FILE FILTER [OPTION...]`, with the dissector where `Tools/install` puts it.
    private static let functions = """
        mkdir -p .local/lib/wireshark/plugins; cp '\(dissector)' .local/lib/wireshark/plugins
        show() { tshark -r "$1" -Y "$2" "${@:3}" 2>/dev/null; }
        broken='!huddle || _ws.malformed || _ws.lua.error || _ws.expert.severity >= warning'
        """

    @Test("a lab capture has decrypted frames and verdicts, and changes no result")
    func lab() throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            """
            \(Self.functions)
            echo '{ duration: "5s", nodes: ["a/", "b"], links: [{ delay: "30ms", loss: "10%", rate: "1Mbit/s", queue: "9pkt" }],
              workload: [{ kind: "stream", lane: "reliable", rate: "100/s" }, { kind: "stream", size: "3kB" },
                         { kind: "bulk", bytes: "200kB" }],
              timeline: [{ at: "3s", fault: "partition", shape: "halves", for: "0.2s" }, { at: "5s", fault: "leave", node: "b" }] }' >x.json5
            huddle lab run x.json5 --out plain >&2; huddle lab run x.json5 --out out --pcap >&2
            cmp plain/result.json out/result.json
            for file in out/a%2F.pcapng out/b.pcapng; do test -z "$(show $file "$broken" -o ip.check_checksum:TRUE)"; done
            show out/b.pcapng 'huddle.verdict != "sent"' -T fields -e huddle.verdict | cut -d' ' -f1 | sort -u | xargs
            show out/b.pcapng 'huddle.verdict == "lost"' -T fields -e huddle.frame | tr , '\\n' | sort -u | xargs
            show out/a%2F.pcapng 'huddle.verdict == "sent"' -T fields -e huddle.frame | tr , '\\n' | sort -u | xargs
            """
        ).split(separator: "\n")
        #expect(output[0] == "blocked delivered lost overflowed")
        for frames in output[1...2] {
            #expect(
                Set(frames.split(separator: " ")).isSuperset(of: [
                    "ACK", "MESSAGE", "FAST", "CONTROL",
                ])
            )
        }
    }

    @Test(
        "a live capture shows headers and no frames",
        .enabled(if: Lan.isAvailable && TestFilm.find("tcpdump") != nil)
    )
    func live() throws {
        let output = try Lan.run(
            """
            \(Self.functions)
            host ada 10.1.0.1; host bob 10.1.0.2
            tcpdump -Z root --immediate-mode -Ui lan -w - udp >live.pcap 2>log &
            eventually 'grep listening log'
            room --code ada bob
            on ada values set k "$(seq 2000)" >&2
            eventually '[ -n "$(show live.pcap "huddle.counter > 20")" ]'
            kill $!; wait $! || true
            test -z "$(show live.pcap "$broken || huddle.frame")"
            show live.pcap huddle -T fields -e _ws.col.Info | cut -d' ' -f1 | sort -u | xargs
            """
        )
        #expect(
            Set(output.split(whereSeparator: \.isWhitespace)).isSuperset(of: [
                "HELLO", "HS1", "HS2", "HS3", "DATA", "BEACON",
            ]),
            "\(output)"
        )
    }
}
