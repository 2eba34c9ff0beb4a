#pragma once
#include <microhttpd.h>
#include <netinet/in.h>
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

// Swift cannot call the variadic MHD_start_daemon. The address has 4 or 16 bytes, in network order.
static inline struct MHD_Daemon *huddle_http_start(const uint8_t *address, size_t count, uint16_t port,
                                                   MHD_AccessHandlerCallback handler, void *context) {
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};
    int is_v6 = count == sizeof v6.sin6_addr;
    memcpy(is_v6 ? (void *)&v6.sin6_addr : (void *)&v4.sin_addr, address, count);
    return MHD_start_daemon(MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_ITC | (is_v6 ? MHD_USE_IPv6 : 0), port,
                            NULL, NULL, handler, context,
                            MHD_OPTION_SOCK_ADDR, is_v6 ? (void *)&v6 : (void *)&v4,
                            MHD_OPTION_CONNECTION_LIMIT, 32u,
                            MHD_OPTION_CONNECTION_TIMEOUT, 10u,
                            MHD_OPTION_END);
}
