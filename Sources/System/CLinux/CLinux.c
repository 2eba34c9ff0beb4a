#define _GNU_SOURCE
#include "CLinux.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ifaddrs.h>
#include <time.h>
#include <linux/errqueue.h>
#include <linux/gen_stats.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/inet_diag.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <malloc.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <stddef.h>
#include <stdlib.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

// Kernel constants that older headers lack.
#ifndef UDP_SEGMENT
#define UDP_SEGMENT 103
#endif
#ifndef UDP_GRO
#define UDP_GRO 104
#endif
#ifndef IPV6_MULTICAST_ALL
#define IPV6_MULTICAST_ALL 29
#endif
#ifndef PACKET_IGNORE_OUTGOING
#define PACKET_IGNORE_OUTGOING 23
#endif
#ifndef RENAME_NOREPLACE
#define RENAME_NOREPLACE 1
#endif

#define RETRY(call)                                     \
    ({                                                  \
        __typeof__(call) result_;                       \
        do { result_ = (call); } while (result_ < 0 && errno == EINTR); \
        result_ < 0 ? (__typeof__(call))-errno : result_; \
    })

static int set_int(int fd, int level, int name, int value) {
    return RETRY(setsockopt(fd, level, name, &value, sizeof value));
}

// MARK: Clock, process

int64_t linux_clock(void) {
    struct timespec time;
    clock_gettime(CLOCK_BOOTTIME, &time);
    return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

int64_t linux_unix_time(void) {
    struct timespec time;
    clock_gettime(CLOCK_REALTIME, &time);
    return time.tv_sec;
}

int linux_error_text(int code, char *buffer, int capacity) {
    char room[128];
    const char *text = strerror_r(code, room, sizeof room);
    int length = (int)strlen(text);
    if (length > capacity) length = capacity;
    memcpy(buffer, text, (size_t)length);
    return length;
}

void linux_thread_name(const char *name) {
    char kept[16] = {0};
    strncpy(kept, name, sizeof kept - 1);
    prctl(PR_SET_NAME, kept, 0, 0, 0);
}

int linux_forbid_core(void) {
    struct rlimit none = {0, 0};
    return RETRY(setrlimit(RLIMIT_CORE, &none));
}

int linux_raise_file_limit(int wanted) {
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur >= (rlim_t)wanted) return wanted;
    rlim_t before = limit.rlim_cur;
    limit.rlim_cur = limit.rlim_max < (rlim_t)wanted ? limit.rlim_max : (rlim_t)wanted;
    return (int)(setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : before);
}

int linux_forbid_ptrace(void) { return RETRY(prctl(PR_SET_DUMPABLE, 0, 0, 0, 0)); }
int linux_end_with_parent(int parent) {
    int result = RETRY(prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0));
    // The parent may have ended before the call above.
    return result < 0 ? result : getppid() == parent ? 0 : -ESRCH;
}
int linux_is_dumpable(void) { return RETRY(prctl(PR_GET_DUMPABLE, 0, 0, 0, 0)); }

// Defined when a sanitizer has replaced glibc's allocator.
extern size_t __sanitizer_get_current_allocated_bytes(void) __attribute__((weak));

uint64_t linux_heap_bytes(void) {
    if (__sanitizer_get_current_allocated_bytes) return __sanitizer_get_current_allocated_bytes();
    struct mallinfo2 info = mallinfo2();
    return info.uordblks + info.hblkhd;
}

void linux_trim_heap(void) { malloc_trim(0); }

void linux_map_above(int byte_count) {
    mallopt(M_MMAP_THRESHOLD, byte_count);
    // The same proportion as when glibc chooses both.
    mallopt(M_TRIM_THRESHOLD, 2 * byte_count);
}

// MARK: epoll, eventfd, timerfd

int linux_epoll_create(void) { return RETRY(epoll_create1(EPOLL_CLOEXEC)); }

static int epoll_change(int epoll, int operation, int fd, bool readable, bool writable, uint64_t token) {
    struct epoll_event event = {0};
    event.events = (readable ? EPOLLIN | EPOLLRDHUP : 0) | (writable ? EPOLLOUT : 0);
    event.data.u64 = token;
    return RETRY(epoll_ctl(epoll, operation, fd, &event));
}

int linux_epoll_add(int epoll, int fd, bool readable, bool writable, uint64_t token) {
    return epoll_change(epoll, EPOLL_CTL_ADD, fd, readable, writable, token);
}

int linux_epoll_modify(int epoll, int fd, bool readable, bool writable, uint64_t token) {
    return epoll_change(epoll, EPOLL_CTL_MOD, fd, readable, writable, token);
}

int linux_epoll_remove(int epoll, int fd) {
    return RETRY(epoll_ctl(epoll, EPOLL_CTL_DEL, fd, NULL));
}

int linux_epoll_wait(int epoll, linux_event *events, int capacity, int timeout) {
    struct epoll_event raw[64];
    if (capacity > 64) capacity = 64;
    int count = epoll_wait(epoll, raw, capacity, timeout);
    if (count < 0) return errno == EINTR ? 0 : -errno;
    for (int index = 0; index < count; index++) {
        uint32_t bits = raw[index].events;
        bool gone = bits & (EPOLLERR | EPOLLHUP);
        events[index] = (linux_event){
            .token = raw[index].data.u64,
            .readable = gone || (bits & (EPOLLIN | EPOLLRDHUP)),
            .writable = gone || (bits & EPOLLOUT),
            .closed = bits & (EPOLLHUP | EPOLLRDHUP),
        };
    }
    return count;
}

