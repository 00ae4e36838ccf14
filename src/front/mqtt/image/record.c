/* record.c - a session and its subscriptions as the JSON bodies of records.  cluster/records.h has
 * their keys, and an example. */
#include "front/mqtt/image/image.h"

#include "codec/json.h"
#include "front/mqtt/image/fields.h"
#include "front/render.h"
#include "front/users.h"

static void
put_flag(struct buf *out, const char *name, bool is_set)
{
    if (is_set)
        buf_sayf(out, ",\"%s\":true", name);
}

/* The text must need no escapes. */
static void
put_plain(struct buf *out, const char *name, struct str text)
{
    buf_sayf(out, ",\"%s\":\"%.*s\"", name, STR_ARG(text));
}

static uint32_t
get_number(const struct json_members *m, const char *name)
{
    uint64_t n = json_count(m, str_of(name));
    return n <= UINT32_MAX ? (uint32_t)n : 0;
}

/* Returns `flag` if the member is true, and otherwise 0. */
static uint32_t
get_flag(const struct json_members *m, const char *name, uint32_t flag)
{
    const struct json_value *v      = json_member(m, str_of(name));
    bool                     is_set = false;
    return v && json_bool(v, &is_set) && is_set ? flag : 0;
}

static struct str
get_plain(const struct json_members *m, const char *name)
{
    const struct json_value *v = json_member(m, str_of(name));
    return v ? v->raw : (struct str){0};
}

/* ---- the session ---- */

void
image_put_record(struct buf *out, const struct session_image *image)
{
    render(out, STR("{\"client\":"));
    render_text(out, image->client);
    render_count(out, "expiry", image->expiry_s);
    if (image->owner.bytes > 0)
        render_string(out, "user", mqtt_owner_name(&image->owner));
    if (image->flags & SESSION_MOVED)
        render_count(out, "stamp", image->stamp);
    put_flag(out, "forked", image->flags & SESSION_FORKED);
    put_flag(out, "owes_winners", image->flags & SESSION_OWES_WINNERS);
    put_flag(out, "owes_retained", image->flags & SESSION_OWES_RETAINED);
    if (image->cursor.p) {
        put_plain(out, "cursor", image->cursor);
    } else {
        buf_sayf(out, ",\"by\":\"%llu\"", (unsigned long long)image->process);
        put_plain(out, "since", image->since);
    }
    render(out, STR("}"));
}

bool
image_get_record(const struct record *r, struct session_image *image)
{
    struct json_members m;
    const char         *why;
    uint8_t             room[6 * SENDER_BYTES_MAX]; /* each byte may be written as an escape */
    struct str          name;
    *image = (struct session_image){.id = mqtt_key_id(r->key)};
    if (json_parse(r->body, &m, &why) != ERR_OK)
        return false;
    const struct json_value *user  = json_member(&m, STR("user"));
    const struct json_value *stamp = json_member(&m, STR("stamp"));
    struct str               by    = get_plain(&m, "by");
    if (user && user->raw.n <= sizeof room && json_text(user, room, &name))
        image->owner = mqtt_owner_of(name.n > 0 ? name : STR(CALLER_ANONYMOUS));
    if ((by.p && !str_to_u64(by, &image->process)) || (stamp && !json_u64(stamp, &image->stamp)))
        return false;
    image->expiry_s = get_number(&m, "expiry");
    image->flags    = get_flag(&m, "forked", SESSION_FORKED) |
                   get_flag(&m, "owes_winners", SESSION_OWES_WINNERS) |
                   get_flag(&m, "owes_retained", SESSION_OWES_RETAINED) |
                   (stamp ? SESSION_MOVED : 0u);
    image->cursor = get_plain(&m, "cursor");
    image->since  = get_plain(&m, "since");
    if (image->cursor.p) /* the client was away or lagging when the record was written */
        image->left_at = r->wall;
    return true;
}

/* ---- a subscription ---- */

void
image_put_subscription_record(struct buf *out, const struct image_subscription *w)
{
    render(out, STR("{\"filter\":"));
    render_text(out, w->filter);
    render_count(out, "qos", w->flags & FILTER_QOS);
    put_flag(out, "no_local", w->flags & FILTER_NO_LOCAL);
    put_flag(out, "retain_as_published", w->flags & FILTER_RETAIN_AS_PUBLISHED);
    put_flag(out, "refuses_retained", w->flags & FILTER_REFUSES_RETAINED);
    if (w->id > 0)
        render_count(out, "id", w->id);
    if (w->history_last > 0)
        render_count(out, "last", w->history_last);
    if (w->history.n > 0)
        put_plain(out, "from", w->history);
    render(out, STR("}"));
}

bool
image_get_subscription_record(struct str body, uint8_t *room, struct image_subscription *w)
{
    struct json_members      m;
    const char              *why;
    const struct json_value *filter =
        json_parse(body, &m, &why) == ERR_OK ? json_member(&m, STR("filter")) : NULL;
    if (!filter || get_number(&m, "qos") > 2)
        return false;
    *w = (struct image_subscription){
        .history = get_plain(&m, "from"),
        .flags   = get_number(&m, "qos") | get_flag(&m, "no_local", FILTER_NO_LOCAL) |
                 get_flag(&m, "retain_as_published", FILTER_RETAIN_AS_PUBLISHED) |
                 get_flag(&m, "refuses_retained", FILTER_REFUSES_RETAINED),
        .id           = get_number(&m, "id"),
        .history_last = get_number(&m, "last")};
    return json_text(filter, room, &w->filter) && image_subscription_is_valid(w);
}
