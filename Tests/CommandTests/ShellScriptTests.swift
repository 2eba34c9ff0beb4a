import Testing

@Suite("The shell helper accepts only assertions that can fail", .sideBySide)
struct ShellScriptTests {
    @Test(arguments: [
        "! true; true", "! echo a | grep a; true", "false && true; true", "true && ! true; true",
        "false || ! true; true", "{ ! true; }; true", "if true; then false && true; fi; true",
        "for x in true false; do ! $x; done", "f() { ! true; true; }; f", "(! true; true)",
        "x=$(false && true; true)", "case a in a) ! true ;; esac; true",
        "bash -ec '! true; true'", "env bash -e <<<'! true; true'",
    ])
    func refusesWhatBashIgnores(script: String) throws {
        #expect(try Program.run([], prefix: ["bash", "-ec", script]).code == 0)
        #expect(try !ShellScript.problems(in: script).isEmpty)
    }

    @Test(arguments: [
        "true; ! true", "true; false && true", "true && false; true", "! true || exit 1; true",
        "f() { ! true; }; f; true", "(false && true); true", "x=$(! true); true",
        "if ! false && true; then false; fi; true", "until ! false; do :; done; [ ! a ]; true",
        "echo '! a && b; c'; false", "cat <<'END'\n! a; b\nEND\nfalse", "[[ ! a && b ]]; true",
    ])
    func acceptsWhatFails(script: String) throws {
        #expect(try Program.run([], prefix: ["bash", "-ec", script]).code == 1)
        #expect(try ShellScript.problems(in: script).isEmpty)
    }

    @Test(arguments: ["", "env"])
    func checksBeforeRunning(wrapper: String) throws {
        let home = try Home()
        defer { home.remove() }
        withKnownIssue { try home.shell("touch ran; ! true; true", under: wrapper) }
        try home.shell("[ ! -e ran ]", under: wrapper)
    }
}