int linux_eventfd_create(void) { return RETRY(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)); }

int linux_eventfd_signal(int fd) {
    uint64_t one = 1;
    ssize_t result = RETRY(write(fd, &one, sizeof one));
    return result < 0 ? (int)result : 0;
}

int linux_eventfd_drain(int fd) {
    uint64_t value;
    ssize_t result = RETRY(read(fd, &value, sizeof value));
    return result < 0 ? (int)result : 0;
}

int linux_timer_create(void) {
    return RETRY(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK));
}

int linux_timer_arm(int fd, int64_t nanoseconds) {
    struct itimerspec spec = {0};
    spec.it_value.tv_sec = nanoseconds / 1000000000;
    spec.it_value.tv_nsec = nanoseconds % 1000000000;
    return RETRY(timerfd_settime(fd, TFD_TIMER_ABSTIME, &spec, NULL));
}

int linux_close(int fd) { return close(fd) < 0 ? -errno : 0; }

int linux_enter_network(const char *path) {
    int fd = RETRY(open(path, O_RDONLY | O_CLOEXEC));
    if (fd < 0) return fd;
    int result = RETRY(setns(fd, CLONE_NEWNET));
    close(fd);
    return result;
}

int linux_own_network(void) {
    return RETRY(open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC));
}

int linux_set_network(int fd) { return RETRY(setns(fd, CLONE_NEWNET)); }

int linux_new_network(void) {
    int own = linux_own_network();
    if (own < 0) return own;
    int made = RETRY(unshare(CLONE_NEWNET));
    if (made >= 0) {
        made = linux_own_network();
        int back = linux_set_network(own);
        if (back < 0) {
            if (made >= 0) close(made);
            made = back;
        }
    }
    close(own);
    return made;
}

int linux_wait(const int *fds, bool *ready, int count, int64_t nanoseconds) {
    struct pollfd entries[LINUX_WAIT_MAXIMUM];
    if (count > LINUX_WAIT_MAXIMUM) count = LINUX_WAIT_MAXIMUM;
    for (int index = 0; index < count; index++)
        entries[index] = (struct pollfd){.fd = fds[index], .events = POLLIN};
    struct timespec time = {nanoseconds / 1000000000, nanoseconds % 1000000000};
    int result = ppoll(entries, (nfds_t)count, nanoseconds < 0 ? NULL : &time, NULL);
    if (result < 0 && errno != EINTR) return -errno;
    for (int index = 0; index < count; index++)
        ready[index] = result > 0 && entries[index].revents != 0;
    return result < 0 ? 0 : result;
}

// MARK: Links of a laboratory

int linux_packet_socket(const char *name) {
    struct sockaddr_ll address = {
        .sll_family = AF_PACKET,
        .sll_protocol = htons(ETH_P_ALL),
        .sll_ifindex = (int)if_nametoindex(name),
    };
    if (address.sll_ifindex == 0) return -errno;
    // Without a protocol nothing comes before the bind, which would be of every interface.
    int fd = RETRY(socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd < 0) return fd;
    int result = set_int(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1);
    // Frames carry how much of their checksum is still to be made, in both directions.
    if (result >= 0) result = set_int(fd, SOL_PACKET, PACKET_VNET_HDR, 1);
    if (result >= 0) result = RETRY(bind(fd, (struct sockaddr *)&address, sizeof address));
    if (result < 0) {
        close(fd);
        return result;
    }
    return fd;
}

int linux_route_socket(void) {
    return RETRY(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
}

static void decode_queue(struct tcmsg *message, int length, linux_queue *queue) {
    struct rtattr *item = TCA_RTA(message);
    for (; RTA_OK(item, length); item = RTA_NEXT(item, length)) {
        if (item->rta_type != TCA_STATS2) continue;
        int rest = (int)RTA_PAYLOAD(item);
        struct rtattr *part = RTA_DATA(item);
        for (; RTA_OK(part, rest); part = RTA_NEXT(part, rest)) {
            if (part->rta_type == TCA_STATS_BASIC) {
                // Padded behind its last field.
                memcpy(&queue->bytes, RTA_DATA(part), sizeof queue->bytes);
            } else if (part->rta_type == TCA_STATS_QUEUE) {
                struct gnet_stats_queue found = {0};
                memcpy(&found, RTA_DATA(part), sizeof found);
                queue->backlog = found.backlog;
                queue->drops = found.drops;
            }
        }
    }
}

int linux_queue_status(int fd, const char *name, linux_queue *queue) {
    struct {
        struct nlmsghdr header;
        struct tcmsg body;
    } request = {
        .header = {
            .nlmsg_len = NLMSG_LENGTH(sizeof(struct tcmsg)),
            .nlmsg_type = RTM_GETQDISC,
            .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP,
        },
        .body = {.tcm_family = AF_UNSPEC},
    };
    *queue = (linux_queue){0};
    ssize_t sent = RETRY(send(fd, &request, request.header.nlmsg_len, 0));
    if (sent < 0) return (int)sent;
    int wanted = -ENOENT;
    // Netlink counts interfaces in the namespace that the socket was made in, so the name is asked there.
    struct ifreq interface = {0};
    strncpy(interface.ifr_name, name, sizeof interface.ifr_name - 1);
    int found = RETRY(ioctl(fd, SIOCGIFINDEX, &interface));
    while (true) {
        _Alignas(struct nlmsghdr) char buffer[1 << 15];
        ssize_t count = RETRY(recv(fd, buffer, sizeof buffer, 0));
        if (count < 0) return (int)count;
        int length = (int)count;
        struct nlmsghdr *header = (struct nlmsghdr *)buffer;
        for (; NLMSG_OK(header, length); header = NLMSG_NEXT(header, length)) {
            if (header->nlmsg_type == NLMSG_DONE) return found < 0 ? found : wanted;
            if (header->nlmsg_type == NLMSG_ERROR) return -EPROTO;
            struct tcmsg *message = NLMSG_DATA(header);
            if (found < 0 || message->tcm_ifindex != interface.ifr_ifindex) continue;
            if (message->tcm_parent != TC_H_ROOT) continue;
            decode_queue(message, (int)NLMSG_PAYLOAD(header, sizeof *message), queue);
            wanted = 0;
        }
    }
}

// MARK: UDP

// `union` so that one stack object serves both families.
typedef union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
} address_storage;

