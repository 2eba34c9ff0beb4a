import HuddleConsole

/// Warns that a measurement comes from a build for development.
enum BuildNotice {
    /// Whether assertions are compiled in, as they are in every build but the shipped one.
    private static var hasAssertions: Bool {
        var isEvaluated: Bool = false
        assert(
            {
                isEvaluated = true
                return true
            }()
        )
        return isEvaluated
    }

    static func warnIfUnoptimized() {
        guard hasAssertions else { return }
        Terminal.log(
            "huddle: this build is unoptimized, so its figures are too slow; "
                + "run Tools/install for an optimized one"
        )
    }
}
