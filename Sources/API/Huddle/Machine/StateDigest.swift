import FoundationEssentials

/// Hashes what a value encodes, whatever the order of its sets and dictionaries.
///
/// Each scalar adds the hash of its path and its value to a sum. Digests are comparable only within one process.
struct StateDigest {
    private final class Sum {
        var value: Int = 0
    }

    private let sum: Sum
    private let path: Int
    private(set) var count: Int = 0

    static func of(_ value: some Encodable) throws -> Int {
        let root = StateDigest(sum: Sum(), path: 0)
        try root.add(value)
        return root.sum.value
    }

    private func add<Value: Encodable>(_ value: Value) throws {
        guard Value.self is any Digestible.Type, let leaf = value as? any Digestible else {
            // Even a value without fields counts, such as a case of an enum.
            add(hashOf: false)
            return try value.encode(to: Coder(digest: self))
        }
        add(hashOf: try leaf.digestValue())
    }

    private func add(hashOf value: some Hashable) { sum.value &+= child(value).path }

    private func child(_ key: some Hashable) -> StateDigest {
        var hasher = Hasher()
        hasher.combine(path)
        hasher.combine(key)
        return StateDigest(sum: sum, path: hasher.finalize())
    }

    private mutating func next() -> StateDigest {
        count += 1
        return child(count)
    }

    private struct Coder: Encoder, SingleValueEncodingContainer {
        let digest: StateDigest
        var codingPath: [any CodingKey] { [] }
        var userInfo: [CodingUserInfoKey: Any] { [:] }

        func container<Key: CodingKey>(keyedBy _: Key.Type) -> KeyedEncodingContainer<Key> {
            digest.add(hashOf: false)
            return KeyedEncodingContainer(Keyed(digest: digest))
        }

        func unkeyedContainer() -> any UnkeyedEncodingContainer { Unkeyed(digest: digest) }
        func singleValueContainer() -> any SingleValueEncodingContainer { self }
        func encodeNil() { digest.add(hashOf: true) }
        func encode(_ value: some Encodable) throws { try digest.add(value) }
    }

    private struct Keyed<Key: CodingKey>: KeyedEncodingContainerProtocol {
        let digest: StateDigest
        var codingPath: [any CodingKey] { [] }

        func encodeNil(forKey key: Key) { digest.child(key.stringValue).add(hashOf: true) }
        func encode(_ value: some Encodable, forKey key: Key) throws {
            try digest.child(key.stringValue).add(value)
        }

        func nestedContainer<Nested: CodingKey>(
            keyedBy type: Nested.Type,
            forKey key: Key
        ) -> KeyedEncodingContainer<Nested> {
            superEncoder(forKey: key).container(keyedBy: type)
        }

        func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
            superEncoder(forKey: key).unkeyedContainer()
        }
        func superEncoder() -> any Encoder { Coder(digest: digest.child("super")) }
        func superEncoder(forKey key: Key) -> any Encoder {
            Coder(digest: digest.child(key.stringValue))
        }
    }

    private struct Unkeyed: UnkeyedEncodingContainer {
        var digest: StateDigest
        var codingPath: [any CodingKey] { [] }
        var count: Int { digest.count }

        mutating func encodeNil() { digest.next().add(hashOf: true) }
        mutating func encode(_ value: some Encodable) throws { try digest.next().add(value) }

        mutating func nestedContainer<Nested: CodingKey>(
            keyedBy type: Nested.Type
        ) -> KeyedEncodingContainer<Nested> {
            superEncoder().container(keyedBy: type)
        }

        mutating func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
            superEncoder().unkeyedContainer()
        }
        mutating func superEncoder() -> any Encoder { Coder(digest: digest.next()) }
    }
}

/// A scalar, or a collection whose encoding has no fixed order.
private protocol Digestible {
    func digestValue() throws -> Int
}

private protocol HashedScalar: Digestible, Hashable {}

extension HashedScalar {
    fileprivate func digestValue() -> Int { hashValue }
}

extension Bool: HashedScalar {}
extension String: HashedScalar {}
extension Double: HashedScalar {}
extension Float: HashedScalar {}
extension Int: HashedScalar {}
extension Int8: HashedScalar {}
extension Int16: HashedScalar {}
extension Int32: HashedScalar {}
extension Int64: HashedScalar {}
extension Int128: HashedScalar {}
extension UInt: HashedScalar {}
extension UInt8: HashedScalar {}
extension UInt16: HashedScalar {}
extension UInt32: HashedScalar {}
extension UInt64: HashedScalar {}
extension UInt128: HashedScalar {}

extension Data: Digestible {
    /// The standard hash reads only the first bytes.
    fileprivate func digestValue() -> Int { Array(self).hashValue }
}

extension Set: Digestible where Element: Encodable {
    fileprivate func digestValue() throws -> Int {
        try reduce(0) { try $0 &+ StateDigest.of($1).hashValue }
    }
}

extension Dictionary: Digestible where Key: Encodable, Value: Encodable {
    fileprivate func digestValue() throws -> Int {
        try reduce(0) {
            try $0 &+ (StateDigest.of($1.key).hashValue &+ StateDigest.of($1.value)).hashValue
        }
    }
}
