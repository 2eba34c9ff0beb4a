import Foundation
import Glibc
import Huddle
import HuddleClient
import HuddleControl
import Testing

@Suite("Status without an answer from the others", .sideBySide, .serialized)
struct ReachabilityTests {
    @Test("a peer that receives nothing is not shown as connected")
    func deafPeer() throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("huddle fault set 'loss 100%' --direction in")
        try room[0].eventually("huddle peers | grep 'bob .* unreachable .* 100.0 %'")
        let list: PeerList = try ControlClient(path: room[0].socket).ask(.peers).decode()
        let peer = try #require(list.peers.first)
        #expect(peer.rttMilliseconds == nil && peer.unansweredMilliseconds != nil)
        try room[0].eventually("huddle top --count 1 | grep 'bob .*unreachable .* 100.0 %'")
        try room[1].shell("huddle fault clear")
        try room[0].eventually("huddle peers | grep 'bob .* connected .* ms'")
    }

    @Test("a suspended node shows killed members as away, and can write as soon as 'adopt' returns")
    func suspended() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[2].shell("huddle values set k 1")
        for index in 0...1 { kill(try room[index].processID, SIGKILL) }
        try room[2].eventually("[ $(huddle status | grep -c ' away$') = 2 ]")
        let status: Status = try ControlClient(path: room[2].socket).ask(.status).decode()
        #expect(status.room?.suspended?.have == 1)
        #expect(status.room?.members?.filter(\.isPresent).map(\.name) == ["cy"])
        #expect(status.room?.members?.contains { $0.isLeader && !$0.isPresent } == false)
        #expect(status.sessions.flatMap(\.participants).filter(\.isPresent).map(\.name) == ["cy"])
        let adopted = try room[2].shell("huddle adopt; huddle values set k 2")
        #expect(adopted.contains("now the primary: this node alone"))
    }

    @Test("'adopt' fails on a node that cannot store the new view")
    func adoptWithoutDisk() throws {
        let room = try Household(["ada", "bob"])
        try room[1].shell("trap '' XFSZ; huddle down; huddle up --detach --loopback")
        try room[1].eventually("huddle values set k 1")
        try room[1].shell("prlimit --pid \(room[1].processID) --fsize=1:")
        try room[1].eventually("huddle values set k 2; huddle status | grep 'cannot be stored'")
        kill(try room[0].processID, SIGKILL)
        try room[1].eventually("huddle status | grep ' ada .* away$'")
        let outcome = try room[1].run("adopt")
        #expect(outcome.code == 4 && outcome.errors.contains("cannot be stored"), "\(outcome)")
    }

    @Test("'adopt' does not trust a view whose members have just died")
    func adoptAtOnce() throws {
        let room = try Household(["ada", "bob", "cy"])
        try room[2].shell("huddle values set k 1")
        let processes = try room.homes.dropFirst().map { "\(try $0.processID)" }
        let adopted = try room[0].shell(
            "kill -9 \(processes.joined(separator: " ")); huddle adopt; huddle values set k 2"
        )
        #expect(adopted.contains("now the primary"))
    }
}