static uint64_t load_big(const uint8_t *bytes) {
    uint64_t word = 0;
    for (int index = 0; index < 8; index++) word = word << 8 | bytes[index];
    return word;
}

static void store_big(uint8_t *bytes, uint64_t word) {
    for (int index = 7; index >= 0; index--, word >>= 8) bytes[index] = (uint8_t)word;
}

static linux_address decode_address(const struct sockaddr *raw) {
    linux_address address = {0};
    if (raw == NULL) return address;
    if (raw->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)raw;
        address.low = 0xffff00000000ull | ntohl(v4->sin_addr.s_addr);
        address.port = ntohs(v4->sin_port);
    } else if (raw->sa_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)raw;
        address.high = load_big(v6->sin6_addr.s6_addr);
        address.low = load_big(v6->sin6_addr.s6_addr + 8);
        address.scope = v6->sin6_scope_id;
        address.port = ntohs(v6->sin6_port);
    }
    return address;
}

static socklen_t encode_address(linux_address address, bool ipv6, address_storage *out) {
    memset(out, 0, sizeof *out);
    if (!ipv6) {
        out->v4.sin_family = AF_INET;
        out->v4.sin_addr.s_addr = htonl((uint32_t)address.low);
        out->v4.sin_port = htons(address.port);
        return sizeof out->v4;
    }
    out->v6.sin6_family = AF_INET6;
    store_big(out->v6.sin6_addr.s6_addr, address.high);
    store_big(out->v6.sin6_addr.s6_addr + 8, address.low);
    out->v6.sin6_scope_id = address.scope;
    out->v6.sin6_port = htons(address.port);
    return sizeof out->v6;
}

static int get_int(int fd, int level, int name) {
    int value = 0;
    socklen_t size = sizeof value;
    int result = RETRY(getsockopt(fd, level, name, &value, &size));
    return result < 0 ? result : value;
}

int linux_udp_socket(bool ipv6) {
    int family = ipv6 ? AF_INET6 : AF_INET;
    int fd = RETRY(socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd >= 0 && ipv6) {
        int result = set_int(fd, IPPROTO_IPV6, IPV6_V6ONLY, 1);
        if (result < 0) {
            close(fd);
            return result;
        }
    }
    return fd;
}

int linux_bind(int fd, linux_address address, bool ipv6) {
    address_storage storage;
    socklen_t size = encode_address(address, ipv6, &storage);
    return RETRY(bind(fd, &storage.any, size));
}

int linux_leave_network(void) { return RETRY(unshare(CLONE_NEWNET)); }

int linux_flow_open(bool is_datagram, linux_address local, linux_address peer) {
    linux_address either = local.port ? local : peer;
    bool ipv6 = either.high != 0 || either.low >> 32 != 0xffff;
    int type = is_datagram ? SOCK_DGRAM : peer.port ? SOCK_STREAM : SOCK_STREAM | SOCK_NONBLOCK;
    int fd = RETRY(socket(ipv6 ? AF_INET6 : AF_INET, type | SOCK_CLOEXEC, 0));
    if (fd < 0) return fd;
    if (is_datagram) {
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){4 << 20}, sizeof(int));
    } else {
        // The proxy must neither delay small writes nor hide a slow link behind a long queue.
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){256 << 10}, sizeof(int));
    }
    int result = 0;
    if (local.port) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        setsockopt(fd, IPPROTO_IP, IP_FREEBIND, &(int){1}, sizeof(int));
        result = linux_bind(fd, local, ipv6);
    }
    address_storage storage;
    socklen_t size = encode_address(peer, ipv6, &storage);
    if (result >= 0) result = peer.port ? RETRY(connect(fd, &storage.any, size)) : RETRY(listen(fd, SOMAXCONN));
    if (result < 0) close(fd);
    return result < 0 ? result : fd;
}

linux_accepted linux_flow_accept(int fd) {
    address_storage storage = {0};
    socklen_t size = sizeof storage;
    int accepted = RETRY(accept4(fd, &storage.any, &size, SOCK_CLOEXEC));
    return (linux_accepted){accepted, decode_address(&storage.any)};
}

void linux_flow_end(int fd, bool resets) {
    // Connecting to nothing aborts a connection, and keeps the descriptor valid for other threads.
    if (resets) connect(fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr));
    shutdown(fd, resets ? SHUT_RDWR : SHUT_WR);
}

