/* settings.h - the options of a section [bridge "NAME"], with the files that it names. */
#ifndef SERVER_BRIDGE_SETTINGS_H
#define SERVER_BRIDGE_SETTINGS_H

#include "base/instant.h"
#include "base/limits.h"
#include "server/sections/rule.h"
#include "server/config/config_sections.h"

enum { BRIDGES_MAX = 256, BRIDGE_URLS_MAX = 8, BRIDGE_RULES_MAX = SECTION_VALUES_MAX };

struct bridge_url {
    char       host[HOST_BYTES_MAX + 1]; /* without brackets */
    uint16_t   port;
    bool       has_tls, has_websocket;
    struct str authority, path;
    /* The URL without its path, which may hold a token. */
    char shown[HOST_BYTES_MAX + sizeof "mqtts://[]:65535"];
};

/* The versions of the protocol, in the order in which a bridge tries them. */
enum bridge_dialect {
    DIALECT_5, /* with user properties in CONNECT */
    DIALECT_5_PLAIN,
    DIALECT_3_1_1_BRIDGE,
    DIALECT_3_1_1
};

struct bridge_settings {
    struct config_section *section; /* holds the texts */
    struct bridge_url      url[BRIDGE_URLS_MAX];
    uint32_t               url_count;
    struct bridge_rules    out, in;
    enum bridge_dialect    first_dialect, last_dialect;
    bool                   is_clean, has_retain, resends_retained, queues_qos0;
    bool             has_both_ways; /* an `out` rule sends to topics that an `in` rule takes */
    const char      *client_id, *status_topic, *start, *server_name, *alpn;
    uint64_t         keep_alive_ms, timeout_ms, in_flight, rate, byte_rate;
    struct buf       credentials;
    struct str       user, password; /* in `credentials`; may be empty */
    struct tls_keys *tls;            /* NULL if no URL needs it */
};

/* Returns NULL, and appends to `problem`, if the section or one of its files is wrong. */
struct bridge_settings *bridge_settings_read(struct config_section *section, struct buf *problem);
void                    bridge_settings_free(struct bridge_settings *settings);
/* Can a connection that was made with `a` stay open under `b`? */
bool bridge_settings_are_same(const struct bridge_settings *a, const struct bridge_settings *b);

#endif
