// The least work that three servers must do for the rows of store_speed.py, if they keep Huddle's guarantees.
//
// A batch is hashed and signed once, verified by the others, encrypted between the servers, and synced by a majority
// before its answer. A read waits for a round trip from the leader. Nothing is parsed, indexed or kept for a failure.
//
// usage: store-floor LOG LISTENER PEER [PEER]   the leader has two peers; the sockets are inherited descriptors
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MAX_DESCRIPTORS = 256, MAX_BYTES = 256 << 10, LOG_BYTES = 1 << 20, LIST_BYTES = 16 << 20 };
enum kind { FORWARD, APPEND, ACKNOWLEDGE, COMMIT, PING, PONG, WATCH };

struct frame {
    enum kind kind;
    bool needs_sync;
    long number;
    unsigned char signature[crypto_sign_BYTES];
    char body[MAX_BYTES];
};
#define HEADER_BYTES offsetof(struct frame, body)

// The clients whose requests have collected, and those that wait for the round under way.
struct round {
    int collected[MAX_DESCRIPTORS], waiting[MAX_DESCRIPTORS];
    int collected_count, waiting_count;
    long number;
};

static int peers[2], peer_count, log_file, origin = -1, watcher = -1, watching_peer = -1;
static off_t log_offset;
static bool needs_sync;
static long committed, imported;
static struct round writes, reads;
static struct frame batch;
static size_t batch_bytes, list_bytes, value_bytes;
static char list[LIST_BYTES], value[MAX_BYTES];
static unsigned char public_key[crypto_sign_PUBLICKEYBYTES], secret_key[crypto_sign_SECRETKEYBYTES];
// The servers exchange nothing secret, so only the cost of the cipher matters.
static const unsigned char zeros[4096];
static crypto_aead_aes256gcm_state cipher;

static void send_all(int socket, const void *bytes, size_t count) { send(socket, bytes, count, MSG_NOSIGNAL); }

static void send_frame(int peer, const struct frame *frame, size_t body_bytes) {
    static struct { unsigned long long count; unsigned char bytes[sizeof *frame + 16]; } sealed;
    crypto_aead_aes256gcm_encrypt_afternm(sealed.bytes, &sealed.count, (const unsigned char *)frame,
                                          HEADER_BYTES + body_bytes, NULL, 0, NULL, zeros, &cipher);
    send_all(peer, &sealed, sizeof sealed.count + sealed.count);
}

static void notify(int peer, enum kind kind, long number) {
    static struct frame frame;
    frame.kind = kind;
    frame.number = number;
    send_frame(peer, &frame, 0);
}

static bool begin(struct round *round) {
    if (round->waiting_count > 0 || round->collected_count == 0) return false;
    memcpy(round->waiting, round->collected, sizeof(int) * round->collected_count);
    round->waiting_count = round->collected_count;
    round->collected_count = 0;
    return true;
}

static void finish(struct round *round, const char *answer, size_t count) {
    for (int index = 0; index < round->waiting_count; index++) send_all(round->waiting[index], answer, count);
    round->waiting_count = 0;
}

static void commit(void) {
    char answer[64];
    finish(&writes, answer, sprintf(answer, "{\"lock\":1,\"imported\":%ld}\n", imported));
    if (watcher >= 0) send_all(watcher, answer, strlen(answer));
}

static void append(struct frame *frame, size_t count) {
    if (peer_count == 2) {
        frame->kind = APPEND;
        frame->number = ++writes.number;
        for (int index = 0; index < 2; index++) send_frame(peers[index], frame, count);
    }
    writes.number = frame->number;
    if (pwrite(log_file, frame, HEADER_BYTES + count, log_offset) < 0) err(1, "write");
    log_offset += HEADER_BYTES + count;
    needs_sync |= frame->needs_sync;
    // Only an import makes the file grow.
    if (frame->needs_sync && log_offset > LOG_BYTES / 2) log_offset = 0;
}

static void propose(bool is_awaited) {
    unsigned char digest[32];
    crypto_generichash(digest, sizeof digest, (unsigned char *)batch.body, batch_bytes, NULL, 0);
    crypto_sign_detached(batch.signature, NULL, digest, sizeof digest, secret_key);
    batch.kind = FORWARD;
    batch.needs_sync = is_awaited;
    origin = -1;
    if (peer_count == 2) append(&batch, batch_bytes);
    else send_frame(peers[0], &batch, batch_bytes);
    batch_bytes = 0;
}

static void verify(const struct frame *frame, size_t count) {
    unsigned char digest[32];
    crypto_generichash(digest, sizeof digest, (const unsigned char *)frame->body, count, NULL, 0);
    if (crypto_sign_verify_detached(frame->signature, digest, sizeof digest, public_key)) errx(1, "bad signature");
}

