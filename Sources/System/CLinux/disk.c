// Lets one thread see the writes and syncs of other processes before they happen, through seccomp.
#define _GNU_SOURCE
#include "CLinux.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#if defined(__x86_64__)
#define ARCHITECTURE AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#else
#define ARCHITECTURE 0
#endif

// These are newer than the headers of some supported systems.
enum { WAIT_KILLABLE = 1 << 5, SYNC_WAKE_UP = 1 };
#define SET_NOTIFICATION_FLAGS SECCOMP_IOW(4, __u64)

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define RETURN(action) BPF_STMT(BPF_RET | BPF_K, action)
#define ON_CALL(name, action) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##name, 0, 1), RETURN(action)
#define TRAP(name) ON_CALL(name, SECCOMP_RET_USER_NOTIF)

static int install(const struct sock_fprog *program) {
    // Without the second flag, a signal could interrupt a write to a file, which programs do not expect.
    unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER;
    long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags | WAIT_KILLABLE, program);
    if (listener < 0 && errno == EINVAL) listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, program);
    return listener < 0 ? -errno : (int)listener;
}

int linux_trap_file_calls(void) {
    struct sock_filter filter[] = {
        LOAD(arch),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, ARCHITECTURE, 1, 0),
        RETURN(SECCOMP_RET_ALLOW),
        LOAD(nr),
        TRAP(write), TRAP(pwrite64), TRAP(writev), TRAP(pwritev), TRAP(pwritev2),
        TRAP(sendfile), TRAP(splice), TRAP(copy_file_range), TRAP(fallocate),
        TRAP(fsync), TRAP(fdatasync), TRAP(syncfs), TRAP(sync),
        // Their syncs would go unseen. Programs fall back to plain calls on a kernel without them.
        ON_CALL(io_uring_setup, SECCOMP_RET_ERRNO | ENOSYS),
        ON_CALL(io_setup, SECCOMP_RET_ERRNO | ENOSYS),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_mmap, 0, 5),
        LOAD(args[2]),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, PROT_WRITE, 0, 3),
        LOAD(args[3]),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, MAP_SHARED, 0, 1),
        RETURN(SECCOMP_RET_USER_NOTIF),
        RETURN(SECCOMP_RET_ALLOW),
    };
    if (ARCHITECTURE == 0) return -ENOSYS;
    struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
    int listener = install(&program);
    // Only root in its user namespace may leave set-user-ID programs working.
    if (listener == -EACCES && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0) listener = install(&program);
    if (listener >= 0) ioctl(listener, SET_NOTIFICATION_FLAGS, (unsigned long)SYNC_WAKE_UP);
    return listener;
}

linux_file linux_file_at(const char *path) {
    struct statx status;
    if (statx(AT_FDCWD, path, 0, STATX_TYPE | STATX_INO | STATX_SIZE | STATX_BTIME, &status) < 0)
        return (linux_file){.error = errno};
    if (!S_ISREG(status.stx_mode) && !S_ISDIR(status.stx_mode)) return (linux_file){.error = EINVAL};
    return (linux_file){
        .is_directory = S_ISDIR(status.stx_mode),
        .device = (uint64_t)status.stx_dev_major << 32 | status.stx_dev_minor,
        .inode = status.stx_ino,
        .birth = status.stx_mask & STATX_BTIME ? status.stx_btime.tv_sec * 1000000000 + status.stx_btime.tv_nsec : 0,
        .size = (int64_t)status.stx_size,
    };
}

static bool read_memory(int thread, uint64_t address, void *bytes, size_t count) {
    struct iovec local = {bytes, count}, remote = {(void *)address, count};
    return process_vm_readv(thread, &local, 1, &remote, 1, 0) == (ssize_t)count;
}

/// No call writes more than this.
static int64_t clamped(uint64_t count) { return count > INT32_MAX ? INT32_MAX : (int64_t)count; }

static int64_t vector_bytes(int thread, uint64_t address, uint64_t count) {
    struct iovec pieces[1024];
    if (count > 1024 || !read_memory(thread, address, pieces, count * sizeof *pieces)) return INT32_MAX;
    int64_t total = 0;
    for (uint64_t index = 0; index < count; index++) total += clamped(pieces[index].iov_len);
    return clamped((uint64_t)total);
}