int linux_local_port(int fd) {
    address_storage storage;
    socklen_t size = sizeof storage;
    int result = RETRY(getsockname(fd, &storage.any, &size));
    return result < 0 ? result : decode_address(&storage.any).port;
}

int linux_reuse_address(int fd) { return set_int(fd, SOL_SOCKET, SO_REUSEADDR, 1); }
int linux_allow_broadcast(int fd) { return set_int(fd, SOL_SOCKET, SO_BROADCAST, 1); }

int linux_set_buffers(int fd, int byte_count) {
    // The first form passes net.core.rmem_max where the process may; the second is capped by it.
    if (set_int(fd, SOL_SOCKET, SO_RCVBUFFORCE, byte_count) < 0)
        set_int(fd, SOL_SOCKET, SO_RCVBUF, byte_count);
    if (set_int(fd, SOL_SOCKET, SO_SNDBUFFORCE, byte_count) < 0)
        set_int(fd, SOL_SOCKET, SO_SNDBUF, byte_count);
    return 0;
}

// The kernel answers twice what it was asked for (socket(7)).
int linux_receive_buffer(int fd) {
    int value = get_int(fd, SOL_SOCKET, SO_RCVBUF);
    return value < 0 ? value : value / 2;
}

int linux_send_buffer(int fd) {
    int value = get_int(fd, SOL_SOCKET, SO_SNDBUF);
    return value < 0 ? value : value / 2;
}

int linux_probe_path(int fd, bool ipv6) {
    return ipv6 ? set_int(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, IPV6_PMTUDISC_PROBE)
                : set_int(fd, IPPROTO_IP, IP_MTU_DISCOVER, IP_PMTUDISC_PROBE);
}

int linux_enable_gro(int fd) { return set_int(fd, IPPROTO_UDP, UDP_GRO, 1); }

int linux_enable_packet_info(int fd, bool ipv6) {
    return ipv6 ? set_int(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1)
                : set_int(fd, IPPROTO_IP, IP_PKTINFO, 1);
}

int linux_enable_errors(int fd, bool ipv6) {
    return ipv6 ? set_int(fd, IPPROTO_IPV6, IPV6_RECVERR, 1) : set_int(fd, IPPROTO_IP, IP_RECVERR, 1);
}

int linux_receive_error(int fd, linux_address *destination, uint8_t *quote, int capacity) {
    address_storage name;
    union {
        struct cmsghdr align;
        char bytes[256];
    } control;
    struct iovec piece = {.iov_base = quote, .iov_len = (size_t)capacity};
    struct msghdr header = {
        .msg_name = &name,
        .msg_namelen = sizeof name,
        .msg_iov = &piece,
        .msg_iovlen = 1,
        .msg_control = &control,
        .msg_controllen = sizeof control,
    };
    int count = (int)RETRY(recvmsg(fd, &header, MSG_ERRQUEUE | MSG_DONTWAIT));
    if (count < 0) return count;
    for (struct cmsghdr *item = CMSG_FIRSTHDR(&header); item; item = CMSG_NXTHDR(&header, item)) {
        if (!(item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_RECVERR) &&
            !(item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_RECVERR))
            continue;
        struct sock_extended_err error;
        memcpy(&error, CMSG_DATA(item), sizeof error);
        if (error.ee_errno != ECONNREFUSED || header.msg_namelen == 0) break;
        *destination = decode_address(&name.any);
        return count;
    }
    return 0;
}

int linux_supports_segments(int fd) { return get_int(fd, IPPROTO_UDP, UDP_SEGMENT); }

typedef union {
    struct cmsghdr align;
    char bytes[CMSG_SPACE(sizeof(int)) + CMSG_SPACE(sizeof(struct in6_pktinfo))];
} control_storage;

int linux_receive(int fd, uint8_t *storage, int slot_bytes, int slots, linux_received *received) {
    // The kernel changes only the headers that it fills, so the others serve the thread's next call.
    static __thread struct mmsghdr messages[LINUX_RECEIVE_SLOTS];
    static __thread struct iovec pieces[LINUX_RECEIVE_SLOTS];
    static __thread address_storage from[LINUX_RECEIVE_SLOTS];
    static __thread control_storage control[LINUX_RECEIVE_SLOTS];
    static __thread int prepared, used;
    if (slots > LINUX_RECEIVE_SLOTS) slots = LINUX_RECEIVE_SLOTS;
    bool is_same = prepared == slots && pieces[0].iov_base == storage && pieces[0].iov_len == (size_t)slot_bytes;
    int stale = is_same && used < slots ? used + 1 : slots;
    for (int index = 0; index < stale; index++) {
        pieces[index].iov_base = storage + (size_t)index * (size_t)slot_bytes;
        pieces[index].iov_len = (size_t)slot_bytes;
        messages[index].msg_hdr = (struct msghdr){
            .msg_name = &from[index],
            .msg_namelen = sizeof from[index],
            .msg_iov = &pieces[index],
            .msg_iovlen = 1,
            .msg_control = &control[index],
            .msg_controllen = sizeof control[index],
        };
        messages[index].msg_len = 0;
    }
    int count = RETRY(recvmmsg(fd, messages, (unsigned)slots, MSG_DONTWAIT, NULL));
    prepared = slots;
    used = count > 0 ? count : 0;
    for (int index = 0; index < count; index++) {
        struct msghdr *header = &messages[index].msg_hdr;
        linux_received one = {
            .from = decode_address(header->msg_namelen > 0 ? &from[index].any : NULL),
            .byte_count = (int32_t)messages[index].msg_len,
            .segment_bytes = 0,
            .truncated = header->msg_flags & MSG_TRUNC,
        };
        for (struct cmsghdr *item = CMSG_FIRSTHDR(header); item; item = CMSG_NXTHDR(header, item)) {
            if (item->cmsg_level == IPPROTO_UDP && item->cmsg_type == UDP_GRO) {
                int size;
                memcpy(&size, CMSG_DATA(item), sizeof size);
                one.segment_bytes = size;
            } else if (item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_PKTINFO) {
                struct in_pktinfo info;
                memcpy(&info, CMSG_DATA(item), sizeof info);
                one.interface = (uint32_t)info.ipi_ifindex;
                one.to.low = 0xffff00000000ull | ntohl(info.ipi_spec_dst.s_addr);
            } else if (item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_PKTINFO) {
                struct in6_pktinfo info;
                memcpy(&info, CMSG_DATA(item), sizeof info);
                one.interface = info.ipi6_ifindex;
                one.to.high = load_big(info.ipi6_addr.s6_addr);
                one.to.low = load_big(info.ipi6_addr.s6_addr + 8);
                if (IN6_IS_ADDR_LINKLOCAL(&info.ipi6_addr)) one.to.scope = info.ipi6_ifindex;
            }
        }
        received[index] = one;
    }
    return count;
}

