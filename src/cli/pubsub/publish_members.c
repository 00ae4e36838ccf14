#include "cli/pubsub/publish_members.h"

#include "base/limits.h"
#include "base/publish_member.h"
#include "base/text.h"
#include "base/when.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

enum { MS_PER_S = 1000, NS_PER_MS = 1000000, DAY_MS = 86400000, DAYS_MAX = 36500 };

static bool
refuse_value(const struct options *o, enum publish_member member)
{
    static const char *const sentence[] = {
#define PUBLISH_MEMBER(id, kind, kept, header, line, socket, option, shape, fallback, rule, help)  \
    "--" option " " rule,
#include "base/publish.def"
#undef PUBLISH_MEMBER
    };
    cli_sayf(o, "%s\n", sentence[member]);
    return false;
}

static bool
read_meta(struct publish_members *m, const struct options *o, const struct option_value *pairs,
          struct hearsay_publish *p)
{
    for (unsigned i = 0; i < pairs->count; i++) {
        const char *text       = pairs->text[i];
        size_t      name_bytes = strcspn(text, "=");
        if (name_bytes == 0 || name_bytes >= sizeof m->name[i] || text[name_bytes] != '=') {
            cli_sayf(o, "--meta wants NAME=VALUE with a name of 1 to 113 bytes, not '%s'\n", text);
            return false;
        }
        snprintf(m->name[i], sizeof m->name[i], "%.*s", (int)name_bytes, text);
        m->meta[p->meta_count++] = (struct hearsay_pair){m->name[i], text + name_bytes + 1};
    }
    return true;
}

/* The expiry is sent as meta, which brokers of all releases store and pass on. */
static bool
read_expire(struct publish_members *m, const char *duration, struct hearsay_publish *p)
{
    uint64_t ms;
    if (!text_to_ms(str_of(duration), &ms) || ms == 0 || ms % MS_PER_S != 0 ||
        ms / DAY_MS > DAYS_MAX)
        return false;
    snprintf(m->seconds, sizeof m->seconds, "%u", (unsigned)(ms / MS_PER_S));
    m->meta[p->meta_count++] = (struct hearsay_pair){"message-expiry", m->seconds};
    return true;
}

/* Converts --at, which people type in local time, to a timestamp with a time zone, which the broker
 * requires. */
static bool
read_at(struct publish_members *m, const struct options *o, const char *at)
{
    struct timespec t;
    struct wall     when;
    if (options_text(o, "delay")) {
        cli_sayf(o, "give --delay or --at, not both\n");
        return false;
    }
    if (when_is_now(str_of(at)))
        return true;
    clock_gettime(CLOCK_REALTIME, &t);
    const struct wall now = {(int64_t)t.tv_sec * MS_PER_S + t.tv_nsec / NS_PER_MS};
    if (!when_parse(str_of(at), now, &when) || when.ms < now.ms) {
        cli_sayf(o, "--at must be a time in the future, such as 14:30 or \"2026-01-02 14:30\"\n");
        return false;
    }
    wall_text(when, m->moment);
    m->later = m->moment;
    return true;
}

static bool
read_member(struct publish_members *m, const struct options *o, enum publish_member member,
            struct hearsay_publish *p)
{
    const char *option = publish_member_row(member)->option, *text = options_text(o, option);
    if (!text)
        return true;
    switch (member) {
    case PUBLISH_TYPE:
        p->type = text;
        break;
    case PUBLISH_ENCODING:
        m->encoding = text;
        break;
    case PUBLISH_META:
        return read_meta(m, o, options_value(o, option), p);
    case PUBLISH_RETAIN:
        m->retain = options_flag(o, option);
        break;
    case PUBLISH_EXPIRE:
        return read_expire(m, text, p) || refuse_value(o, member);
    case PUBLISH_DELAY:
        m->later = text;
        break;
    case PUBLISH_AT:
        return read_at(m, o, text);
    case PUBLISH_LAMPORT:
        return (str_to_u64(str_of(text), &p->lamport) && p->lamport <= STAMP_MAX) ||
               refuse_value(o, member);
    case PUBLISH_AFTER:
        p->after = text;
        break;
    case PUBLISH_ACKS:
        p->acks = text;
        break;
    case PUBLISH_TIMEOUT:
        p->acks_timeout_ms = options_ms(o, option);
        break;
    case PUBLISH_KEY: /* set for each message by publish_next_topic() */
    case PUBLISH_MEMBER_COUNT:
        break;
    }
    return true;
}

bool
publish_members_read(struct publish_members *m, const struct options *o, struct hearsay_publish *p)
{
    *m      = (struct publish_members){0};
    p->meta = m->meta;
    for (enum publish_member member = 0; member < PUBLISH_MEMBER_COUNT; member++)
        if (!read_member(m, o, member, p))
            return false;
    return true;
}

void
publish_members_set(const struct publish_members *m, struct hearsay *h)
{
    hearsay_set_retain(h, m->retain);
    hearsay_set_later(h, m->later);
    hearsay_set_encoding(h, m->encoding);
}
