import Huddle
import HuddleConsole
import HuddleControl
import MeshWire

extension FenceList {
    /// Returns the fences of the locks under which this process runs.
    static func inherited() throws(Failure) -> FenceList {
        try FenceList(environment(Fence.variable), from: Fence.variable)
    }
}