static void add_control(struct msghdr *header, int level, int type, const void *value, size_t size) {
    struct cmsghdr *item = (struct cmsghdr *)((char *)header->msg_control + header->msg_controllen);
    memset(item, 0, CMSG_SPACE(size));
    item->cmsg_level = level;
    item->cmsg_type = type;
    item->cmsg_len = CMSG_LEN(size);
    memcpy(CMSG_DATA(item), value, size);
    header->msg_controllen += CMSG_SPACE(size);
}

int linux_send(int fd, bool ipv6, const uint8_t *storage, const linux_message *list, int count) {
    struct mmsghdr messages[LINUX_SEND_MESSAGES];
    struct iovec pieces[LINUX_SEND_MESSAGES];
    address_storage to[LINUX_SEND_MESSAGES];
    control_storage control[LINUX_SEND_MESSAGES];
    if (count > LINUX_SEND_MESSAGES) count = LINUX_SEND_MESSAGES;
    for (int index = 0; index < count; index++) {
        const linux_message *one = &list[index];
        socklen_t size = encode_address(one->to, ipv6, &to[index]);
        pieces[index].iov_base = (void *)(storage + one->offset);
        pieces[index].iov_len = (size_t)one->byte_count;
        struct msghdr *header = &messages[index].msg_hdr;
        *header = (struct msghdr){
            .msg_name = &to[index],
            .msg_namelen = size,
            .msg_iov = &pieces[index],
            .msg_iovlen = 1,
            .msg_control = &control[index],
        };
        messages[index].msg_len = 0;
        if (one->segment_bytes > 0) {
            uint16_t segment = (uint16_t)one->segment_bytes;
            add_control(header, IPPROTO_UDP, UDP_SEGMENT, &segment, sizeof segment);
        }
        if ((one->from.high | one->from.low) == 0) continue;
        address_storage from;
        encode_address(one->from, ipv6, &from);
        if (ipv6) {
            struct in6_pktinfo info = {.ipi6_addr = from.v6.sin6_addr, .ipi6_ifindex = one->from.scope};
            add_control(header, IPPROTO_IPV6, IPV6_PKTINFO, &info, sizeof info);
        } else {
            struct in_pktinfo info = {.ipi_spec_dst = from.v4.sin_addr};
            add_control(header, IPPROTO_IP, IP_PKTINFO, &info, sizeof info);
        }
    }
    // With linux_enable_errors, an ICMP error about an earlier datagram fails the next send once.
    // EPERM is a firewall's verdict on this datagram, which another attempt would get around.
    for (int attempt = 0;; attempt++) {
        int result = RETRY(sendmmsg(fd, messages, (unsigned)count, MSG_DONTWAIT | MSG_NOSIGNAL));
        bool is_final = result == -EAGAIN || result == -ENOBUFS || result == -EPERM;
        if (result >= 0 || is_final || attempt == 2) return result;
    }
}

// MARK: TCP, to measure beside

int linux_tcp_listen(linux_address address) {
    address_storage storage;
    socklen_t size = encode_address(address, false, &storage);
    int fd = RETRY(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd < 0) return fd;
    int result = set_int(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    if (result >= 0) result = RETRY(bind(fd, &storage.any, size));
    if (result >= 0) result = RETRY(listen(fd, 64));
    if (result >= 0) return fd;
    close(fd);
    return result;
}

int linux_tcp_connect(linux_address address, const char *congestion, int64_t timeout) {
    address_storage storage;
    socklen_t size = encode_address(address, false, &storage);
    int fd = RETRY(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd < 0) return fd;
    struct timeval time = {timeout / 1000000000, timeout / 1000 % 1000000};
    int result = RETRY(setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &time, sizeof time));
    if (result >= 0)
        result = RETRY(setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, congestion, strlen(congestion)));
    if (result >= 0) result = RETRY(connect(fd, &storage.any, size));
    if (result >= 0) return fd;
    close(fd);
    return result;
}

