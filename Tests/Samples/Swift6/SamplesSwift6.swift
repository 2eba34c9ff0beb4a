/// The samples that are built in the Swift 6 language mode.
@main
enum Samples {
    static func main() async throws {
        try await run(["tour": { Tour() }, "kiosk": { Kiosk() }])
    }
}
