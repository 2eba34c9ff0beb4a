// Arrays of numbers bypass `Array`'s generic conformance, which dispatches dynamically per element.
// The bytes and the errors are the same.

extension ValueEncoder {
    /// Encodes an array of numbers, or returns `false` for any other type.
    func encodeNumbers<T>(_ value: T) throws -> Bool {
        if T.self == [Double].self { return try write(numbers: value as? [Double]) }
        if T.self == [Float].self { return try write(numbers: value as? [Float]) }
        if T.self == [Int].self { return try write(numbers: value as? [Int]) }
        if T.self == [UInt8].self { return try write(numbers: value as? [UInt8]) }
        return false
    }

    private func write(numbers: [some Scalar]?) throws -> Bool {
        guard let numbers else { return false }
        try buffer.builder.encode(scalars: numbers, in: slot)
        return true
    }
}

extension ValueDecoder {
    /// Decodes an array of numbers, or returns `nil` for any other type or a mismatch.
    func decodeNumbers<T>() -> T? {
        if T.self == [Double].self { return numbers(Double.self).flatMap { $0 as? T } }
        if T.self == [Float].self { return numbers(Float.self).flatMap { $0 as? T } }
        if T.self == [Int].self { return numbers(Int.self).flatMap { $0 as? T } }
        return T.self == [UInt8].self ? numbers(UInt8.self).flatMap { $0 as? T } : nil
    }

    private func numbers<Element: Scalar>(_: Element.Type) -> [Element]? {
        var head: Head = message.head(at: offset)
        guard head.major == Head.Major.array else { return nil }
        var numbers: [Element] = []
        numbers.reserveCapacity(Int(head.argument))
        for _ in 0..<head.argument {
            head = message.head(at: head.end)
            guard let number = Element.read(head, in: message) else { return nil }
            numbers.append(number)
        }
        return numbers
    }
}
