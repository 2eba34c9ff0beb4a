/// Tells the running task from the others that exist at the same time.
struct TaskID: Hashable, Sendable {
    private let hash: Int

    /// The running task, or `nil` outside one.
    ///
    /// It is safe because only the task's hash leaves the closure.
    static var current: TaskID? {
        unsafe withUnsafeCurrentTask { task in
            guard let hash = unsafe task?.hashValue else { return nil }
            return TaskID(hash: hash)
        }
    }
}
