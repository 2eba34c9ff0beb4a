extension Optional {
    /// Sets a field of the wrapped value, if there is one.
    ///
    /// Use it for fields that own memory. In a noncopyable struct such as ``ConsensusCore``, Swift 6.3
    /// compiles `optional?.field = value` without releasing the old value.
    @inline(__always)
    mutating func set<Value>(_ field: WritableKeyPath<Wrapped, Value>, to value: Value) {
        self?[keyPath: field] = value
    }
}
