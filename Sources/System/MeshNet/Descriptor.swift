import CLinux

/// An open file descriptor with one owner; closed when it dies.
package struct Descriptor: ~Copyable, Sendable {
    /// The number the kernel knows it by.
    package let number: Int32

    /// Takes over the descriptor a `CLinux` call opened.
    init(_ call: String, _ value: Int32) throws(SystemError) {
        number = try checked(call, value)
    }

    deinit {
        // Nothing can be done about a failure, and Linux closes the descriptor anyway.
        _ = linux_close(number)
    }
}

/// A descriptor that one process passes to another over a Unix socket; closed with its last reference.
package final class PassedDescriptor: Sendable {
    private let descriptor: Descriptor

    /// Takes over an open descriptor; throws if the number is that of an error.
    package init(taking number: Int32) throws(SystemError) {
        descriptor = try Descriptor("recvmsg", number)
    }

    /// The number the kernel knows it by.
    package var number: Int32 { descriptor.number }
}
