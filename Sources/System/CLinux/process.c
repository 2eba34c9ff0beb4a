// Starts child processes, and waits for them.
#define _GNU_SOURCE
#include "CLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/// A detached child has the three standard streams, and descriptor 3.
enum { child_descriptors = 4 };

/// Splits words that each end with a zero byte into the array that `execve` takes; the caller frees it.
static char **word_list(const uint8_t *text, int64_t byte_count) {
    size_t count = 0;
    for (int64_t i = 0; i < byte_count; i++) count += text[i] == 0;
    char **words = calloc(count + 1, sizeof *words);
    if (!words) return NULL;
    const char *word = (const char *)text;
    for (size_t i = 0; i < count; i++, word += strlen(word) + 1) words[i] = (char *)word;
    return words;
}

/// Marks all descriptors from `first` on, so that `execve` closes them.
static void close_on_exec(int first) {
    if (syscall(SYS_close_range, (unsigned)first, ~0u, 4u /* CLOSE_RANGE_CLOEXEC */) == 0) return;
    // Kernels before 5.11. The limit of a container can be a billion.
    long limit = sysconf(_SC_OPEN_MAX);
    for (int fd = first; fd < limit && fd < 65536; fd++) fcntl(fd, F_SETFD, FD_CLOEXEC);
}

/// Gives a child its own process group and descriptors; returns an errno or zero.
static int detach(const linux_launch *how) {
    if ((how->has_own_session ? setsid() : setpgid(0, 0)) < 0) return errno;
    int sources[child_descriptors] = {how->input, how->output, how->errors, how->passing};
    int count = how->passing < 0 ? child_descriptors - 1 : child_descriptors;
    // One descriptor's source may be another's target, so all move out of the way first.
    for (int fd = 0; fd < count; fd++) {
        int source = sources[fd] < 0 ? open("/dev/null", O_RDWR | O_CLOEXEC) : sources[fd];
        if (source < 0 || (sources[fd] = fcntl(source, F_DUPFD, child_descriptors)) < 0) return errno;
    }
    for (int fd = 0; fd < count; fd++) {
        if (dup2(sources[fd], fd) < 0) return errno;
    }
    close_on_exec(count);
    return 0;
}

/// Whether a signal that the parent ignores stays ignored, as SIGHUP must under `nohup`.
static bool stays_ignored(const linux_launch *how, int number) {
    // Programs ignore these for reasons of their own, and a child needs them to end and to wait.
    return how->is_attached || (number != SIGPIPE && number != SIGINT && number != SIGTERM && number != SIGCHLD);
}

/// Turns the child into the program, or returns an errno. It may share the parent's memory and locks.
static int become(const linux_launch *how, char **arguments, char **environment, int parent) {
    if (how->death_signal != 0) {
        if (prctl(PR_SET_PDEATHSIG, how->death_signal, 0, 0, 0) < 0) return errno;
        // The parent may have ended before the call above.
        if (getppid() != parent) return ESRCH;
    }
    int code = how->is_attached ? 0 : detach(how);
    if (code != 0) return code;
    for (int number = 1; number < NSIG; number++) {
        if (signal(number, SIG_DFL) == SIG_IGN && stays_ignored(how, number)) signal(number, SIG_IGN);
    }
    // Until the supervisor has left, killing the group would leave nobody to end the descendants.
    while (how->witness >= 0 && getsid(parent) == getsid(0)) nanosleep(&(struct timespec){0, 100000}, NULL);
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    // `execvpe` passes a file of an unknown format to the shell, which would hide a damaged program.
    if (!how->is_attached && strchr(arguments[0], '/')) {
        execve(arguments[0], arguments, environment);
    } else {
        execvpe(arguments[0], arguments, environment);
    }
    return errno;
}

/// Answers questions until the socket closes. All signals are blocked, so the kernel remembers them.
static _Noreturn void serve_as_witness(int connection) {
    dup2(connection, 0);
    if (syscall(SYS_close_range, 1u, ~0u, 0u) < 0) {
        for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd > 0; fd--) close((int)fd);
    }
    uint8_t byte;
    while (read(0, &byte, 1) == 1) {
        sigset_t wanted;
        sigemptyset(&wanted);
        sigaddset(&wanted, byte);
        if (sigtimedwait(&wanted, NULL, &(struct timespec){0}) > 0) byte += 128;
        if (write(0, &byte, 1) != 1) break;
    }
    _exit(0);
}

/// Creates the child, which writes its errno to `report` if it cannot run the program.
static int create_child(const linux_launch *how, char **arguments, char **environment, int report) {
    int parent = getpid();
    int child;
    // `vfork` copies no page tables, but suspends the parent. That of an attached child must go on:
    // it has to leave its session, and to stop with its job.
    if (how->is_attached) {
        child = fork();
    } else {
        child = vfork();
    }
    if (child == 0) {
        int code = become(how, arguments, environment, parent);
        _exit(write(report, &code, sizeof code) == sizeof code ? 127 : 126);
    }
    return child < 0 ? -errno : child;
}

static int spawn(const linux_launch *how, char **arguments, char **environment) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) < 0) return -errno;
    // The child overwrites the lowest descriptors.
    int report = fcntl(ends[1], F_DUPFD_CLOEXEC, child_descriptors);
    int child = report < 0 ? -errno : 0;
    close(ends[1]);
    // No handler of the parent may run in the child.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    if (report >= 0) {
        child = create_child(how, arguments, environment, report);
        close(report);
    }
    if (child > 0 && how->witness >= 0) {
        // In this order, the witness sees no signal that the program misses.
        if (fork() == 0) serve_as_witness(how->witness);
        if (setsid() < 0) kill(child, SIGKILL);
    }
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    int code = 0;
    // The program's start closes the pipe.
    if (child > 0 && TEMP_FAILURE_RETRY(read(ends[0], &code, sizeof code)) > 0) {
        TEMP_FAILURE_RETRY(waitpid(child, NULL, 0));
        child = -code;
    }
    close(ends[0]);
    return child;
}

int linux_spawn(linux_launch how, const uint8_t *arguments, int64_t argument_bytes,
                const uint8_t *environment, int64_t environment_bytes) {
    char **words = word_list(arguments, argument_bytes);
    char **variables = word_list(environment, environment_bytes);
    int child = words && variables ? spawn(&how, words, variables) : -ENOMEM;
    free(words);
    free(variables);
    return child;
}

int linux_execute(const uint8_t *arguments, int64_t argument_bytes, const uint8_t *environment,
                  int64_t environment_bytes) {
    char **words = word_list(arguments, argument_bytes);
    char **variables = word_list(environment, environment_bytes);
    // The threads of the Swift runtime block signals, and a program would inherit that.
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, NULL);
    int code = words && variables && execvpe(words[0], words, variables) < 0 ? errno : ENOMEM;
    free(words);
    free(variables);
    return -code;
}

linux_child linux_wait_child(int process, bool blocks, bool reaps) {
    siginfo_t info = {0};
    int options = WEXITED | (blocks ? 0 : WNOHANG) | (reaps ? 0 : WNOWAIT);
    if (TEMP_FAILURE_RETRY(waitid(process < 0 ? P_ALL : P_PID, (id_t)process, &info, options)) < 0) {
        return (linux_child){.id = -errno};
    }
    return (linux_child){.id = info.si_pid, .was_killed = info.si_code != CLD_EXITED, .code = info.si_status};
}

int linux_adopt_orphans(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) < 0 ? -errno : 0; }

int linux_kill(int process, int signal) { return kill(process, signal) < 0 ? -errno : 0; }
