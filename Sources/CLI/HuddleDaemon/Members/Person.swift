/// A member together with the programs that it runs and their browser guests.
package struct Person: Encodable, Sendable {
    package let member: Status.Member
    /// The name, with the start of the fingerprint if another person has it too.
    package let label: String
    package let programs: [Status.Member]
    package let guests: [String]

    /// Groups members; a program whose node is not among them stands for itself.
    package static func all(among members: [Status.Member]) -> [Person] {
        func root(_ member: Status.Member) -> String? {
            let chain: some Sequence<Status.Member> = sequence(first: member) { program in
                members.first { $0.fingerprint == program.owner }
            }
            return Array(chain.prefix(members.count)).last?.fingerprint
        }
        let groups: [String?: [Status.Member]] = Dictionary(grouping: members, by: root)
        let heads: [Status.Member] = members.filter { groups[$0.fingerprint] != nil }
        return heads.map { head in
            let all: [Status.Member] = groups[head.fingerprint] ?? []
            let isShared: Bool =
                heads.count { KnownKeys.fold($0.name) == KnownKeys.fold(head.name) } > 1
            return Person(
                member: head,
                label: GuestList.host(of: head.name)
                    + (isShared ? " (\(head.fingerprint.prefix(8)))" : ""),
                programs: all.filter { $0.fingerprint != head.fingerprint },
                guests: all.flatMap { $0.guests ?? [] }
            )
        }
    }
}

extension SessionInfo {
    /// The participants' names, each person once.
    package func names(among people: [Person]) -> [String] {
        var seen: Set<String> = []
        return (participants.filter(\.isPresent) + participants).compactMap { participant in
            let owner: Person? = people.first {
                ($0.programs + [$0.member]).contains { $0.fingerprint == participant.fingerprint }
            }
            let name: String = owner?.label ?? participant.label ?? participant.name
            return seen.insert(name).inserted
                ? name + (participant.isPresent ? "" : " (away)") : nil
        }
    }
}
