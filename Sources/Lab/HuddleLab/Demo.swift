import Huddle
import HuddleClient
package import HuddleConsole
import MeshNet
import MeshWire

/// Runs five nodes on this machine through joins, traffic, a failover and a partition.
package enum Demo {
    /// Returns the exit code; `conditions` is how `fault` is shown.
    @MainActor
    package static func run(
        fault: String,
        conditions: String,
        keepsFolder: Bool,
        isJSON: Bool
    ) throws(Failure) -> Int32 {
        let report = DemoReport(isQuiet: isJSON)
        let stage = try DemoStage(fault: fault, keepsFolder: keepsFolder)
        let story = DemoStory(stage: stage, report: report, conditions: conditions)
        let began = SystemClock.now()
        do {
            try story.play()
        } catch {
            report.fail(error)
            stage.clear()
            guard error.code != "stopped" else {
                if !isJSON {
                    Terminal.log(
                        stage.keepsFolder
                            ? "stopped; all nodes were shut down"
                            : "stopped; all nodes were shut down and their files removed"
                    )
                }
                return error.exit
            }
            if isJSON {
                Terminal.print(report.json(took: SystemClock.now() - began, error).description)
            }
            Terminal.log("huddle: the demo failed: \(error.message)")
            return ExitCode.failure
        }
        stage.clear()
        let took = SystemClock.now() - began
        if isJSON {
            Terminal.print(report.json(took: took, nil).description)
        } else {
            report.finish(took: took, keepsFolder: stage.keepsFolder)
        }
        return ExitCode.success
    }
}

/// What the demo shows and keeps: scenes, claims that were checked, figures.
@MainActor
final class DemoReport {
    /// One number of the table at the end.
    private struct Figure {
        var key: String
        var label: String
        var value: Double
        var text: String
    }

    private let isQuiet: Bool
    private var scene = 0
    private var claims: [String] = []
    private var warnings: [String] = []
    private var figures: [Figure] = []

    init(isQuiet: Bool) {
        self.isQuiet = isQuiet
    }

    /// Opens the story.
    func open(_ lines: [String]) {
        guard !isQuiet else { return }
        for line in lines { Terminal.print(line) }
    }

    /// Begins a scene.
    func begin(_ title: String) {
        scene += 1
        guard !isQuiet else { return }
        Terminal.print()
        Terminal.print("\(Style.cyan("\(scene)")) \(Style.bold(title))")
    }

    /// A claim that was checked and holds.
    func holds(_ claim: String, _ figure: String = "") {
        claims.append(claim)
        guard !isQuiet else { return }
        let text = "  \(Style.green("✓")) \(claim)"
        Terminal.print(
            figure.isEmpty ? text : "\(text.padded(66 + text.count - claim.count - 4)) \(figure)"
        )
    }

    /// Reports a condition that distorts the figures, but breaks no guarantee.
    func warn(_ text: String) {
        warnings.append(text)
        guard !isQuiet else { return }
        Terminal.print("  \(Style.yellow("!")) \(text)")
    }

    /// Something to know that claims nothing.
    func tell(_ text: String) {
        guard !isQuiet else { return }
        Terminal.print("    \(Style.dim(text))")
    }

    /// A number for the table, in milliseconds.
    func figure(_ key: String, _ label: String, _ duration: Duration) {
        figures.append(
            Figure(
                key: key + "Milliseconds",
                label: label,
                value: (duration.milliseconds * 100).rounded() / 100,
                text: shown(duration)
            )
        )
    }

    /// A number for the table, in percent.
    func figure(_ key: String, _ label: String, percent: Double) {
        figures.append(
            Figure(
                key: key + "Percent",
                label: label,
                value: (percent * 10).rounded() / 10,
                text: "\(decimals(percent, 1)) %"
            )
        )
    }

    /// The claim that did not hold.
    func fail(_ failure: Failure) {
        guard !isQuiet, failure.code != "stopped" else { return }
        Terminal.print("  \(Style.red("✗")) \(failure.message)")
    }

    /// Closes the story with the table.
    func finish(took: Duration, keepsFolder: Bool) {
        Terminal.print()
        let width = figures.map(\.label.count).max() ?? 0
        for figure in figures {
            Terminal.print("  \(figure.label.padded(width))  \(Style.bold(figure.text.leading(9)))")
        }
        Terminal.print()
        Terminal.print(
            "\(Style.green("✓")) all \(claims.count) checks passed in \(shown(took)); "
                + (keepsFolder ? "nodes stopped." : "nodes stopped and temporary files removed.")
        )
        Terminal.print(
            Style.dim("  To start your own room, run 'huddle up --detach', then 'huddle invite'.")
        )
    }

    /// The whole as one object.
    func json(took: Duration, _ failure: Failure?) -> JSON {
        .record([
            "ok": .bool(failure == nil),
            "seconds": .number((took.milliseconds / 10).rounded() / 100),
            "claims": .array(claims.map(JSON.string)),
            "figures": .object(figures.map { JSON.Member($0.key, .number($0.value)) }),
            "warnings": warnings.isEmpty ? nil : .array(warnings.map(JSON.string)),
            "failed": failure.map { .string($0.message) },
        ])
    }
}
