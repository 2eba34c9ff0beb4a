#pragma once
#include <microhttpd.h>
#include <netinet/in.h>
#include <stdbool.h>
#include <string.h>

// Swift does not import the cases of these enumerations.
static inline const char *huddle_http_header(struct MHD_Connection *connection, const char *name) {
    const char *value = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, name);
    return value ? value : "";
}

static inline enum MHD_Result huddle_http_respond(struct MHD_Connection *connection, unsigned status,
                                                  const char *type, const char *body) {
    struct MHD_Response *response =
        MHD_create_response_from_buffer(strlen(body), (void *)body, MHD_RESPMEM_MUST_COPY);
    if (!response) return MHD_NO;
    MHD_add_response_header(response, "Content-Type", type);
    enum MHD_Result result = MHD_queue_response(connection, status, response);
    MHD_destroy_response(response);
    return result;
}

static inline int huddle_http_socket(struct MHD_Connection *connection) {
    return MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
}

static inline uint16_t huddle_http_port(struct MHD_Daemon *daemon) {
    return MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_BIND_PORT)->port;
}

// Swift cannot call the variadic MHD_start_daemon. The address has 4 or 16 bytes, in network order.
// With `streams`, each connection has a thread that may block, and no timeout.
static inline struct MHD_Daemon *huddle_http_start(const uint8_t *address, size_t count, uint16_t port, bool streams,
                                                   MHD_AccessHandlerCallback handler, void *context) {
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    int is_v6 = count == sizeof v6.sin6_addr;
    memcpy(is_v6 ? (void *)&v6.sin6_addr : (void *)&v4.sin_addr, address, count);
    unsigned flags = (is_v6 ? MHD_USE_IPv6 : 0) | (streams ? MHD_USE_THREAD_PER_CONNECTION : 0);
    return MHD_start_daemon(MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_ITC | flags, port,
                            NULL, NULL, handler, context,
                            MHD_OPTION_SOCK_ADDR, is_v6 ? (void *)&v6 : (void *)&v4,
                            MHD_OPTION_CONNECTION_LIMIT, 32u,
                            MHD_OPTION_CONNECTION_TIMEOUT, streams ? 0u : 10u,
                            MHD_OPTION_END);
}