// MARK: Multicast, interfaces

int linux_multicast_prepare(int fd, bool ipv6) {
    int result;
    if (ipv6) {
        result = set_int(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, 1);
        return result < 0 ? result : set_int(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, 1);
    }
    result = set_int(fd, IPPROTO_IP, IP_MULTICAST_TTL, 1);
    return result < 0 ? result : set_int(fd, IPPROTO_IP, IP_MULTICAST_LOOP, 1);
}

int linux_multicast_join(int fd, linux_address group, uint32_t interface, linux_address local, bool ipv6) {
    if (ipv6) {
        struct ipv6_mreq request = {.ipv6mr_interface = interface};
        store_big(request.ipv6mr_multiaddr.s6_addr, group.high);
        store_big(request.ipv6mr_multiaddr.s6_addr + 8, group.low);
        return RETRY(setsockopt(fd, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &request, sizeof request));
    }
    struct ip_mreqn request = {
        .imr_multiaddr.s_addr = htonl((uint32_t)group.low),
        .imr_address.s_addr = htonl((uint32_t)local.low),
        .imr_ifindex = (int)interface,
    };
    return RETRY(setsockopt(fd, IPPROTO_IP, IP_ADD_MEMBERSHIP, &request, sizeof request));
}

int linux_multicast_interface(int fd, uint32_t interface, linux_address local, bool ipv6) {
    if (ipv6) return set_int(fd, IPPROTO_IPV6, IPV6_MULTICAST_IF, (int)interface);
    struct ip_mreqn request = {
        .imr_address.s_addr = htonl((uint32_t)local.low),
        .imr_ifindex = (int)interface,
    };
    return RETRY(setsockopt(fd, IPPROTO_IP, IP_MULTICAST_IF, &request, sizeof request));
}

int linux_interface_monitor(void) {
    int fd = RETRY(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE));
    if (fd < 0) return fd;
    struct sockaddr_nl groups = {
        .nl_family = AF_NETLINK,
        .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
    };
    int result = RETRY(bind(fd, (struct sockaddr *)&groups, sizeof groups));
    if (result >= 0) return fd;
    close(fd);
    return result;
}

int linux_resolve(const char *host, linux_address *out, int capacity) {
    struct addrinfo hints = {.ai_socktype = SOCK_DGRAM}, *list = NULL;
    if (getaddrinfo(host, NULL, &hints, &list) != 0) return 0;
    int count = 0;
    for (struct addrinfo *item = list; item && count < capacity; item = item->ai_next)
        out[count++] = decode_address(item->ai_addr);
    freeaddrinfo(list);
    return count;
}

static int leading_ones(const struct sockaddr *mask) {
    linux_address bits = decode_address(mask);
    if (mask && mask->sa_family == AF_INET) return __builtin_popcount((uint32_t)bits.low);
    return __builtin_popcountll(bits.high) + __builtin_popcountll(bits.low);
}

int linux_interfaces(linux_interface_address *out, int capacity) {
    struct ifaddrs *list = NULL;
    if (getifaddrs(&list) < 0) return -errno;
    int count = 0;
    for (struct ifaddrs *item = list; item; item = item->ifa_next) {
        if (item->ifa_addr == NULL) continue;
        int family = item->ifa_addr->sa_family;
        if (family != AF_INET && family != AF_INET6) continue;
        if (count < capacity) {
            linux_interface_address *one = &out[count];
            memset(one, 0, sizeof *one);
            strncpy(one->name, item->ifa_name, sizeof one->name - 1);
            one->index = if_nametoindex(item->ifa_name);
            one->up = (item->ifa_flags & IFF_UP) && (item->ifa_flags & IFF_RUNNING);
            one->loopback = item->ifa_flags & IFF_LOOPBACK;
            one->multicast = item->ifa_flags & IFF_MULTICAST;
            one->point_to_point = item->ifa_flags & IFF_POINTOPOINT;
            one->prefix_length = (uint8_t)leading_ones(item->ifa_netmask);
            one->address = decode_address(item->ifa_addr);
            if (family == AF_INET && (item->ifa_flags & IFF_BROADCAST))
                one->broadcast = decode_address(item->ifa_broadaddr);
        }
        count++;
    }
    freeifaddrs(list);
    return count;
}

// MARK: Unix sockets

static int unix_address(const char *path, struct sockaddr_un *address) {
    memset(address, 0, sizeof *address);
    address->sun_family = AF_UNIX;
    if (strlen(path) >= sizeof address->sun_path) return -ENAMETOOLONG;
    strcpy(address->sun_path, path);
    return 0;
}