static void receive_frame(int peer) {
    static unsigned char sealed[sizeof(struct frame) + 16];
    static struct frame frame;
    unsigned long long count;
    if (recv(peer, &count, sizeof count, MSG_WAITALL) <= 0 || recv(peer, sealed, count, MSG_WAITALL) <= 0) exit(0);
    if (crypto_aead_aes256gcm_decrypt_afternm((unsigned char *)&frame, &count, NULL, sealed, count, NULL, 0, zeros,
                                              &cipher)) errx(1, "bad frame");
    switch (frame.kind) {
    case FORWARD:
        origin = peer;
        [[fallthrough]];
    case APPEND:
        // A follower that waits for a batch gets its own back.
        if (writes.waiting_count == 0) verify(&frame, count - HEADER_BYTES);
        return append(&frame, count - HEADER_BYTES);
    case ACKNOWLEDGE:
        if (frame.number != writes.number || frame.number == committed) return;
        committed = frame.number;
        if (origin >= 0 || watching_peer >= 0) notify(origin >= 0 ? origin : watching_peer, COMMIT, 0);
        return commit();
    case COMMIT: return commit();
    case PING: return notify(peer, PONG, frame.number);
    case PONG:
        if (frame.number == reads.number) finish(&reads, value, value_bytes);
        return;
    case WATCH: watching_peer = frame.number ? peer : -1;
    }
}

static void import(int client, const char *line, size_t count) {
    const char *first = (const char *)memchr(line, '[', count) + 1;
    size_t length = line + count - strlen("]}\n") - first;
    if (!strncmp(first, "{\"key\":\"list.", 13)) {
        list_bytes += sprintf(list + list_bytes, list_bytes ? "," : "{\"values\":[");
        memcpy(list + list_bytes, first, length);
        list_bytes += length;
    }
    static long staged;
    for (const char *next = first; (next = memchr(next, '{', first + length - next)); next++) staged++;
    if (memmem(line, first - line, "true", 4)) {
        send_all(client, "{}\n", 3);
        return propose(false);
    }
    imported = staged;
    staged = 0;
    writes.collected[writes.collected_count++] = client;
}

static void handle(int client, const char *line, size_t count) {
    const char *operation = line + strlen("{\"op\":\"");
    if (!strncmp(operation, "values.get", 10)) {
        reads.collected[reads.collected_count++] = client;
    } else if (!strncmp(operation, "values.list", 11)) {
        send_all(client, list, list_bytes + sprintf(list + list_bytes, "]}\n"));
    } else if (!strncmp(operation, "subscribe", 9)) {
        watcher = client;
        notify(peers[0], WATCH, 1);
        send_all(client, "{}\n", 3);
    } else {
        memcpy(batch.body + batch_bytes, line, count);
        batch_bytes += count;
        if (!strncmp(operation, "values.import", 13)) return import(client, line, count);
        if (!strncmp(operation, "values.set", 10)) {
            value_bytes = count;
            memcpy(value, line, count);
        }
        writes.collected[writes.collected_count++] = client;
    }
}

// Each client has one request in flight, so a line ends where the input does.
static void receive_request(int client) {
    static char lines[MAX_DESCRIPTORS][MAX_BYTES];
    static size_t counts[MAX_DESCRIPTORS];
    ssize_t count = read(client, lines[client] + counts[client], MAX_BYTES - counts[client]);
    if (count <= 0) {
        if (client == watcher) {
            watcher = -1;
            notify(peers[0], WATCH, 0);
        }
        close(client);
        return;
    }
    counts[client] += count;
    if (lines[client][counts[client] - 1] != '\n') return;
    handle(client, lines[client], counts[client]);
    counts[client] = 0;
}

static void add(int poller, int socket) {
    epoll_ctl(poller, EPOLL_CTL_ADD, socket, &(struct epoll_event){EPOLLIN, {.fd = socket}});
}

int main(int count, char **arguments) {
    if (count < 4 || count > 5 || sodium_init() < 0 || !crypto_aead_aes256gcm_is_available())
        errx(2, "needs a log, a listener, one or two peers, and a processor with AES");
    crypto_sign_seed_keypair(public_key, secret_key, zeros);
    crypto_aead_aes256gcm_beforenm(&cipher, zeros);
    log_file = open(arguments[1], O_CREAT | O_WRONLY, 0600);
    for (off_t offset = 0; offset < LOG_BYTES; offset += sizeof zeros)
        if (pwrite(log_file, zeros, sizeof zeros, offset) < 0) err(1, "write");
    fsync(log_file);
    value_bytes = sprintf(value, "{}\n");
    int poller = epoll_create1(0), listener = atoi(arguments[2]);
    peer_count = count - 3;
    for (int index = 0; index < peer_count; index++) peers[index] = atoi(arguments[3 + index]);
    for (int index = 2; index < count; index++) add(poller, atoi(arguments[index]));
    for (;;) {
        struct epoll_event events[MAX_DESCRIPTORS];
        // A follower that has fallen behind reads all that has arrived before it syncs.
        int ready = epoll_wait(poller, events, MAX_DESCRIPTORS, needs_sync ? 0 : -1);
        for (int index = 0; index < ready; index++) {
            int socket = events[index].data.fd;
            if (socket == listener) add(poller, accept(listener, NULL, NULL));
            else if (socket == peers[0] || socket == peers[1]) receive_frame(socket);
            else receive_request(socket);
        }
        if (begin(&writes)) propose(true);
        if (begin(&reads)) {
            reads.number++;
            for (int index = 0; index < peer_count; index++) notify(peers[index], PING, reads.number);
        }
        if (needs_sync && (peer_count == 2 || ready == 0)) {
            fdatasync(log_file);
            needs_sync = false;
            if (peer_count == 1) notify(peers[0], ACKNOWLEDGE, writes.number);
        }
    }
}
