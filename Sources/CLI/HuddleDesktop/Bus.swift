import CSystemd
import Glibc

/// A D-Bus value of one of the types that this module uses.
enum BusValue: Equatable {
    case string(String)
    case path(String)
    case boolean(Bool)
    case integer(Int64)
    case int32(Int32)
    case cookie(UInt32)
    case double(Double)
    /// A descriptor that its receiver must close.
    case descriptor(Int32)
    case strings([String])
    case dictionary([String: BusValue])

    fileprivate var signature: String {
        switch self {
        case .string: "s"
        case .path: "o"
        case .boolean: "b"
        case .integer: "x"
        case .int32: "i"
        case .cookie: "u"
        case .double: "d"
        case .descriptor: "h"
        case .strings: "as"
        case .dictionary: "a{sv}"
        }
    }
}

/// A connection through sd-bus, confined to one thread.
///
/// Its pointers are safe because sd-bus calls back only inside ``process()``, while this object lives.
@safe
final class Bus {
    /// An object whose service and interface are named after each other.
    struct Service {
        let name: String
        let path: String
        let interface: String
    }

    /// Gets method calls, signals and new values of properties, by name.
    var receive: (String, [BusValue]) -> Void = { _, _ in }
    var property: (String) -> BusValue? = { _ in nil }
    /// Anybody can send a signal to one connection; only broadcasts are matched by their sender.
    var acceptsDirectedSignals: Bool = false

    private var bus: OpaquePointer?
    private let handlers: UnsafeMutablePointer<huddle_handlers> = .allocate(capacity: 1)

    init?(isSystem: Bool) {
        guard unsafe (isSystem ? sd_bus_open_system(&bus) : sd_bus_open_user(&bus)) >= 0 else {
            return nil
        }
        unsafe sd_bus_set_method_call_timeout(bus, 2_000_000)
        unsafe handlers.initialize(to: huddle_handlers())
        unsafe handlers.pointee.context = Unmanaged.passUnretained(self).toOpaque()
        unsafe handlers.pointee.receive = { context, name, message in
            guard let context = unsafe context, let name = unsafe name else { return }
            let owner: Bus = unsafe Unmanaged<Bus>.fromOpaque(context).takeUnretainedValue()
            guard
                unsafe owner.acceptsDirectedSignals
                    || sd_bus_message_is_signal(message, nil, nil) <= 0
                    || sd_bus_message_get_destination(message) == nil
            else { return }
            unsafe owner.receive(String(cString: name), Bus.read(message))
        }
        unsafe handlers.pointee.get = { context, name, reply in
            guard let context = unsafe context, let name = unsafe name,
                let value = unsafe Unmanaged<Bus>.fromOpaque(context).takeUnretainedValue()
                    .property(String(cString: name))
            else { return -ENOENT }
            unsafe Bus.append(value, to: reply)
            return 0
        }
    }

    deinit {
        unsafe sd_bus_close_unref(bus)
        unsafe handlers.deallocate()
    }

    /// Negative once the connection is closed.
    var descriptor: Int32 { unsafe sd_bus_get_fd(bus) }

    func process() { while unsafe sd_bus_process(bus, nil) > 0 {} }

    func publish(_ player: Service) -> Bool {
        unsafe huddle_add_player(bus, player.path, handlers) >= 0
            && sd_bus_request_name(bus, player.name, 0) >= 0
    }

    func emitChange(of name: String, in player: Service) {
        unsafe huddle_emit_change(bus, player.path, player.interface, name)
    }

    func emitSeek(to microseconds: Int64, in player: Service) {
        unsafe huddle_emit_seeked(bus, player.path, player.interface, microseconds)
    }

    func listen(to signal: String, of service: Service) {
        unsafe sd_bus_match_signal(
            bus,
            nil,
            service.name,
            service.path,
            service.interface,
            signal,
            huddle_signal,
            handlers
        )
    }

    /// Returns the first value of the reply, if the call succeeds and has one.
    @discardableResult
    func call(_ method: String, of service: Service, _ arguments: [BusValue]) -> BusValue? {
        var (message, reply): (OpaquePointer?, OpaquePointer?) = (nil, nil)
        defer {
            unsafe sd_bus_message_unref(message)
            unsafe sd_bus_message_unref(reply)
        }
        guard
            unsafe sd_bus_message_new_method_call(
                bus,
                &message,
                service.name,
                service.path,
                service.interface,
                method
            ) >= 0
        else { return nil }
        for argument in arguments { unsafe Self.append(argument, to: message) }
        return unsafe sd_bus_call(bus, message, 0, nil, &reply) < 0 ? nil : Self.read(reply).first
    }

    private static func append(_ value: BusValue, to message: OpaquePointer?) {
        func basic(_ number: some BitwiseCopyable) {
            unsafe withUnsafeBytes(of: number) {
                _ = unsafe sd_bus_message_append_basic(message, type, $0.baseAddress)
            }
        }
        func container(_ kind: Unicode.Scalar, _ contents: String, _ body: () -> Void) {
            unsafe sd_bus_message_open_container(message, CChar(kind.value), contents)
            body()
            unsafe sd_bus_message_close_container(message)
        }
        let type: CChar = value.signature.utf8CString[0]
        switch value {
        case .string(let text), .path(let text):
            unsafe sd_bus_message_append_basic(message, type, text)
        case .boolean(let flag): basic(Int32(flag ? 1 : 0))
        case .integer(let number): basic(number)
        case .int32(let number), .descriptor(let number): basic(number)
        case .cookie(let number): basic(number)
        case .double(let number): basic(number)
        case .strings(let texts):
            container("a", "s") { for text in texts { unsafe append(.string(text), to: message) } }
        case .dictionary(let entries):
            container("a", "{sv}") {
                for (key, entry) in entries {
                    container("e", "sv") {
                        unsafe append(.string(key), to: message)
                        container("v", entry.signature) { unsafe append(entry, to: message) }
                    }
                }
            }
        }
    }

    /// Reads the leading values of basic types, and arrays of strings.
    private static func read(_ message: OpaquePointer?) -> [BusValue] {
        var (values, type): ([BusValue], CChar) = ([], 0)
        while unsafe sd_bus_message_peek_type(message, &type, nil) > 0 {
            if type == CChar(UInt8(ascii: "a")) {
                guard unsafe sd_bus_message_enter_container(message, type, "s") > 0 else { break }
                let texts: [String] = unsafe read(message).compactMap {
                    if case .string(let text) = $0 { text } else { nil }
                }
                unsafe sd_bus_message_exit_container(message)
                values.append(.strings(texts))
                continue
            }
            // Huddle runs on little-endian machines, so a word holds each type in its low bits.
            var word: UInt64 = 0
            guard unsafe sd_bus_message_read_basic(message, type, &word) > 0 else { break }
            switch Unicode.Scalar(UInt8(type)) {
            case "b": values.append(.boolean(word != 0))
            case "x": values.append(.integer(Int64(bitPattern: word)))
            case "u": values.append(.cookie(UInt32(word)))
            case "d": values.append(.double(Double(bitPattern: word)))
            case "h": values.append(.descriptor(fcntl(Int32(word), F_DUPFD_CLOEXEC, 3)))
            case "o", "s":
                guard let text = unsafe UnsafePointer<CChar>(bitPattern: UInt(word)) else { break }
                let string: String = unsafe String(cString: text)
                values.append(type == CChar(UInt8(ascii: "o")) ? .path(string) : .string(string))
            default: break
            }
        }
        return values
    }
}
