import CWebAssets

/// A file of the page, embedded in the executable.
///
/// The pointer is safe because it refers to a constant.
struct WebAsset {
    private static let types: [Substring?: String] = [
        "html": "text/html", "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml",
    ]

    let type: String
    let text: String

    init?(_ name: String) {
        guard let type = Self.types[name.split(separator: ".").last],
            let bytes = unsafe huddle_web_asset(name)
        else { return nil }
        (self.type, text) = (type, unsafe String(cString: bytes))
    }
}
