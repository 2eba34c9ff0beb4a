/// An optional field that is encoded as `null` instead of being omitted.
@propertyWrapper
package struct Nullable<Wrapped: Codable & Sendable>: Codable, Sendable {
    package var wrappedValue: Wrapped?

    package init(wrappedValue: Wrapped?) { self.wrappedValue = wrappedValue }
    package init(from decoder: any Decoder) throws { wrappedValue = try Wrapped?(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try wrappedValue.encode(to: encoder) }
}
