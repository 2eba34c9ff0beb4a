import MeshConsensus
import MeshEngine
import Testing

@testable import Huddle

@Suite("Writes with an unknown outcome") struct UnknownOutcomeTests {
    @Test("say that they may take effect", arguments: [SubmitError.originExpired, .noStore])
    func unknown(cause: SubmitError) {
        let error = HuddleError(SubmitFailure.refused(cause))
        #expect(error.mayTakeEffect)
        #expect(error.description.contains("may or may not"))
    }

    @Test("differ from writes that were never sent")
    func refused() {
        #expect(!HuddleError(SubmitFailure.refused(.busy)).mayTakeEffect)
    }
}
