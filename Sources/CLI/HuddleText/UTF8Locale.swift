import Glibc

/// The locale `C.UTF-8`, for C functions that depend on the character set.
///
/// Huddle's text is UTF-8 whatever the environment says.
package enum UTF8Locale {
    /// It is never changed or freed, so all threads can use it.
    nonisolated(unsafe) private static let locale: locale_t? = unsafe newlocale(
        1 << LC_CTYPE,
        "C.UTF-8",
        nil
    )

    /// Runs `body` with this locale on the calling thread.
    package static func run<Result>(_ body: () -> Result) -> Result {
        let previous: locale_t? = unsafe uselocale(locale)
        defer { unsafe uselocale(previous) }
        return body()
    }
}
