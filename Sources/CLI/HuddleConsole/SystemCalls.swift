import Glibc
import Huddle
import HuddleClient

// Every call of this module into C that takes a pointer: the one file here, beside `Signals`,
// that holds `unsafe`.

/// Writes all of `bytes`; what a closed reader misses is lost.
///
/// - Returns: 0, or the `errno` that kept the rest from being written.
@discardableResult
package func writeAll(_ bytes: some Collection<UInt8>, to descriptor: Int32) -> Int32 {
    var rest = Array(bytes)[...]
    while !rest.isEmpty {
        let count = unsafe rest.withUnsafeBytes {
            unsafe write(descriptor, $0.baseAddress, $0.count)
        }
        if count < 0, errno == EINTR { continue }
        guard count > 0 else { return errno }
        rest = rest.dropFirst(count)
    }
    return 0
}

/// Opens `/dev/null` for each of the three streams that is closed: else the next file or socket would be one of them.
package func openMissingStreams() {
    var descriptor = unsafe open("/dev/null", O_RDWR)
    while (0...2).contains(descriptor) { descriptor = unsafe open("/dev/null", O_RDWR) }
    if descriptor > 2 { close(descriptor) }
}

/// Reads what is there, waiting for the first byte; empty at the end, `nil` if reading failed.
package func readSome(_ descriptor: Int32, limit: Int = 4096) -> [UInt8]? {
    var buffer = [UInt8](repeating: 0, count: limit)
    while true {
        let count = unsafe buffer.withUnsafeMutableBytes {
            unsafe read(descriptor, $0.baseAddress, $0.count)
        }
        if count < 0, errno == EINTR { continue }
        return count < 0 ? nil : Array(buffer[..<count])
    }
}

/// Waits until one of the descriptors has something to read, or was closed; which ones are.
package func waitReadable(_ descriptors: [Int32], within timeout: Duration) -> [Bool] {
    var entries = descriptors.map { pollfd(fd: $0, events: Int16(POLLIN), revents: 0) }
    let milliseconds = Int32(
        clamping: (timeout.components.seconds * 1000)
            + timeout.components.attoseconds / 1_000_000_000_000_000
    )
    _ = unsafe poll(&entries, nfds_t(entries.count), milliseconds)
    return entries.map { $0.revents != 0 }
}

/// Waits until a descriptor is readable or `timeout` has passed; returns `false` as soon as nobody reads standard output.
package func waitWhileOutputIsOpen(for descriptor: Int32, within timeout: Duration) -> Bool {
    var entries: [pollfd] = [
        pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0),
        pollfd(fd: 1, events: 0, revents: 0),
    ]
    _ = unsafe poll(&entries, 2, Int32(clamping: Int((timeout / .milliseconds(1)).rounded(.up))))
    return entries[1].revents == 0
}

/// Returns two connected sockets, of which a child inherits the second.
package func makeChannelToChild() throws(Failure) -> (own: Int32, inherited: Int32) {
    var ends: [Int32] = [0, 0]
    guard unsafe socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue), 0, &ends) == 0 else {
        throw Failure("system", "cannot create a socket pair: \(systemMessage(errno))")
    }
    _ = fcntl(ends[0], F_SETFD, FD_CLOEXEC)
    return (ends[0], ends[1])
}

/// Writes one byte to a socket without waiting; a signal handler may call it.
package func sendByte(_ value: UInt8, to socket: Int32) {
    var byte: UInt8 = value
    let saved: Int32 = errno
    _ = unsafe send(socket, &byte, 1, Int32(MSG_NOSIGNAL | MSG_DONTWAIT))
    errno = saved
}

/// The environment's entries as they were given, including bytes that are not valid UTF-8.
package func rawEnvironment() -> [[UInt8]] {
    var entries: [[UInt8]] = []
    while let entry = unsafe environ[entries.count] {
        entries.append(unsafe Array(UnsafeRawBufferPointer(start: entry, count: strlen(entry))))
    }
    return entries
}

/// Opens a file for reading; `nil` with `errno` set if that fails.
package func openForReading(_ path: String) -> Int32? {
    let descriptor = unsafe open(path, O_RDONLY | O_CLOEXEC)
    return descriptor < 0 ? nil : descriptor
}

/// The size of the file behind a descriptor; `nil` if it is not a regular file.
package func regularFileSize(_ descriptor: Int32) -> Int? {
    var status: stat = stat()
    guard unsafe fstat(descriptor, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
        return nil
    }
    return status.st_size
}

/// If stderr is the file at `path` and has outgrown `limit`, renames it to `PATH.1` and starts a new one.
func rotateErrorFile(_ path: String, above limit: Int) {
    var (own, named): (stat, stat) = (stat(), stat())
    guard unsafe fstat(2, &own) == 0, own.st_size >= limit, unsafe stat(path, &named) == 0,
        (own.st_dev, own.st_ino) == (named.st_dev, named.st_ino),
        unsafe rename(path, path + ".1") == 0
    else { return }
    let new: Int32 = unsafe open(path, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW, 0o600)
    guard new >= 0 else { return }
    dup2(new, 2)
    close(new)
}

/// A pipe, reading end first, that no child inherits by accident.
package func makePipe() throws(Failure) -> (reading: Int32, writing: Int32) {
    var ends: [Int32] = [0, 0]
    guard unsafe pipe(&ends) == 0 else {
        throw Failure("system", "cannot create a pipe: \(systemMessage(errno))")
    }
    for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
    return (ends[0], ends[1])
}

