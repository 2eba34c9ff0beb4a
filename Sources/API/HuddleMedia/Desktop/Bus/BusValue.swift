/// A value as D-Bus carries them; each knows its type, in the letters of the "D-Bus Specification", Type System.
package indirect enum BusValue: Hashable, Sendable {
    case byte(UInt8)
    case boolean(Bool)
    case int16(Int16)
    case uint16(UInt16)
    case int32(Int32)
    case uint32(UInt32)
    case int64(Int64)
    case uint64(UInt64)
    case double(Double)
    case string(String)
    /// The path of an object.
    case path(String)
    /// The types of some values.
    case signature(String)
    /// Which of a message's descriptors is meant.
    case descriptor(UInt32)
    /// Elements of one type, which is `of`.
    case array(of: String, [BusValue])
    case structure([BusValue])
    /// A pair in the array that is a dictionary.
    case entry(BusValue, BusValue)
    /// A value that brings its type along.
    case variant(BusValue)

    /// The value's type.
    package var signature: String {
        switch self {
        case .byte: "y"
        case .boolean: "b"
        case .int16: "n"
        case .uint16: "q"
        case .int32: "i"
        case .uint32: "u"
        case .int64: "x"
        case .uint64: "t"
        case .double: "d"
        case .string: "s"
        case .path: "o"
        case .signature: "g"
        case .descriptor: "h"
        case .array(let element, _): "a" + element
        case .structure(let fields): "(" + fields.map(\.signature).joined() + ")"
        case .entry(let key, let value): "{" + key.signature + value.signature + "}"
        case .variant: "v"
        }
    }

    /// Names and values of any type, in the order of the names.
    package static func dictionary(_ pairs: [String: BusValue]) -> BusValue {
        let entries = pairs.sorted { $0.key < $1.key }
        return .array(of: "{sv}", entries.map { .entry(.string($0.key), .variant($0.value)) })
    }

    /// An array of texts.
    package static func strings(_ texts: [String]) -> BusValue {
        .array(of: "s", texts.map(BusValue.string))
    }

    /// The text, if it is one.
    package var text: String? {
        if case .string(let text) = self { text } else { nil }
    }

    /// The number of a type that serves for counts, codes and cookies, if it is one.
    package var code: UInt32? {
        if case .uint32(let code) = self { code } else { nil }
    }
}

/// The letters that say what values follow.
enum BusSignature {
    /// The most letters of one.
    static let byteLimit = 255
    /// How deep arrays and structures may lie in each other, variants counted in.
    static let depthLimit = 32

    /// Where values of this type begin: at a multiple of so many bytes.
    static func alignment(of letter: UInt8) -> Int {
        switch letter {
        case UInt8(ascii: "y"), UInt8(ascii: "g"), UInt8(ascii: "v"): 1
        case UInt8(ascii: "n"), UInt8(ascii: "q"): 2
        case UInt8(ascii: "x"), UInt8(ascii: "t"), UInt8(ascii: "d"), UInt8(ascii: "("),
            UInt8(ascii: "{"):
            8
        default: 4
        }
    }

    /// Takes the first whole type away from some letters; `nil` if there is none.
    static func takeType(_ letters: inout ArraySlice<UInt8>, depth: Int = 0) -> ArraySlice<UInt8>? {
        let all = letters
        guard depth <= depthLimit, let first = letters.popFirst() else { return nil }
        switch first {
        case UInt8(ascii: "a"):
            // A pair stands in an array alone.
            let isDictionary = letters.first == UInt8(ascii: "{")
            if isDictionary { letters.removeFirst() }
            guard takeType(&letters, depth: depth + 1) != nil else { return nil }
            if isDictionary {
                guard takeType(&letters, depth: depth + 1) != nil,
                    letters.popFirst() == UInt8(ascii: "}")
                else { return nil }
            }
        case UInt8(ascii: "("):
            repeat {
                guard takeType(&letters, depth: depth + 1) != nil else { return nil }
            } while letters.first != UInt8(ascii: ")")
            letters.removeFirst()
        default:
            guard "ybnqiuxtdsoghv".utf8.contains(first) else { return nil }
        }
        return all[..<letters.startIndex]
    }
}
