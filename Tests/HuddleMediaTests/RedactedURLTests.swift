import HuddleMedia
import Testing

@Suite("URL redaction")
struct RedactedURLTests {
    @Test(arguments: [
        ("https://u:p@h/a/b%20c.mkv?t=1#f", "https://h/a/b%20c.mkv", "b c.mkv"),
        ("https://token@h:8443/f.mp4;session=1", "https://h:8443/f.mp4", "f.mp4"),
        ("https://u:p@ss@h/f.mp4", "https://h/f.mp4", "f.mp4"),
        ("https://u:p/a#s?s@h/f.mp4", "https://h/f.mp4", "f.mp4"),
        ("http://[::1]:80/@ada/f.mp4?mail=a@b.org", "http://[::1]:80/@ada/f.mp4", "f.mp4"),
        ("http://h:80/@ada/token", "http://h:80/@ada/token", ""),
        ("ftp://u:p@example.org", "ftp://example.org", ""),
    ])
    func redacts(url: String, text: String, fileName: String) {
        #expect(RedactedURL(url).text == text)
        #expect(RedactedURL(url).fileName == fileName)
    }
}
