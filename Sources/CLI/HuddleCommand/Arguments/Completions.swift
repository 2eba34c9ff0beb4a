/// Shell completion scripts, generated from the command table.
enum Completions {
    static func bash(_ commands: [CommandSpecification]) -> String {
        let cases: [String] = commands.map { command in
            let values: [String] = command.visibleOptions.filter { $0.value != nil }.map {
                "        \($0.name)) words=\(list($0.choices)) ;;\n"
            }
            return """
                    \(command.name))
                        ((COMP_CWORD == 2)) && words=\(list(firstOperands(command, commands)))
                        [[ $2 == -* ]] && words=\(list(command.visibleOptions.map(\.name)))
                        case $3 in
                \(values.joined())        esac
                        ;;
                """
        }
        return """
            _huddle() {
                local words=
                case ${COMP_WORDS[1]} in
            \(cases.joined(separator: "\n"))
                esac
                ((COMP_CWORD == 1)) && words=\(list(commands.map(\.name) + ["--help", "--version"]))
                mapfile -t COMPREPLY < <(compgen -W "$words" -- "$2")
            }
            complete -o default -F _huddle huddle
            """
    }

    static func zsh(_ commands: [CommandSpecification]) -> String {
        func action(_ words: [String]) -> String {
            words.isEmpty ? "_files" : "(\(words.joined(separator: " ")))"
        }
        let cases: [String] = commands.map { command in
            var specifications: [String] = command.visibleOptions.map { option in
                let value: String = option.value.map { ":\($0):\(action(option.choices))" } ?? ""
                return "\(option.isRepeatable ? "*" : "")\(option.name)[\(option.summary)]\(value)"
            }
            if command.operandCount.upperBound > 0 {
                specifications += ["1: :\(action(firstOperands(command, commands)))", "*: :_files"]
            }
            let arguments: String = specifications.map(quoted).joined(separator: " \\\n    ")
            return "\(command.name)) _arguments \(arguments) ;;"
        }
        let summaries: [String] = commands.map { quoted("\($0.name):\($0.summary)") }
        return """
            #compdef huddle
            if ((CURRENT == 2)); then
                local -a subcommands=(\(summaries.joined(separator: "\n        ")))
                _describe command subcommands
                return
            fi
            shift words
            ((CURRENT--))
            case $words[1] in
            \(cases.joined(separator: "\n"))
            esac
            """
    }

    static func fish(_ commands: [CommandSpecification]) -> String {
        var lines: [String] = [
            "function __huddle_is; contains -- $argv (commandline -opc)[2]; end"
        ]
        for command in commands {
            lines.append(
                "complete -c huddle -n __fish_use_subcommand -f -a \(command.name) "
                    + "-d \(quoted(command.summary))"
            )
            let prefix: String = "complete -c huddle -n '__huddle_is \(command.name)'"
            let operands: [String] = firstOperands(command, commands)
            if !operands.isEmpty { lines.append("\(prefix) -f -a \(list(operands))") }
            for option in command.visibleOptions {
                var line = "\(prefix) -l \(option.name.dropFirst(2)) -d \(quoted(option.summary))"
                if option.value != nil { line += " -r" }
                if !option.choices.isEmpty { line += " -f -a \(list(option.choices))" }
                lines.append(line)
            }
        }
        return lines.joined(separator: "\n")
    }

    private static func firstOperands(
        _ command: CommandSpecification,
        _ commands: [CommandSpecification]
    ) -> [String] {
        command.name == "help" ? commands.map(\.name) : command.verbs
    }

    private static func list(_ words: [String]) -> String { quoted(words.joined(separator: " ")) }

    private static func quoted(_ text: String) -> String {
        "'" + text.replacing("'", with: #"'\''"#) + "'"
    }
}
