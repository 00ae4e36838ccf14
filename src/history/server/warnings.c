/* warnings.c - tells the operator of data that are about to go, or that are missing for now. */
#include "history/server/statistician_private.h"

#include "base/trace.h"
#include "core/types/types_text.h"
#include "history/server/offers.h"
#include "front/take.h"
#include "server/config/config_value.h"

#include <stdio.h>

enum { SECTIONS_TEXT_BYTES = 300 }; /* the advice has to fit behind the list */

static void
name_lowered_time(const char *option, int64_t old_ms, int64_t new_ms, struct buf *out)
{
    if (new_ms >= old_ms)
        return;
    buf_sayf(out, "%s%s was lowered from ", out->n > 0 ? ", and " : "", option);
    config_time_text((uint64_t)old_ms, out);
    buf_sayf(out, " to ");
    config_time_text((uint64_t)new_ms, out);
}

static void
name_time(const char *key, uint32_t seconds, struct buf *out)
{
    if (seconds == 0)
        return;
    buf_sayf(out, " %s = ", key);
    config_time_text(seconds * UINT64_C(1000), out);
}

/* The file has only a hash of the earlier times, so the list includes the unchanged ones. */
static void
name_section_times(const struct config_topics *topics, struct buf *out)
{
    buf_sayf(out, "%sthe times in the [topic] sections have changed to",
             out->n > 0 ? ", and " : "");
    for (const struct topic_rule *r = topics->rule; r < topics->rule + topics->count; r++) {
        if (r->statistics_s == 0 && r->readings_s == 0)
            continue;
        if (out->n > SECTIONS_TEXT_BYTES) {
            buf_sayf(out, " and more");
            break;
        }
        buf_sayf(out, " [topic \"%.*s\"]", STR_ARG(r->filter));
        name_time("statistics", r->statistics_s, out);
        name_time("readings", r->readings_s, out);
    }
}

/* Writes the options that would remove more than the limits in force into an empty buffer.  Returns
 * false if there are none. */
static bool
name_lowered_options(const struct server *s, struct buf *out)
{
    const struct statistics_limits kept   = s->statistician->status.limits,
                                   wanted = statistician_limits(s);
    if (!statistician_is_on(s) || kept.keep_ms == 0)
        return false;
    name_lowered_time("statistics", kept.keep_ms, wanted.keep_ms, out);
    name_lowered_time(s->config->readings > 0 ? "readings" : "readings, which is not set,",
                      kept.readings_ms, wanted.readings_ms, out);
    if (statistics_is_smaller((uint64_t)wanted.bytes_max, (uint64_t)kept.bytes_max)) {
        buf_sayf(out, "%sstatistics-bytes was lowered to ", out->n > 0 ? ", and " : "");
        config_value_text(s->config, config_row_named("statistics-bytes"), out);
    }
    if (wanted.durations != 0 && wanted.durations != kept.durations)
        name_section_times(&s->config->topics, out);
    return out->n > 0;
}

static void
explain_wait(int64_t wait_ms, struct buf *out)
{
    buf_sayf(out,
             ". The broker removes the data beyond that after %d h of running time, or when its "
             "disk is nearly full. If that is a mistake, correct the option; to remove them now, "
             "run 'hearsay reload --shrink-statistics'",
             (int)((wait_ms + HOUR_MS - 1) / HOUR_MS));
}

/* The thread may not have seen the newest options yet. */
static int64_t
find_wait_ms(const struct server *s)
{
    const struct statistics_status *kept = &s->statistician->status;
    bool is_known = statistics_limits_are_equal(kept->wanted, statistician_limits(s));
    return is_known ? kept->wait_ms : STATISTICS_LOWERING_MS;
}

void
statistician_review_limits(struct server *s, bool is_confirmed)
{
    struct statistician *x    = s->statistician;
    struct buf           text = {0};
    if (!x || !name_lowered_options(s, &text))
        return;
    if (is_confirmed) {
        x->confirmed = statistician_limits(s);
        statistician_count(s);
    }
    if (statistician_shrinks_at_once(s))
        buf_sayf(&text, ". The broker removes the data beyond that now, %s",
                 x->has_room ? "as you have confirmed" : "because its disk is nearly full");
    else
        explain_wait(find_wait_ms(s), &text);
    tracef(TRACE_WARN, "%.*s", STR_ARG(buf_str(&text)));
    buf_fini(&text);
}

static const char *
choose_joint(const struct buf *text)
{
    return text->n > 0 ? ". Also, " : "";
}

