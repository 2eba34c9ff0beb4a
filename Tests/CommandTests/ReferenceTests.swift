import Foundation
import TestSupport
import Testing

@testable import HuddleCommand

@Suite("Generated reference and completions", .sideBySide)
struct ReferenceTests {
    @Test("the manual's page is current; HUDDLE_REWRITE=1 updates it")
    func manual() throws {
        let path = #filePath.replacing(
            "Tests/CommandTests/ReferenceTests.swift",
            with: "Sources/API/Huddle/Huddle.docc/CommandLine.md"
        )
        let text = try Program.run(["help", "--format", "markdown"]).output
        if ProcessInfo.processInfo.environment["HUDDLE_REWRITE"] == "1" {
            try text.write(toFile: path, atomically: true, encoding: .utf8)
        }
        #expect(try String(contentsOfFile: path, encoding: .utf8) == text)
    }

    @Test("the man page renders every option", .enabled(if: TestFilm.find("groff") != nil))
    func manPage() throws {
        let home = try Home()
        defer { home.remove() }
        let page = try home.startShell("huddle help --format man | groff -ww -man -Tascii -P-cbou")
            .finish()
        #expect(page.errors == "")
        for option in commandTable.flatMap(\.visibleOptions) {
            #expect(page.output.contains(option.synopsis))
        }
    }

    @Test(
        "shells complete commands, subcommands, options and values",
        .enabled(if: TestFilm.find("fish") != nil && TestFilm.find("zsh") != nil),
        arguments: [
            ("inv", "invite"), ("values con", "conflicts"), ("values watch --lo", "--local"),
            ("sim --layer c", "consensus"),
        ]
    )
    func completes(typed: String, expected: String) throws {
        let home = try Home()
        defer { home.remove() }
        let output = try home.shell(
            #"""
            source <(huddle help --format bash)
            COMP_WORDS=(huddle \#(typed))
            COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            _huddle huddle "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
            echo "${COMPREPLY[@]}"

            fish -Nc 'huddle help --format fish | source; complete -C "huddle \#(typed)"' | cut -f1

            huddle help --format zsh >_huddle
            echo 'fpath=(~ $fpath); autoload compinit; compinit -u -D; PS1=ready
                huddle() { print -- $@[-1] >completed; exit }' >.zshrc
            timeout 60 zsh -fc 'zmodload zsh/zpty; zpty shell TERM=xterm zsh -di
                zpty -r shell line "*ready*"; zpty -w shell "huddle \#(typed)\#t"; zpty -r shell' >&2
            cat completed
            """#
        )
        #expect(output == String(repeating: expected + "\n", count: 3))
    }
}
