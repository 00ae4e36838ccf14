#include "front/mqtt/owner.h"

#include "base/hash.h"
#include "front/mqtt/mqtt.h"

static uint64_t
key_of_name(struct str name)
{
    return hash64(name) | 1;
}

struct client_user
mqtt_caller_of(const struct conn *c)
{
    return (struct client_user){key_of_name(conn_caller_name(c)), conn_has_right(c, RIGHT_ADMIN)};
}

enum owner_verdict
mqtt_owner_judge(const struct server *server, const struct mqtt_owner *owner, bool is_connected,
                 struct client_user caller)
{
    struct str name = mqtt_owner_name(owner);
    if (name.n == 0 || caller.key == 0 || caller.key == key_of_name(name))
        return OWNER_RESUME;
    if (caller.is_admin || str_eq(name, STR(CALLER_ANONYMOUS)))
        return OWNER_REPLACE;
    enum user_status status = server_user_status(server, name);
    return status == USER_STATUS_REMOVED || (status == USER_STATUS_ADMIN && !is_connected)
               ? OWNER_REPLACE
               : OWNER_DENY;
}

enum owner_verdict
mqtt_owner_verdict(const struct mqtt_session *s, struct client_user caller)
{
    return mqtt_owner_judge(s->server, &s->ownership.owner, s->conn != NULL, caller);
}

void
mqtt_owner_log_denial(struct conn *c, struct str client, const struct mqtt_owner *owner)
{
    const struct refusal r = {.kind       = REFUSAL_CONNECTION,
                              .code       = "client_id_of_other_user",
                              .client     = client,
                              .user       = conn_caller_name(c),
                              .is_warning = true};
    conn_report_refusal(c, &r,
                        "that client id belongs to a session of user '%.*s'. Give the client "
                        "another id, or end the session with 'hearsay clients end ID'",
                        STR_ARG(mqtt_owner_name(owner)));
}
