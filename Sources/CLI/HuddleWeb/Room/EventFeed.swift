import Foundation
import Huddle
import HuddleClient
import Synchronization

/// The latest value of each named section, for server-sent events.
///
/// Nothing is queued: a slow browser skips versions, and never holds up the publisher.
final class EventFeed: Sendable {
    private let sections: Mutex<[String: String]> = Mutex([:])
    private let changed: NSCondition = NSCondition()

    func publish(_ name: String, _ value: JSON) {
        let text: String = value.description
        changed.withLock {
            if sections.withLock({ $0.updateValue(text, forKey: name) }) != text {
                changed.broadcast()
            }
        }
    }

    /// Waits up to two seconds for sections that differ from `sent`; without any, returns a heartbeat.
    func events(after sent: inout [String: String]) -> String {
        let current: [String: String] = changed.withLock {
            if sections.withLock({ $0 }) == sent { _ = changed.wait(until: Date() + 2) }
            return sections.withLock { $0 }
        }
        defer { sent = current }
        let members: [String] = current.filter { sent[$0.key] != $0.value }.map {
            "\"\($0)\":\($1)"
        }
        return "data: {\(members.joined(separator: ","))}\n\n"
    }
}
