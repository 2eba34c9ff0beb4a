import Foundation
import Testing

@Suite("Links") struct LinkTests {
    static let articles = SourceTree.paths(under: "Sources") { $0 == "md" || $0 == "tutorial" }
    static let documents =
        articles
        + ["README.md"].filter { !SourceTree.text($0).isEmpty }
        + SourceTree.paths(under: "Tools") { $0 == "md" }

    static let manual = "Sources/API/Huddle/Huddle.docc"

    /// The anchors that GitHub gives a document's headings.
    static func anchors(in text: String) -> [String] {
        text.split(separator: "\n").filter { $0.hasPrefix("#") }.map { line in
            line.drop { $0 == "#" || $0 == " " }.lowercased()
                .filter { $0.isLetter || $0.isNumber || " -_".contains($0) }.replacing(
                    " ",
                    with: "-"
                )
        }
    }

    /// Returns the links in a document's text that a Markdown viewer cannot follow.
    static func deadLinks(in text: String, of path: String) -> [String] {
        let folder = path.components(separatedBy: "/").dropLast()
        let links = text.matches(of: /\]\(([^)\s]+)\)/).map { String($0.1) }
        return text.matches(of: /<doc:[A-Z][^>]*>/).map { String($0.0) }
            + links.filter { link in
                guard !link.contains(/^(https?|mailto):/) else { return false }
                let parts = link.components(separatedBy: "#")
                // Only the manual's own folder is installed.
                if path.hasPrefix(manual), parts[0].contains("/") { return true }
                let target = parts[0].isEmpty ? path : (folder + [parts[0]]).joined(separator: "/")
                let file = SourceTree.root.appending(path: target).path
                guard FileManager.default.fileExists(atPath: file) else { return true }
                return parts.count > 1 && !anchors(in: prose(of: target)).contains(parts[1])
            }
    }

    @Test("every link of a document leads to a file and a heading") func relativeLinks() {
        for path in Self.documents {
            #expect(Self.deadLinks(in: Self.prose(of: path), of: path) == [], "\(path)")
        }
    }

    @Test("links that only DocC or only a clone can follow count as dead") func findsDeadLinks() {
        let dead = ["Nothing.md", "Locks.md#nothing", "#nothing", "../Node.swift"]
        let text = (dead + ["Locks.md#presence", "#overview", "room.png"]).map { "[a](\($0))" }
        let found = Self.deadLinks(
            in: "<doc:Locks> \(text.joined())",
            of: "\(Self.manual)/Locks.md"
        )
        #expect(found == ["<doc:Locks>"] + dead)
    }

    @Test("every article that a comment names is there") func articleLinks() {
        for file in SourceTree.sources {
            for line in file.lines where line.holds("<doc:") {
                for match in line.matches(of: /<doc:([^>#]+)[^>]*>/) {
                    #expect(Self.articles.contains("\(Self.manual)/\(match.1).md"), "\(file.path)")
                }
            }
        }
    }

    @Test("every article is reached from the front page and from the README") func orphans() {
        let front = "\(Self.manual)/Huddle.md"
        for path in Self.articles where path.hasPrefix(Self.manual) && path != front {
            let name = path.dropFirst(Self.manual.count + 1)
            #expect(Self.prose(of: front).contains("](\(name))"), "the front page lacks \(name)")
            #expect(Self.prose(of: "README.md").contains("](\(path))"), "the README lacks \(name)")
        }
    }

    @Test("comments cite chapters by their names") func chapters() {
        let chapters = [
            "00-overview", "10-security", "20-transport", "30-consensus", "40-groupactivities",
            "50-journal-and-playback", "60-lab", "70-style",
        ]
        let all = SourceTree.sources + SourceTree.tests.filter { $0.module != "TidyTests" }
        for file in all {
            for (index, line) in file.lines.enumerated() where line.holds("0-") {
                for match in line.matches(of: /\b([0-9]0-[a-z][a-z-]+)(\.md)?/)
                where line.contains("§") || match.2 != nil {
                    #expect(chapters.contains(String(match.1)), "\(file.hit(index))")
                }
            }
        }
    }

    /// The text of a document without its code blocks.
    static func prose(of path: String) -> String {
        SourceTree.text(path).components(separatedBy: "```").enumerated()
            .filter { $0.offset.isMultiple(of: 2) }.map(\.element).joined()
    }
}
