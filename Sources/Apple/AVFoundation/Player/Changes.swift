import Combine

/// The way from a change to those who subscribed.
final class Changes<Name: Sendable>: @unchecked Sendable {
    // Unchecked since a subject, which has a lock, does not say that it can be shared.
    let subject = PassthroughSubject<Name, Never>()
}