/// Finds out which bytes a write replaces, and whether it syncs them.
static void locate(const struct seccomp_data *data, linux_file_call *call) {
    const __u64 *arguments = data->args;
    int64_t offset = -1;
    uint64_t options = data->nr == SYS_pwritev2 ? arguments[5] : 0;
    switch (data->nr) {
    case SYS_pwrite64: offset = (int64_t)arguments[3]; // fall through
    case SYS_write: call->count = clamped(arguments[2]); break;
    case SYS_pwritev:
    case SYS_pwritev2: offset = (int64_t)arguments[3]; // fall through
    case SYS_writev: call->count = vector_bytes(call->thread, arguments[1], arguments[2]); break;
    case SYS_sendfile: call->count = clamped(arguments[3]); break;
    default:
        if (arguments[3] != 0) read_memory(call->thread, arguments[3], &offset, sizeof offset);
        call->count = clamped(arguments[4]);
    }
    char path[64];
    long long position = 0;
    unsigned flags = 0;
    snprintf(path, sizeof path, "/proc/%d/fdinfo/%d", call->thread, call->fd);
    FILE *information = fopen(path, "re");
    if (information) {
        if (fscanf(information, "pos: %lld flags: %o", &position, &flags) != 2) flags = 0;
        fclose(information);
    }
    bool appends = flags & O_APPEND || options & RWF_APPEND;
    call->offset = appends ? call->file.size : offset < 0 ? position : offset;
    call->is_synced = flags & O_DSYNC || options & (RWF_DSYNC | RWF_SYNC);
}

/// Returns `false` for a call that neither concerns a regular file nor syncs a directory.
static bool describe(const struct seccomp_data *data, linux_file_call *call) {
    call->kind = LINUX_SYNC_ALL;
    if (data->nr == SYS_sync || data->nr == SYS_syncfs) return true;
    bool is_copy = data->nr == SYS_splice || data->nr == SYS_copy_file_range;
    call->fd = (int)data->args[data->nr == SYS_mmap ? 4 : is_copy ? 2 : 0];
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd/%d", call->thread, call->fd);
    call->file = linux_file_at(path);
    if (call->file.error == EACCES) {
        call->kind = LINUX_HIDDEN;
        return true;
    }
    if (call->file.error != 0) return false;
    if (call->file.is_directory && data->nr != SYS_fsync && data->nr != SYS_fdatasync) return false;
    switch (data->nr) {
    case SYS_fsync:
    case SYS_fdatasync: call->kind = LINUX_SYNC; break;
    case SYS_mmap: call->kind = LINUX_MAP; break;
    case SYS_fallocate:
        call->kind = LINUX_ALLOCATE;
        call->offset = (int64_t)data->args[2];
        call->count = clamped(data->args[3]);
        break;
    default:
        call->kind = LINUX_WRITE;
        locate(data, call);
    }
    // The kernel refuses such an offset.
    return call->offset >= 0 && call->offset < INT64_MAX - INT32_MAX;
}

linux_file_call linux_next_file_call(int listener) {
    for (;;) {
        // On older kernels, receiving would wait for ever once the last process has gone.
        struct pollfd entry = {listener, POLLIN, 0};
        if (TEMP_FAILURE_RETRY(poll(&entry, 1, -1)) < 0 || !(entry.revents & POLLIN))
            return (linux_file_call){.kind = LINUX_NO_CALL};
        struct seccomp_notif notification = {0};
        // This fails if the caller has been killed meanwhile.
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &notification) < 0) continue;
        linux_file_call call = {.id = notification.id, .thread = (int)notification.pid};
        if (describe(&notification.data, &call)) return call;
        linux_answer_file_call(listener, call.id, 0);
    }
}

void linux_answer_file_call(int listener, uint64_t id, int code) {
    struct seccomp_notif_resp answer = {.id = id, .error = -code, .flags = code ? 0 : SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    TEMP_FAILURE_RETRY(ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &answer));
}