/// Makes a directory and its parents, each 0700; what fails shows when the directory is used.
package func makeDirectories(_ path: String) {
    var made = ""
    for part in path.split(separator: "/") {
        made += "/" + part
        _ = unsafe mkdir(made, 0o700)
    }
}

/// Why no file can be made in the directory, in the system's words; `nil` if one can.
package func whyNotWritable(_ directory: String) -> String? {
    unsafe access(directory, W_OK | X_OK) == 0 ? nil : systemMessage(errno)
}

/// A new directory of mode 0700 below `folder`, its name beginning with `prefix`.
package func makeTemporaryDirectory(in folder: String, prefix: String) throws(Failure) -> String {
    var template = Array("\(folder)/\(prefix)XXXXXX".utf8CString)
    guard unsafe mkdtemp(&template) != nil else {
        throw Failure("system", "cannot create a directory in \(folder): \(systemMessage(errno))")
    }
    return String(decoding: template.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self)
}

/// The value of an environment variable; an empty one counts as unset.
package func environment(_ name: String) -> String? {
    guard let value = unsafe getenv(name) else { return nil }
    let text = unsafe String(cString: value)
    return text.isEmpty ? nil : text
}

/// Every variable of this process's environment, as `NAME=value`.
package func wholeEnvironment() -> [String] {
    var variables: [String] = []
    var index = 0
    while true {
        guard let entry = unsafe environ[index] else { return variables }
        variables.append(unsafe String(cString: entry))
        index += 1
    }
}

/// The machine's name up to the first dot.
package func hostName() -> String {
    var buffer = [CChar](repeating: 0, count: 256)
    _ = unsafe gethostname(&buffer, buffer.count - 1)
    let bytes = buffer.prefix { $0 != 0 }.map(UInt8.init(bitPattern:))
    let name = String(decoding: bytes, as: UTF8.self)
    return name.split(separator: ".").first.map(String.init) ?? "huddle"
}

/// The path of this program.
package let executable: String = {
    var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
    let count = unsafe readlink("/proc/self/exe", &buffer, buffer.count - 1)
    guard count > 0 else { return CommandLine.arguments.first ?? "huddle" }
    return String(decoding: buffer[..<count].map(UInt8.init(bitPattern:)), as: UTF8.self)
}()

/// What the system calls the error `code`.
package func systemMessage(_ code: Int32) -> String {
    unsafe String(cString: strerror(code))
}

/// The arguments as they were given, including bytes that are not valid UTF-8.
package func rawArguments() -> [[UInt8]] {
    (1..<Int(CommandLine.argc)).map { index in
        guard let argument = unsafe CommandLine.unsafeArgv[index] else { return [] }
        return unsafe Array(UnsafeRawBufferPointer(start: argument, count: strlen(argument)))
    }
}

/// Overwrites this process's arguments behind the command's name, where others could read them.
package func overwriteArguments() {
    for index in 2..<max(2, Int(CommandLine.argc)) {
        guard let argument = unsafe CommandLine.unsafeArgv[index] else { continue }
        _ = unsafe memset(argument, 0x2a, strlen(argument))
    }
}

/// Takes the rights of other users away from the file that standard output leads to, if it leads to one.
package func makeOutputPrivate() {
    var status: stat = stat()
    guard unsafe fstat(1, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return }
    // This fails only for another user's file, whose owner has chosen who may read it.
    _ = fchmod(1, status.st_mode & S_IRWXU)
}

/// Runs `body` while the terminal shows nothing of what is typed.
package func withoutEcho<Result>(_ body: () -> Result) -> Result {
    var before = termios()
    guard unsafe tcgetattr(0, &before) == 0 else { return body() }
    var silent = before
    silent.c_lflag &= ~tcflag_t(ECHO)
    _ = unsafe tcsetattr(0, TCSAFLUSH, &silent)
    defer { _ = unsafe tcsetattr(0, TCSAFLUSH, &before) }
    return body()
}

/// The columns of the terminal behind stdout; 80 if it does not say.
package func terminalWidth() -> Int {
    var size = winsize()
    let isKnown = unsafe ioctl(1, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
    return isKnown ? Int(size.ws_col) : 80
}

/// Whether nobody can read what is written to the descriptor any more.
package func isAbandoned(_ descriptor: Int32) -> Bool {
    var entry = pollfd(fd: descriptor, events: 0, revents: 0)
    return unsafe poll(&entry, 1, 0) > 0
}

/// Has the terminal hand over each key as it is pressed and show none, until the answer is called.
///
/// `nil` if there is no terminal, or if it is busy with another program.
package func takeSingleKeys() -> (@Sendable () -> Void)? {
    var before = termios()
    guard tcgetpgrp(0) == getpgrp(), unsafe tcgetattr(0, &before) == 0 else { return nil }
    var single = before
    single.c_lflag &= ~tcflag_t(ECHO | ICANON)
    guard unsafe single.c_lflag == before.c_lflag || tcsetattr(0, TCSANOW, &single) == 0 else {
        return nil
    }
    return { [before] in
        var before = before
        _ = unsafe tcsetattr(0, TCSANOW, &before)
    }
}

/// Seconds of processor time of this process so far, user and system.
package func processorTime() -> Double {
    var usage = rusage()
    unsafe getrusage(__rusage_who_t(RUSAGE_SELF.rawValue), &usage)
    func seconds(_ time: timeval) -> Double { Double(time.tv_sec) + Double(time.tv_usec) / 1e6 }
    return seconds(usage.ru_utime) + seconds(usage.ru_stime)
}
