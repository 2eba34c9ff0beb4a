import Foundation
import GroupActivities
import Huddle
import HuddleClient
import MeshWire
import MessageCoding

/// Starts and describes the activities of Apple's API.
struct Activities {
    let node: Node

    /// Starts an activity whose value has the fields given, as a program's `Codable` has them.
    func start(
        _ identifier: String,
        _ title: String?,
        payload: JSON
    ) async throws -> StartedActivity {
        let room = try await node.requireRoom()
        var shown = GroupActivityMetadata()
        // A campaign is checked before it is shown to anybody, and says itself what is shown.
        let campaign =
            identifier == CampaignActivity.activityIdentifier
            ? try CampaignActivity(extras: texts(payload)) : nil
        if let campaign { shown = campaign.metadata }
        shown.title = title ?? shown.title
        let (session, isNew) =
            if let campaign {
                try await room.node.startActivity(identifier, fields: campaign, shown: shown)
            } else {
                try await room.node.startActivity(identifier, fields: payload, shown: shown)
            }
        return StartedActivity(
            session: hexadecimal(session.id.bytes),
            activity: identifier,
            isNew: isNew
        )
    }

    /// The members of an object that are texts.
    private func texts(_ json: JSON) -> [String: String] {
        var texts: [String: String] = [:]
        for member in json.members ?? [] { texts[member.key] = member.value.text }
        return texts
    }

    /// The title and the address that people are shown of an activity, if its metadata are of Apple's form.
    static func shown(_ activity: SessionActivity?) -> (title: String?, address: String?) {
        guard let bytes = activity?.metadata, !bytes.isEmpty,
            let shown = try? MessageDecoder().decode(GroupActivityMetadata.self, from: bytes)
        else { return (nil, nil) }
        return (shown.title, shown.fallbackURL?.absoluteString)
    }
}
