import Foundation
import Huddle
import Testing

extension Home {
    /// Starts a bash script in this home, with the program under test on the `PATH`.
    ///
    /// `wrapper` is a command that runs the shell, such as `unshare -rn`; the script is then in the file "script".
    func startShell(_ script: String, under wrapper: String = "") throws -> Program.Running {
        try ShellScript.check(script)
        if !wrapper.isEmpty {
            try script.write(toFile: "\(folder)/script", atomically: true, encoding: .utf8)
        }
        let command = wrapper.isEmpty ? script : "\(wrapper) bash -e script"
        // Children inherit the blocked signals of a test thread unless `env` resets them.
        return try Program.start(
            [],
            home: self,
            prefix: [
                "env", "--default-signal", "bash", "-ec", "cd; PATH=${0%/*}:$PATH\n\(command)",
            ]
        )
    }

    /// Runs a bash script that must succeed, and returns its output.
    @discardableResult
    func shell(_ script: String, under wrapper: String = "") throws -> String {
        let outcome = try startShell(script, under: wrapper).finish()
        try #require(outcome.code == 0, "\(script)\n\(outcome.errors)")
        return outcome.output
    }

    /// Runs `huddle lab run` with these words, against an SSH server in a network namespace.
    @discardableResult
    func runLabThroughSSH(_ words: String) throws -> String {
        try shell(
            """
            ip link set lo up; mount -t tmpfs none /run; mkdir /run/sshd
            ssh-keygen -q -t ed25519 -N '' -f key
            printf '%s\\n' "IdentityFile $PWD/key" "UserKnownHostsFile $PWD/known" \
                'StrictHostKeyChecking no' >config
            /usr/sbin/sshd -D -e -f /dev/null -h $PWD/key -o StrictModes=no -o UsePAM=yes -o PidFile=none \
                -o AuthorizedKeysFile=$PWD/key.pub 2>log &
            trap "kill $!" EXIT
            timeout 60 sh -c 'until grep -q listening log; do sleep .1; done'
            huddle lab run --hosts 127.0.0.1 --ssh-config config --remote-huddle "$(command -v huddle)" \(words)
            """,
            under: "unshare -nm"
        )
    }

    /// Runs a command on a colour terminal and returns what the terminal received.
    func terminal(_ command: String) throws -> String {
        try shell("env -u NO_COLOR TERM=xterm script -qec '\(command)' /dev/null")
            .replacing("\r\n", with: "\n")
    }

    /// Starts a node in the test process and joins the room of an invitation link.
    func guest(of link: String) async throws -> Node {
        var configuration = NodeConfiguration(
            name: "guest",
            places: Places(below: folder + "/guest")
        )
        configuration.reach = .loopback
        let node = try await Node.start(configuration)
        _ = try await node.join(Invitation(link.trimmingCharacters(in: .newlines)))
        return node
    }
}
