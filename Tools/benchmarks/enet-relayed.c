// ENet through a relay, for Tools/loss.py: enet-relayed stream|bulk SECONDS PORT RELAY.
//
// The workloads and the JSON output are those of BenchPeer. The receiver has a thread of its own.

#include <enet/enet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { stream_bytes = 200, bulk_bytes = 64 << 10, bulk_ahead = 64, patience_ms = 60000 };

static atomic_int received;
static double *arrivals;

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static void *receive(void *host) {
    for (ENetEvent event;;) {
        if (enet_host_service(host, &event, 1) <= 0) continue;
        if (event.type == ENET_EVENT_TYPE_CONNECT) enet_peer_timeout(event.peer, 0, patience_ms, patience_ms);
        if (event.type != ENET_EVENT_TYPE_RECEIVE) continue;
        if (arrivals) arrivals[received] = now();
        received += 1;
        enet_packet_destroy(event.packet);
    }
    return NULL;
}

static void service(ENetHost *host) {
    ENetEvent event;
    if (enet_host_service(host, &event, 1) > 0 && event.type == ENET_EVENT_TYPE_DISCONNECT) exit(1);
}

static void send_zeros(ENetPeer *peer, size_t count) {
    static char zeros[bulk_bytes];
    enet_peer_send(peer, 0, enet_packet_create(zeros, count, ENET_PACKET_FLAG_RELIABLE));
}

static void stream(ENetHost *host, ENetPeer *peer, int seconds) {
    int count = 60 * seconds;
    double *departures = calloc(count, sizeof(double)), start = now();
    arrivals = calloc(count, sizeof(double));
    host->totalSentData = 0;
    for (int sent = 0; received < count; service(host)) {
        if (sent == count || now() < start + sent / 60.0) continue;
        departures[sent++] = now();
        send_zeros(peer, stream_bytes);
        enet_host_flush(host);
    }
    printf("{\"sent\":%u,\"delays\":[", host->totalSentData);
    for (int index = 0; index < count; index++)
        printf("%s%f", index ? "," : "", (arrivals[index] - departures[index]) * 1000);
    puts("]}");
}

static void bulk(ENetHost *host, ENetPeer *peer, int seconds) {
    double end = now() + seconds;
    for (int sent = 0; now() < end; service(host))
        for (; sent < received + bulk_ahead; sent++) send_zeros(peer, bulk_bytes);
    printf("{\"bytes\":%lld}\n", (long long)received * bulk_bytes);
}

int main(int count, char **arguments) {
    if (count != 5 || enet_initialize() != 0) return 2;
    ENetAddress address = {.port = atoi(arguments[3])};
    enet_address_set_host(&address, "127.0.0.1");
    ENetHost *receiver = enet_host_create(&address, 1, 1, 0, 0);
    ENetHost *sender = enet_host_create(NULL, 1, 1, 0, 0);
    if (!receiver || !sender) return 1;
    pthread_t thread;
    pthread_create(&thread, NULL, receive, receiver);
    address.port = atoi(arguments[4]);
    ENetPeer *peer = enet_host_connect(sender, &address, 1, 0);
    enet_peer_timeout(peer, 0, patience_ms, patience_ms);
    // Both ends are connected before the clock starts.
    while (receiver->connectedPeers == 0 || sender->connectedPeers == 0) service(sender);
    (strcmp(arguments[1], "stream") ? bulk : stream)(sender, peer, atoi(arguments[2]));
    return 0;
}
