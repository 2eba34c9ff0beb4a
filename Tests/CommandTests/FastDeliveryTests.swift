import Huddle
import HuddleConsole
import Testing

@testable import HuddleLab

@Suite("The demo's verdict on unreliable messages", .sideBySide)
struct FastDeliveryTests {
    @Test(
        "many withheld messages are a warning",
        arguments: [(0, 340, false), (36, 300, false), (257, 97, true)]
    )
    func passes(withheld: Int, arrived: Int, warns: Bool) throws {
        let delivery = FastDelivery(offered: 360, withheld: withheld, arrived: arrived)
        try delivery.check()
        #expect((delivery.warning != nil) == warns)
    }

    @Test(
        "it fails if half of those that left are lost, or if none left",
        arguments: [(0, 97), (0, 180), (260, 50), (360, 0), (400, 0)]
    )
    func fails(withheld: Int, arrived: Int) {
        let delivery = FastDelivery(offered: 360, withheld: withheld, arrived: arrived)
        #expect(throws: Failure.self) { try delivery.check() }
    }
}
