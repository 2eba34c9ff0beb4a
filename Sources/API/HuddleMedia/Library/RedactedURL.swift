import Foundation

/// The parts of a URL that are safe to display or share.
///
/// Works on the text, because URLs that are malformed or refused appear in error messages too.
package struct RedactedURL: Sendable {
    /// The URL without user name, password, query and fragment.
    package let text: String
    /// The URL without user name, password and fragment; it may contain a token.
    package let resource: String
    /// The last path component if it looks like a file name; any other part may be a token.
    package let fileName: String

    package init(_ url: String) {
        // The second alternative covers a password with an unescaped delimiter.
        let userInfo = /^([^:]*:\/\/)(?:[^\/?#]*@|[^\/?#:\[]*:(?!\d*[\/?#]).*@)/
        resource = String(url.replacing(userInfo) { $0.1 }.prefix { $0 != "#" })
        text = String(resource.prefix { $0 != "?" && $0 != ";" })
        let name = String(text.split(separator: "/").dropFirst(2).last ?? "")
        fileName = name.contains(/^[^@]+\.\w{2,4}$/) ? name.removingPercentEncoding ?? name : ""
    }
}
