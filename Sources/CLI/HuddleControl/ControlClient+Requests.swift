import Huddle
package import HuddleClient

extension ControlClient {
    /// Sends a request without waiting for its response.
    package func send(_ request: Request) throws(ControlFailure) -> Pending {
        guard let nested = JSON(encoding: request).members?.first else {
            throw .request("the request cannot be encoded as JSON")
        }
        return try send(nested.key, nested.value.members ?? [])
    }

    /// Sends a request and waits for its response.
    @discardableResult
    package func ask(
        _ request: Request,
        within timeout: Duration = .seconds(15)
    ) throws(ControlFailure) -> ControlReply {
        let pending: Pending = try send(request)
        do {
            return try answer(to: pending, within: timeout)
        } catch var failure {
            if request.writesValues, failure.mayTakeEffect == nil,
                ["timeOut", "closed"].contains(failure.code)
            {
                failure.mayTakeEffect = true
                if !failure.message.hasSuffix("take effect") {
                    failure.message += "; the write may still take effect"
                }
            }
            throw failure
        }
    }
}
