#include "front/sender.h"

#include "core/topics/filter.h"
#include "front/access.h"
#include "front/render.h"
#include "server/server_private.h"

static bool
wants_sender(const struct config_topics *topics, struct str topic)
{
    const struct topic_rule *rule = topics->has_senders ? config_topics_find(topics, topic) : NULL;
    return rule && rule->has_sender && !topic_is_internal(topic);
}

struct str
sender_add(const struct conn *c, struct str topic, struct str headers)
{
    struct buf *out = &c->server->sender_headers;
    if (!wants_sender(&c->server->config->topics, topic) || conn_is_anonymous(c) ||
        conn_user(c).n == 0 || sender_find(headers).n > 0)
        return headers;
    buf_reset(out);
    render(out, headers);
    buf_sayf(out, SENDER_NAME ": %.*s\n", STR_ARG(conn_user(c)));
    return buf_str(out);
}
