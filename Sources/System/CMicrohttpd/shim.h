#pragma once
#include <arpa/inet.h>
#include <endian.h>
#include <microhttpd.h>
#include <stdbool.h>
#include <string.h>

// Swift does not import the cases of these enumerations, and cannot call variadic functions.
static inline const char *huddle_http_header(struct MHD_Connection *connection, const char *name) {
    const char *value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
    return value ? value : "";
}

static inline enum MHD_Result huddle_http_result(bool keeps_connection) { return keeps_connection ? MHD_YES : MHD_NO; }

static inline int huddle_http_socket(struct MHD_Connection *connection) {
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

// The client's IPv4 address, or 0 for IPv6.
static inline uint32_t huddle_http_client(struct MHD_Connection *connection) {
    const struct sockaddr *address = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
    return address->sa_family == AF_INET ? ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) : 0;
}

static inline uint16_t huddle_http_port(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
}

// Accepts only connections that arrive on this interface or come from this machine.
static inline bool huddle_http_bind(struct MHD_Daemon *daemon, const char *interface) {
    int listener = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_LISTEN_FD)->listen_fd;
    return setsockopt(listener, SOL_SOCKET, SO_BINDTODEVICE, interface, (socklen_t)strlen(interface)) == 0;
}

static inline bool huddle_http_is_opened(enum MHD_ConnectionNotificationCode code) {
    return code == MHD_CONNECTION_NOTIFY_STARTED;
}

// An IPv6 or IPv4-mapped address and a port, in host order.
struct huddle_http_address {
    uint64_t high, low;
    uint16_t port;
};

static inline struct huddle_http_address huddle_http_decode(const struct sockaddr *address) {
    if (address->sa_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)address;
        return (struct huddle_http_address){0, 0xffff00000000ull | ntohl(v4->sin_addr.s_addr), ntohs(v4->sin_port)};
    }
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)address;
    uint64_t words[2];
    memcpy(words, &v6->sin6_addr, sizeof words);
    return (struct huddle_http_address){be64toh(words[0]), be64toh(words[1]), ntohs(v6->sin6_port)};
}

// The address has 4 or 16 bytes, in network order. An empty certificate selects plain HTTP.
static inline struct MHD_Daemon *huddle_http_start(const uint8_t *address, size_t count, uint16_t port,
                                                   const char *certificate, const char *key, unsigned idle_seconds,
                                                   MHD_AccessHandlerCallback handler,
                                                   MHD_RequestCompletedCallback completed,
                                                   MHD_AcceptPolicyCallback accepts, MHD_NotifyConnectionCallback changed,
                                                   unsigned connection_limit, void *context) {
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    bool is_v6 = count == sizeof v6.sin6_addr, is_secure = *certificate;
    memcpy(is_v6 ? (void *)&v6.sin6_addr : (void *)&v4.sin_addr, address, count);
    unsigned flags = MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC |
                     (is_v6 ? MHD_USE_IPv6 : 0) | (is_secure ? MHD_USE_TLS : 0);
    return MHD_start_daemon(flags, port, accepts, context, handler, context,
                            MHD_OPTION_NOTIFY_COMPLETED, completed, NULL,
                            MHD_OPTION_SOCK_ADDR, is_v6 ? (void *)&v6 : (void *)&v4,
                            MHD_OPTION_NOTIFY_CONNECTION, changed, context,
                            MHD_OPTION_CONNECTION_LIMIT, connection_limit,
                            MHD_OPTION_CONNECTION_TIMEOUT, idle_seconds,
                            is_secure ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, certificate,
                            MHD_OPTION_HTTPS_MEM_KEY, key,
                            MHD_OPTION_HTTPS_PRIORITIES, "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2",
                            MHD_OPTION_END);
}
