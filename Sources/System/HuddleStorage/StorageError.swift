/// Why a stored room cannot be read.
package struct StorageError: Error {
    package let description: String
    /// What the user can do about it.
    package let hint: String?

    init(_ description: String, hint: String? = nil) {
        self.description = description
        self.hint = hint
    }
}
