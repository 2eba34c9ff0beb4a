/// The samples that are built in Swift 6 with default main-actor isolation.
@main
enum Samples {
    static func main() async throws {
        try await run(["tour": { Tour() }, "projector": { Projector() }])
    }
}