static void
name_missing_readings(const struct server *s, struct buf *text)
{
    const struct statistics_status *status = &s->statistician->status;
    char                            from[WALL_TEXT_BYTES], until[WALL_TEXT_BYTES];
    if (!span_is_empty(status->damaged)) {
        wall_text((struct wall){status->damaged.from}, from);
        wall_text((struct wall){status->damaged.until}, until);
        buf_sayf(text,
                 "%ssome single readings between %s and %s were damaged, and neither the log nor a "
                 "peer has supplied them so far. Their sums remain. Check the disk, and keep your "
                 "older backups",
                 choose_joint(text), from, until);
    }
    if (!span_is_empty(status->outdated)) {
        char outdated[OUTDATED_WARNING_BYTES];
        series_explain_outdated(status->outdated, outdated);
        buf_sayf(
            text,
            "%s%s. Queries warn of each such hour. Start any broker that is missing, or import "
            "or delete these hours as a whole",
            choose_joint(text), outdated);
    }
    if (server_has_others(s) && status->hole_messages > 0 && fetching_state(s) == EXCHANGE_DONE)
        buf_sayf(
            text,
            "%sthe single readings of %llu messages may be missing, and only brokers of version "
            "0.3.0 or older are left to ask. Upgrade those brokers",
            choose_joint(text), (unsigned long long)status->hole_messages);
}

static void
name_lack_of_room(const struct server *s, struct buf *text)
{
    const struct statistics_status *status = &s->statistician->status;
    if (status->room == ROOM_ENOUGH || statistician_is_paused(s))
        return;
    if (status->room == ROOM_CROWDED)
        buf_sayf(text,
                 "%sthe disk is nearly full, so /write refuses the largest database with "
                 "messages = no. Free some space",
                 choose_joint(text));
    else
        buf_sayf(text,
                 "%s" STATISTICS_FILE " has %s. It may take statistics-bytes, and at most half of "
                 "its file system. Give it more room, or leave topics out with statistics = no",
                 choose_joint(text),
                 status->room == ROOM_NONE
                     ? "no room for single readings, so it keeps only sums, and no texts"
                     : "too little room to keep single readings for as long as the options say");
    if (status->readings_topics[0] != '\0')
        buf_sayf(text,
                 ". The topics '%s' exceed their share, and a [topic] section can give them "
                 "shorter times for statistics and readings",
                 status->readings_topics);
}

void
server_note_refused_readings(struct server *s, uint64_t count, struct str reason)
{
    struct statistician *x = s->statistician;
    if (count == 0 || !statistician_is_on(s))
        return;
    x->refused_count += count;
    x->refusal_shown_until = mono_after(server_now(s), HOUR_MS);
    if (!mono_reached(server_now(s), x->refusal_warning_at))
        return;
    x->refusal_warning_at = mono_after(server_now(s), HOUR_MS);
    tracef(TRACE_WARN, "statistics: a limit has refused some of a client's points: %.*s",
           STR_ARG(reason));
}

void
server_note_wide_line(struct server *s, uint64_t count, struct str topic)
{
    struct statistician *x = s->statistician;
    if (!statistician_is_on(s))
        return;
    x->refused_count += count;
    x->too_wide_count += count;
    x->refusal_shown_until = x->wide_shown_until = mono_after(server_now(s), HOUR_MS);
    snprintf(x->wide_topic, sizeof x->wide_topic, "%.*s", STR_ARG(topic));
    if (!mono_reached(server_now(s), x->wide_warning_at))
        return;
    x->wide_warning_at = mono_after(server_now(s), HOUR_MS);
    tracef(TRACE_WARN,
           "statistics: a line for the topic '%s' is refused, because it has too many fields. "
           "Split it into several measurements",
           x->wide_topic);
}

void
warnings_write(const struct server *s, char *to, size_t bytes)
{
    struct buf text = {0};
    if (!statistician_shrinks_at_once(s) && name_lowered_options(s, &text))
        explain_wait(find_wait_ms(s), &text);
    if (s->statistician->status.kept_file_count > 0)
        buf_sayf(&text,
                 "%s" STATISTICS_FILE
                 " was damaged or lost, and could not be read completely. It is kept "
                 "as " STATISTICS_FILE
                 ".damaged*, where no deletion reaches it. " STATISTICS_DAMAGE_ADVICE,
                 choose_joint(&text));
    name_missing_readings(s, &text);
    name_lack_of_room(s, &text);
    if (!mono_reached(server_now(s), s->statistician->refusal_shown_until))
        buf_sayf(&text,
                 "%sa limit has kept out readings in the last hour. The broker's log names the "
                 "limit and the topics",
                 choose_joint(&text));
    const char *obstacle = settling_find_obstacle(s);
    if (obstacle)
        buf_sayf(&text, "%smessages = no has no effect, because %s", choose_joint(&text), obstacle);
    if (settling_find_loss(s))
        buf_sayf(&text, "%s%s", choose_joint(&text), settling_find_loss(s));
    snprintf(to, bytes, "%.*s", STR_ARG(text.n > 0 ? buf_str(&text) : STR("")));
    buf_fini(&text);
}
