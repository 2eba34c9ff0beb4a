// An Ethernet link between two TAP devices, with a rate, a 50 ms buffer and jitter that keeps the order.
// It shares no code with Huddle's fault injection, and needs no netem.
// usage: uneven-link MBIT/S DELAY_MS JITTER_MS    creates the devices "left" and "right", then prints a line
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if.h>
#include <linux/if_tun.h>
#include <math.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

enum { CAPACITY = 16384 };

// The frames that are under way in one direction.
static struct direction {
    struct frame { double due; ssize_t size; char bytes[1518]; } frames[CAPACITY];
    unsigned long first, end;
    double busy_until, last_due;
} directions[2];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static int open_tap(const char *name) {
    struct ifreq request = {.ifr_flags = IFF_TAP | IFF_NO_PI};
    strcpy(request.ifr_name, name);
    int tap = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (tap < 0 || ioctl(tap, TUNSETIFF, &request) < 0) {
        perror("/dev/net/tun");
        exit(1);
    }
    return tap;
}

int main(int count, char **words) {
    if (count != 4) return 2;
    double rate = atof(words[1]) * 1e6, delay = atof(words[2]) / 1e3, jitter = atof(words[3]) / 1e3;
    struct pollfd taps[2] = {{open_tap("left"), POLLIN}, {open_tap("right"), POLLIN}};
    prctl(PR_SET_TIMERSLACK, 1);
    puts("ready");
    fflush(stdout);
    for (;;) {
        double wait = 0.5;
        for (int side = 0; side < 2; side++) {
            struct direction *way = &directions[side];
            while (way->end - way->first < CAPACITY) {
                struct frame *frame = &way->frames[way->end % CAPACITY];
                if ((frame->size = read(taps[side].fd, frame->bytes, sizeof frame->bytes)) <= 0) break;
                if (way->busy_until > now() + 0.05) continue;
                way->busy_until = fmax(way->busy_until, now()) + frame->size * 8 / rate;
                way->last_due = fmax(way->last_due, way->busy_until + delay + jitter * (2 * drand48() - 1));
                frame->due = way->last_due;
                way->end++;
            }
            for (; way->first < way->end; way->first++) {
                struct frame *frame = &way->frames[way->first % CAPACITY];
                double left = frame->due - now();
                if (left > 0) {
                    wait = fmin(wait, left);
                    break;
                }
                // A device that is down refuses the frame, which is then lost.
                (void)!write(taps[1 - side].fd, frame->bytes, frame->size);
            }
        }
        ppoll(taps, 2, &(struct timespec){0, wait * 1e9}, NULL);
        if ((taps[0].revents | taps[1].revents) & POLLERR) return 0;
    }
}
