public import Foundation

extension TransferError: LocalizedError {
    /// The text of `localizedDescription`.
    public var errorDescription: String? { description }
}