int linux_unix_listen(const char *path) {
    struct sockaddr_un address;
    int result = unix_address(path, &address);
    if (result < 0) return result;
    int fd = RETRY(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    if (fd < 0) return fd;
    // The mode set before bind is that of the new file, whatever the umask leaves of it.
    result = RETRY(fchmod(fd, 0600));
    if (result >= 0) result = RETRY(bind(fd, (struct sockaddr *)&address, sizeof address));
    if (result >= 0) result = RETRY(chmod(path, 0600));
    if (result >= 0) result = RETRY(listen(fd, SOMAXCONN));
    if (result < 0) {
        close(fd);
        return result;
    }
    return fd;
}

int linux_unix_connect(const char *path) {
    struct sockaddr_un address;
    int result = unix_address(path, &address);
    if (result < 0) return result;
    int fd = RETRY(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (fd < 0) return fd;
    result = RETRY(connect(fd, (struct sockaddr *)&address, sizeof address));
    if (result < 0) {
        close(fd);
        return result;
    }
    return fd;
}

int linux_unix_accept(int fd) {
    return RETRY(accept4(fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK));
}

static int peer(int fd, struct ucred *out) {
    socklen_t size = sizeof *out;
    return RETRY(getsockopt(fd, SOL_SOCKET, SO_PEERCRED, out, &size));
}

int64_t linux_peer_user(int fd) {
    struct ucred other;
    int result = peer(fd, &other);
    return result < 0 ? result : (int64_t)other.uid;
}

bool linux_peer_has_group(int fd, uint32_t group) {
    struct ucred other;
    if (peer(fd, &other) < 0) return false;
    if (other.gid == group) return true;
    // The first call fails, and says how much room the list needs.
    socklen_t size = 0;
    (void)getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, NULL, &size);
    gid_t *groups = size > 0 ? malloc(size) : NULL;
    bool found = false;
    if (groups && getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, groups, &size) == 0) {
        for (size_t index = 0; index < size / sizeof *groups; index++) found |= groups[index] == group;
    }
    free(groups);
    return found;
}

int64_t linux_tcp_user(linux_address local, linux_address remote) {
    bool ipv6 = local.high != 0 || local.low >> 32 != 0xffff;
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        .header = {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
        .body = {.sdiag_family = ipv6 ? AF_INET6 : AF_INET,
                 .sdiag_protocol = IPPROTO_TCP,
                 .idiag_states = ~0u,
                 .id = {.idiag_sport = htons(local.port),
                        .idiag_dport = htons(remote.port),
                        .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}},
    };
    address_storage from, to;
    encode_address(local, ipv6, &from);
    encode_address(remote, ipv6, &to);
    memcpy(request.body.id.idiag_src, ipv6 ? (void *)&from.v6.sin6_addr : (void *)&from.v4.sin_addr, ipv6 ? 16 : 4);
    memcpy(request.body.id.idiag_dst, ipv6 ? (void *)&to.v6.sin6_addr : (void *)&to.v4.sin_addr, ipv6 ? 16 : 4);
    int fd = RETRY(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG));
    if (fd < 0) return fd;
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } reply;
    // The kernel queues its reply during `send`; the attributes that do not fit are not needed.
    int64_t count = RETRY(send(fd, &request, sizeof request, 0));
    if (count >= 0) count = RETRY(recv(fd, &reply, sizeof reply, 0));
    close(fd);
    if (count < 0) return count;
    // Without a connection, the kernel reports a listener on that port; a closed socket has no owner.
    bool found = count == sizeof reply && reply.header.nlmsg_type == SOCK_DIAG_BY_FAMILY &&
                 reply.body.idiag_state != TCP_LISTEN && reply.body.idiag_inode != 0;
    return found ? (int64_t)reply.body.idiag_uid : -ENOENT;
}

int linux_peer_process(int fd) {
    struct ucred other;
    int result = peer(fd, &other);
    return result < 0 ? result : other.pid;
}

int linux_socket_pair(int *first, int *second) {
    int pair[2];
    int result = RETRY(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair));
    if (result < 0) return result;
    *first = pair[0];
    *second = pair[1];
    return 0;
}

int linux_set_nonblocking(int fd, bool nonblocking) {
    int flags = RETRY(fcntl(fd, F_GETFL));
    if (flags < 0) return flags;
    return RETRY(fcntl(fd, F_SETFL, nonblocking ? flags | O_NONBLOCK : flags & ~O_NONBLOCK));
}

int linux_receive_timeout(int fd, int64_t nanoseconds) {
    struct timeval limit = {
        .tv_sec = nanoseconds / 1000000000,
        .tv_usec = nanoseconds % 1000000000 / 1000,
    };
    // A time below a microsecond must not turn into "for ever".
    if (nanoseconds > 0 && limit.tv_sec == 0 && limit.tv_usec == 0) limit.tv_usec = 1;
    return RETRY(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit));
}

int64_t linux_read(int fd, uint8_t *bytes, int64_t count) {
    return RETRY(read(fd, bytes, (size_t)count));
}

int64_t linux_socket_write(int fd, const uint8_t *bytes, int64_t count) {
    return RETRY(send(fd, bytes, (size_t)count, MSG_NOSIGNAL));
}

// MARK: Files

