extension String {
    /// Decodes UTF-8, or returns `nil` if it is invalid.
    ///
    /// It is several times as fast as `init(validating:as:)`, which the compiler cannot specialize.
    package init?(validUTF8 bytes: ArraySlice<UInt8>) {
        guard let text = try? UTF8Span(validating: bytes.span) else { return nil }
        self.init(copying: text)
    }
}
