// The system calls that only experiments need.
#define _GNU_SOURCE
#include "CLinux.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/ethtool.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <termios.h>
#include <time.h>
#include <unistd.h>

// The ring holds almost a second of traffic at 100 Mbit/s.
enum { SLOT_BYTES = 2048, SLOT_COUNT = 8192, BLOCK_BYTES = 1 << 16 };

static int close_after_error(int fd) {
    int code = errno;
    close(fd);
    return -code;
}

static int set_option(int fd, int level, int name, int value) {
    return setsockopt(fd, level, name, &value, sizeof value);
}

int linux_ring_open(linux_ring *ring) {
    struct tpacket_req request = {
        .tp_block_size = BLOCK_BYTES,
        .tp_block_nr = SLOT_BYTES * SLOT_COUNT / BLOCK_BYTES,
        .tp_frame_size = SLOT_BYTES,
        .tp_frame_nr = SLOT_COUNT,
    };
    int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, htons(ETH_P_ALL));
    if (fd < 0) return -errno;
    if (set_option(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, 1) < 0 ||
        set_option(fd, SOL_PACKET, PACKET_VERSION, TPACKET_V2) < 0 ||
        setsockopt(fd, SOL_PACKET, PACKET_RX_RING, &request, sizeof request) < 0)
        return close_after_error(fd);
    void *memory = mmap(NULL, SLOT_BYTES * SLOT_COUNT, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (memory == MAP_FAILED) return close_after_error(fd);
    *ring = (linux_ring){.fd = fd, .memory = (uintptr_t)memory};
    return 0;
}

void linux_ring_close(linux_ring ring) {
    munmap((void *)ring.memory, SLOT_BYTES * SLOT_COUNT);
    close(ring.fd);
}

int linux_ring_receive(linux_ring *ring, uint8_t *bytes, linux_frame *frame) {
    uint8_t *slot = (uint8_t *)ring->memory + (size_t)ring->next * SLOT_BYTES;
    struct tpacket2_hdr *header = (struct tpacket2_hdr *)slot;
    if (!(__atomic_load_n(&header->tp_status, __ATOMIC_ACQUIRE) & TP_STATUS_USER)) return -EAGAIN;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    frame->age_nanoseconds =
        ((int64_t)now.tv_sec - header->tp_sec) * 1000000000 + now.tv_nsec - header->tp_nsec;
    frame->interface = ((struct sockaddr_ll *)(slot + TPACKET_ALIGN(sizeof *header)))->sll_ifindex;
    int result = header->tp_len > LINUX_FRAME_BYTES ? -EMSGSIZE : (int)header->tp_snaplen;
    if (result > 0) memcpy(bytes, slot + header->tp_mac, (size_t)result);
    __atomic_store_n(&header->tp_status, TP_STATUS_KERNEL, __ATOMIC_RELEASE);
    ring->next = (ring->next + 1) % SLOT_COUNT;
    return result;
}

int linux_ring_send(int fd, int interface, const uint8_t *bytes, int count) {
    struct sockaddr_ll address = {.sll_family = AF_PACKET, .sll_ifindex = interface};
    ssize_t sent;
    do {
        sent = sendto(fd, bytes, (size_t)count, 0, (struct sockaddr *)&address, sizeof address);
    } while (sent < 0 && errno == EINTR);
    return sent < 0 ? -errno : 0;
}

int linux_ring_drops(int fd) {
    struct tpacket_stats counts;
    socklen_t size = sizeof counts;
    if (getsockopt(fd, SOL_PACKET, PACKET_STATISTICS, &counts, &size) < 0) return -errno;
    return counts.tp_drops > INT32_MAX ? INT32_MAX : (int)counts.tp_drops;
}

int linux_disable_offload(const char *interface) {
    static const uint32_t features[] = {ETHTOOL_STSO, ETHTOOL_SGSO, ETHTOOL_STXCSUM, ETHTOOL_SRXCSUM};
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    for (size_t index = 0; index < sizeof features / sizeof *features; index++) {
        struct ethtool_value value = {.cmd = features[index], .data = 0};
        struct ifreq request = {.ifr_data = (char *)&value};
        strncpy(request.ifr_name, interface, sizeof request.ifr_name - 1);
        if (ioctl(fd, SIOCETHTOOL, &request) < 0) return close_after_error(fd);
    }
    close(fd);
    return 0;
}

int linux_open_terminal(int *slave) {
    char name[64];
    struct termios settings;
    int master = posix_openpt(O_RDWR | O_NOCTTY | O_CLOEXEC);
    if (master < 0) return -errno;
    if (unlockpt(master) < 0 || ptsname_r(master, name, sizeof name) != 0 ||
        tcgetattr(master, &settings) < 0)
        return close_after_error(master);
    cfmakeraw(&settings);
    if (tcsetattr(master, TCSANOW, &settings) < 0) return close_after_error(master);
    *slave = open(name, O_WRONLY | O_NOCTTY | O_CLOEXEC);
    return *slave < 0 ? close_after_error(master) : master;
}

int linux_watch_opens(const char *path) {
    int fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);
    if (fd < 0) return -errno;
    return inotify_add_watch(fd, path, IN_OPEN) < 0 ? close_after_error(fd) : fd;
}

int linux_tcp_tune(int fd, const char *congestion) {
    // Without a low-water mark, megabytes would still leave after a workload has ended.
    if (fcntl(fd, F_SETFL, 0) < 0 || set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1) < 0 ||
        set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, 128 << 10) < 0 ||
        setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, congestion, strlen(congestion)) < 0)
        return -errno;
    return 0;
}