int linux_open_directory(int directory, const char *path) {
    return RETRY(openat(directory, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

int linux_open_read(int directory, const char *path) {
    return RETRY(openat(directory, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
}

static int exactly_private(int fd) {
    int result = fd < 0 ? fd : RETRY(fchmod(fd, 0600));
    if (fd >= 0 && result < 0) close(fd);
    return result < 0 ? result : fd;
}

int linux_create_file(int directory, const char *path) {
    int flags = O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC;
    return exactly_private(RETRY(openat(directory, path, flags, 0600)));
}

int linux_memory_file(void) { return RETRY(memfd_create("content", MFD_CLOEXEC)); }

int linux_temporary_file(const char *directory) {
    int fd = exactly_private(RETRY(open(directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600)));
    if (fd != -EOPNOTSUPP && fd != -EISDIR && fd != -EINVAL) return fd;
    // File systems without files that have no name: it has one for a moment.
    char path[4096];
    if (snprintf(path, sizeof path, "%s/.content-XXXXXX", directory) >= (int)sizeof path) {
        return -ENAMETOOLONG;
    }
    fd = RETRY(mkostemp(path, O_CLOEXEC));
    if (fd >= 0) unlink(path);
    return exactly_private(fd);
}

int linux_open_lock(int directory, const char *path) {
    int flags = O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    return exactly_private(RETRY(openat(directory, path, flags, 0600)));
}

int linux_make_directory(int directory, const char *path) {
    return RETRY(mkdirat(directory, path, 0700));
}

static void decode_status(const struct stat *raw, linux_status *status) {
    *status = (linux_status){
        .regular = S_ISREG(raw->st_mode),
        .directory = S_ISDIR(raw->st_mode),
        .link = S_ISLNK(raw->st_mode),
        .owner = raw->st_uid,
        .group = raw->st_gid,
        .mode = raw->st_mode & 07777,
        .byte_count = raw->st_size,
        .device = raw->st_dev,
        .inode = raw->st_ino,
        .modified_nanoseconds = (int64_t)raw->st_mtim.tv_sec * 1000000000 + raw->st_mtim.tv_nsec,
        .changed_nanoseconds = (int64_t)raw->st_ctim.tv_sec * 1000000000 + raw->st_ctim.tv_nsec,
    };
}

int linux_status_of(int fd, linux_status *status) {
    struct stat raw;
    int result = RETRY(fstat(fd, &raw));
    if (result >= 0) decode_status(&raw, status);
    return result;
}

int64_t linux_created_nanoseconds(const char *path) {
    struct statx raw;
    if (RETRY(statx(AT_FDCWD, path, 0, STATX_BTIME, &raw)) < 0 || !(raw.stx_mask & STATX_BTIME)) return -1;
    return (int64_t)((uint64_t)raw.stx_btime.tv_sec * 1000000000 + raw.stx_btime.tv_nsec);
}

int linux_status_at(int directory, const char *path, linux_status *status) {
    struct stat raw;
    int result = RETRY(fstatat(directory, path, &raw, AT_SYMLINK_NOFOLLOW));
    if (result >= 0) decode_status(&raw, status);
    return result;
}

int64_t linux_file_write(int fd, const uint8_t *bytes, int64_t count) {
    return RETRY(write(fd, bytes, (size_t)count));
}

int64_t linux_read_at(int fd, uint8_t *bytes, int64_t count, int64_t offset) {
    return RETRY(pread(fd, bytes, (size_t)count, offset));
}

int64_t linux_write_at(int fd, const uint8_t *bytes, int64_t count, int64_t offset) {
    return RETRY(pwrite(fd, bytes, (size_t)count, offset));
}

int64_t linux_free_bytes(const char *path) {
    struct statvfs status;
    int result = RETRY(statvfs(path, &status));
    return result < 0 ? result : (int64_t)(status.f_bavail * status.f_frsize);
}

int linux_truncate(int fd, int64_t byte_count) { return RETRY(ftruncate(fd, byte_count)); }

int linux_rewind(int fd) {
    off_t result = RETRY(lseek(fd, 0, SEEK_SET));
    return result < 0 ? (int)result : 0;
}

int linux_sync(int fd) { return RETRY(fsync(fd)); }

int linux_sync_all(int fd) { return RETRY(syncfs(fd)); }

int linux_start_writeback(int fd) { return RETRY(sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE)); }

int linux_compare_versions(const char *left, const char *right) { return strverscmp(left, right); }

int linux_rename(int directory, const char *from, const char *to, bool replace) {
    if (replace) return RETRY(renameat(directory, from, directory, to));
    int result = (int)RETRY(syscall(SYS_renameat2, directory, from, directory, to, RENAME_NOREPLACE));
    if (result != -EINVAL && result != -ENOSYS) return result;
    // File systems without the flag: a hard link does not overwrite either.
    result = RETRY(linkat(directory, from, directory, to, 0));
    // Directories have no hard links, and FAT has none at all.
    if (result == -EPERM) {
        bool is_taken = faccessat(directory, to, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
        return is_taken ? -EEXIST : RETRY(renameat(directory, from, directory, to));
    }
    if (result >= 0) RETRY(unlinkat(directory, from, 0));
    return result;
}

int linux_unlink(int directory, const char *path) { return RETRY(unlinkat(directory, path, 0)); }

int linux_remove_directory(int directory, const char *path) {
    return RETRY(unlinkat(directory, path, AT_REMOVEDIR));
}

int linux_lock(int fd) { return RETRY(flock(fd, LOCK_EX | LOCK_NB)); }
int linux_lock_waiting(int fd) { return RETRY(flock(fd, LOCK_EX)); }
int linux_unlock(int fd) { return RETRY(flock(fd, LOCK_UN)); }

int linux_list(int fd, void (*visit)(const char *name, void *context), void *context) {
    int copy = RETRY(openat(fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (copy < 0) return copy;
    DIR *directory = fdopendir(copy);
    if (directory == NULL) {
        int code = errno;
        close(copy);
        return -code;
    }
    for (struct dirent *entry; (entry = readdir(directory));) {
        if (strcmp(entry->d_name, ".") && strcmp(entry->d_name, "..")) visit(entry->d_name, context);
    }
    closedir(directory);
    return 0;
}

uint32_t linux_effective_user(void) { return geteuid(); }
