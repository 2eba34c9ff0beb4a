import Foundation
import TestSupport
import Testing

@Suite("QR code", .sideBySide, .enabled(if: TestFilm.find("zbarimg") != nil, "needs zbarimg"))
struct QRCodeTests {
    @Test("an invitation scans on light and dark terminals", arguments: [UInt8.min, .max])
    func scans(background: UInt8) throws {
        let home = try Home()
        defer { home.remove() }
        try #require(try home.up().code == 0)
        let screen = try home.terminal("huddle invite")
        let link = try #require(screen.firstMatch(of: /'(huddle:.*)'/)).1
        let rows = screen.matches(of: /\e\[38;5;16;48;5;231m(.*)\e\[0m/).map { Array($0.1) }

        // Four pixels per module, surrounded by the terminal's background.
        let side = 400
        var image = Data("P5 \(side) \(side) 255\n".utf8)
        for y in 0..<side {
            image += (0..<side).map { x -> UInt8 in
                let (row, column) = (y / 8 - 2, x / 4 - 4)
                guard rows.indices ~= row, rows[row].indices ~= column else { return background }
                return ["█", y % 8 < 4 ? "▀" : "▄"].contains(rows[row][column]) ? 0 : 255
            }
        }
        try image.write(to: URL(filePath: home.folder + "/screen.pgm"))
        #expect(try home.shell("zbarimg --nodbus -q --raw screen.pgm") == "\(link)\n")
    }
}
