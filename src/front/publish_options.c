/* publish_options.c - parses the values of publish options.  Nothing here needs a server, so
 * connection threads can call it.  The checks that do need one are in publish_problem.c. */
#include "front/publish_options.h"

#include "base/text.h"
#include "base/when.h"
#include "core/types/types_copies.h"

enum { TIMEOUT_MS_MAX = 600000 };

bool
publish_options_read(struct publish_options *o, enum publish_member member, struct str value)
{
    uint64_t ms;
    switch (member) {
    case PUBLISH_RETAIN:
        o->retain = str_eq(value, STR("1"));
        return o->retain || str_eq(value, STR("0"));
    case PUBLISH_EXPIRE:
        return expiry_read(value, &o->expire_s);
    case PUBLISH_DELAY:
        return text_to_ms(value, &o->delay_ms) && o->delay_ms > 0 && o->delay_ms <= DELAY_MS_MAX;
    case PUBLISH_AT: /* the value has a date and an offset, so the current time is not needed */
        o->has_at = !when_is_now(value);
        return when_has_zone(value) && when_parse(value, (struct wall){0}, &o->at);
    case PUBLISH_KEY:
        o->key = value;
        return value.n > 0 && value.n <= PUBLISH_KEY_BYTES_MAX;
    case PUBLISH_LAMPORT:
        return str_to_u64(value, &o->stamp) && o->stamp <= STAMP_MAX;
    case PUBLISH_AFTER:
        o->after     = value;
        o->has_after = true;
        return true;
    case PUBLISH_ACKS:
        o->is_deferred = str_eq(value, STR("0"));
        return copies_parse(o->is_deferred ? STR("1") : value, &o->copies);
    case PUBLISH_TIMEOUT:
        if (!text_to_ms(value, &ms) || ms > TIMEOUT_MS_MAX)
            return false;
        o->timeout_ms = (uint32_t)ms;
        return true;
    case PUBLISH_TYPE:
    case PUBLISH_ENCODING:
    case PUBLISH_META:
    case PUBLISH_MEMBER_COUNT:
        break;
    }
    return true;
}

const char *
publish_options_rule(enum publish_member member, enum publish_path path)
{
    static const char *const sentence[][PUBLISH_PATH_COUNT] = {
#define PUBLISH_MEMBER(id, kind, kept, header, line, socket, option, shape, fallback, rule, help)  \
    {sizeof(header) > 1 ? header " " rule : line " " rule, "\"" line "\" " rule,                   \
     "\"" socket "\" " rule},
#include "base/publish.def"
#undef PUBLISH_MEMBER
    };
    return sentence[member][path];
}
