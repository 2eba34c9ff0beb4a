/// Why a node must not resume the room that it stored last.
package enum Rejection: Hashable, Sendable {
    /// A member removed this node.
    case removed
    /// The room does not list this node's key, as in a copied home whose key was replaced.
    case unknownKey
}
