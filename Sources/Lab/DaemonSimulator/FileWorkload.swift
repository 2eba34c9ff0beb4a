import Foundation
import Huddle
import HuddleClient
import MeshCrypto
import MeshWire

/// Programs that offer batches of files, which every daemon accepts.
final class FileWorkload: Workload {
    private struct Sent {
        let (id, name): (String, String)
        let contents: Data
        let origin: Stay
        let present: [Stay]
    }

    private let ledger: Ledger
    private let machines: [Machine]
    private var sent: [Sent] = []
    private var fileCount: Int = 0
    /// The machines that a sender has listed as complete, for each offer's ID.
    private var completed: [String: Set<Int>] = [:]
    private var nextList: Duration = .zero

    init(_ machines: [Machine], ledger: Ledger) {
        (self.machines, self.ledger) = (machines, ledger)
    }

    var isSettled: Bool {
        sent.filter(\.origin.isCurrent).allSatisfy { entry in
            entry.present.allSatisfy {
                !$0.isCurrent || completed[entry.id]?.contains($0.machine.index) == true
            }
        }
    }

    func step() {
        guard ledger.now >= nextList, !isSettled else { return }
        nextList = ledger.now + ledger.seconds(1...10)
        for machine in machines { list(on: machine, isFinal: false) }
    }

    func act(on machine: Machine) async {
        guard fileCount < 12, ledger.happens(0.003), let program = machine.connect("send") else {
            return
        }
        let files: [(url: URL, contents: Data)] = (0..<ledger.number(in: 1...3)).map { _ in
            fileCount += 1
            // The larger ones have two chunks.
            let size: Int = ledger.happens(0.1) ? 70_000 : ledger.number(in: 1...3000)
            let contents: Data = Data(repeating: UInt8(fileCount), count: size)
            return (machine.folder.appending(path: "file\(fileCount)"), contents)
        }
        // An offer has the file's time, which would make each run of a seed differ.
        let attributes: [FileAttributeKey: Any] = [
            .modificationDate: Date(timeIntervalSince1970: 0)
        ]
        for (url, contents) in files {
            guard (try? contents.write(to: url)) != nil else { return }
            try? FileManager.default.setAttributes(attributes, ofItemAtPath: url.path)
        }
        let paths: [JSON] = files.map { .string($0.url.path) }
        let present: [Stay] = await machine.presentStays(among: machines)
        program.ask("files.send", ["path": paths[0], "more": .array(Array(paths.dropFirst()))]) {
            [self, unowned program] answer in
            program.close()
            guard case .success(let reply) = answer, program.stay.isCurrent else { return }
            let offers: [JSON] = [reply["file"] ?? .null] + (reply["more"]?.elements ?? [])
            for (offer, file) in zip(offers, files) {
                let entry: Sent = Sent(
                    id: offer["id"]?.text ?? "",
                    name: file.url.lastPathComponent,
                    contents: file.contents,
                    origin: program.stay,
                    present: present
                )
                sent.append(entry)
                check(offer, entry, isFinal: false)
            }
        }
    }

    func askLastQuestions() { for machine in machines { list(on: machine, isFinal: true) } }

    private func list(on machine: Machine, isFinal: Bool) {
        guard sent.contains(where: { $0.origin.machine === machine }),
            let program = machine.connect("files")
        else { return }
        program.ask("files.list") { [self, unowned program] answer in
            program.close()
            for offer in (try? answer.get())?["files"]?.elements ?? [] {
                guard let entry = sent.first(where: { offer["id"]?.text == $0.id }) else {
                    continue
                }
                check(offer, entry, isFinal: isFinal)
            }
        }
    }

    /// Checks what a sender says of an offer; in the end, those who stayed must have the file.
    private func check(_ offer: JSON, _ entry: Sent, isFinal: Bool) {
        guard offer["isLocal"] == true else { return }
        for machine in machines {
            let state: String? = offer["recipients"]?.elements?.first {
                $0["fingerprint"]?.text == machine.key.fingerprint
            }?["state"]?.text
            if state == "complete" { completed[entry.id, default: []].insert(machine.index) }
            let copy: Data? = try? Data(contentsOf: machine.downloads.appending(path: entry.name))
            ledger.require(
                state != "complete" && copy == nil || copy == entry.contents,
                .outcomes,
                "\(entry.name) is \(state ?? "not listed") on \(machine.name), whose copy is wrong"
            )
            guard entry.origin.isCurrent,
                entry.present.contains(where: { $0 === machine.stay })
            else { continue }
            ledger.require(
                isFinal ? state == "complete" : state != nil,
                .outcomes,
                "\(machine.name) was present when \(entry.name) was sent, and is \(state ?? "not listed")"
            )
        }
    }
}
