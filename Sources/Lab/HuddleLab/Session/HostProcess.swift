import HuddleConsole

/// The agent of a host that a test drives step by step; it has programs, but no Huddle node.
enum HostProcess {
    enum Command: Codable, Sendable {
        case start(Int, Program)
        case setPaused(Bool)
        case setDiskFaults([DiskFault])
        /// Comes right before the end of the input.
        case cutPower
    }

    /// Answers each command when it has been carried out, and kills the programs at the end of the input.
    static func run(_ first: AgentPlan, input: LineReader) {
        var plan: AgentPlan = first
        var input: LineReader = input
        let programs: ProgramSet = ProgramSet()
        programs.attachDisk(for: plan, output: AgentProcess.emit)
        var hasPower: Bool = true
        repeat {
            AgentProcess.emit(Record(node: plan.index, time: 0, event: .done("")))
            switch input.next(Command.self) {
            case .start(let number, let program)?:
                plan.programs[number] = program
                programs.start(number, of: plan, output: AgentProcess.emit)
            case .setPaused(let isPaused)?:
                programs.setPaused(isPaused)
                programs.waitUntilObeyed()
            case .setDiskFaults(let faults)?: programs.disk.setFaults(faults)
            case .cutPower?: hasPower = false
            case nil: return programs.end(losingWrites: !hasPower)
            }
        } while true
    }
}
