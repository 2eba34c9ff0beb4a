import Foundation
import MeshWire
import Testing

@testable import Huddle
@testable import HuddleClient

@Suite("The JSON parser beside Foundation's")
struct JSONParserTests {
    @Test("whatever it accepts of a damaged request, the decoder reads alike")
    func agreement() throws {
        let request = Array(
            #"{"op": "a\n\ud83d\ude00é", "n":[10, -21.5e1,{"x":null}],"id":9007,"all":true }"#
                .utf8
        )
        let alphabet = Array(#"{}[]",: \\0-.eu"#.utf8) + [0, 0x0a, 0xc3]
        var random = SeededGenerator(seed: 1)
        var accepted = 0
        for _ in 0..<20_000 {
            var bytes = request
            for _ in 0..<random.next() % 3 {
                let place = Int(random.next() % UInt64(bytes.count))
                let inserted =
                    random.next() % 3 == 0
                    ? [] : [alphabet[Int(random.next() % UInt64(alphabet.count))]]
                bytes.replaceSubrange(place..<place + Int(random.next() % 2), with: inserted)
            }
            guard let object = try? JSON(parsing: bytes) else { continue }
            accepted += 1
            try #require(try JSONDecoder().decode(JSON.self, from: Data(bytes)) == object)
        }
        #expect((7000..<15_000).contains(accepted))
    }
}
