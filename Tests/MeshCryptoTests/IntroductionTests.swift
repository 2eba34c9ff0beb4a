import MeshWire
import Testing

@testable import MeshCrypto

@Suite("Introductions")
struct IntroductionTests {
    private let key = IntroductionKey(knownRoom)

    private func sealed() -> [UInt8] {
        var source = SeededSecrets(seed: 1)
        return key.seal(fill(0x55, 137), from: &source)
    }

    @Test("an introduction has 192 bytes, and opens only in its room")
    func roundTrip() {
        let datagram = sealed()
        let other = RoomSecret(room: knownRoom.room, counter: 1, secret: Secret(fill(1)))
        let (opened, foreign) = (key.open(datagram.raw), IntroductionKey(other).open(datagram.raw))
        #expect(datagram.count == 192)
        #expect(opened == fill(0x55, 137) + fill(0, 7))
        #expect(foreign == nil)
    }

    @Test("a changed or shortened introduction does not open")
    func damage() {
        let datagram = sealed()
        for index in datagram.indices {
            var changed = datagram
            changed[index] ^= 1
            let short = Array(datagram[..<index])
            let opened = [key.open(changed.raw), key.open(short.raw)]
            #expect(opened == [nil, nil])
        }
    }
}
