package import Huddle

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
        try answer(to: send(request), within: timeout)
    }
}
