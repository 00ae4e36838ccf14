#include "automation/hooks/hook_summary.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "front/render.h"
#include "automation/alarms/alarm_state.h"
#include "automation/expressions/fields.h"

/* Discord refuses more than 2000 characters, and ntfy more than 4096 bytes. */
enum { SENTENCES_MAX = 5, SENTENCES_BYTES_MAX = 1200, MESSAGE_BYTES_MAX = 1600 };

/* The states of one topic. */
struct line {
    const struct entry *newest;
    const struct entry *on; /* the newest breach, or else the newest lack of data, or NULL */
};

/* Returns a string of the state with its escapes, or an empty text. */
static struct str
find_text(const struct entry *state, const char *key)
{
    struct field_text field;
    return state && fields_find(NULL, state->body, str_of(key), &field) && field.is_string
               ? field.text
               : STR("");
}

/* Appends the lines that are on, or the others.  If an all-clear or a lack of data has followed a
 * breach, both sentences appear, since the phone has not heard the first one. */
static void
write_lines(const struct line *lines, uint32_t count, bool is_on, const char *name_key,
            struct buf *out)
{
    uint32_t   sentence_count = 0, name_count = 0;
    struct buf names  = {0};
    bool       is_cut = false;
    for (const struct line *l = lines; l < lines + count; l++) {
        if (alarm_state_is_on(l->newest->body) != is_on)
            continue;
        if (name_count == 0 && sentence_count++ < SENTENCES_MAX) {
            struct str before = find_text(l->on == l->newest ? NULL : l->on, "message");
            struct str text   = find_text(l->newest, "message");
            if (out->n + before.n + text.n <= SENTENCES_BYTES_MAX) {
                buf_sayf(out, "%s%.*s%s%.*s", out->n > 0 ? "\\n" : "", STR_ARG(before),
                         before.n > 0 ? " " : "", STR_ARG(text));
                continue;
            }
        }
        if (!is_cut) {
            struct str name = find_text(l->newest, name_key);
            name            = name.n > 0 ? name : find_text(l->newest, "alarm");
            is_cut          = out->n + names.n + name.n > MESSAGE_BYTES_MAX;
            render(&names, name_count > 0 ? STR(", ") : STR(" "));
            render(&names, is_cut ? STR("\u2026") : name);
        }
        name_count++;
    }
    if (name_count > 0)
        buf_sayf(out, "%sAlso %s (%u):%.*s", out->n > 0 ? "\\n" : "", is_on ? "on" : "ended",
                 name_count, STR_ARG(buf_str(&names)));
    buf_fini(&names);
}

/* Returns the number of lines. */
static uint32_t
collect_lines(const struct entry *const *states, uint32_t count, struct line *lines)
{
    struct map by_topic   = {0};
    uint32_t   line_count = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct line *l = map_get(&by_topic, hash64(states[i]->topic));
        if (!l) {
            l = &lines[line_count++];
            map_add(&by_topic, hash64(states[i]->topic), l);
        }
        l->newest = states[i];
        if (alarm_state_is_on(states[i]->body) &&
            (!l->on || find_text(l->on, "reason").n > 0 || find_text(states[i], "reason").n == 0))
            l->on = states[i];
    }
    map_fini(&by_topic);
    return line_count;
}

static void
copy_text(const struct entry *state, const char *key, struct buf *out)
{
    const struct str text = find_text(state, key);
    if (text.n > 0)
        buf_sayf(out, ",\"%s\":\"%.*s\"", key, STR_ARG(text));
}

struct entry
hook_summary_make(const struct entry *const *states, uint32_t count, bool lists_states,
                  struct buf *body)
{
    struct line     *lines      = mem_new(count * sizeof *lines);
    const uint32_t   line_count = collect_lines(states, count, lines);
    struct entry     summary    = *states[count - 1];
    const struct str alarm      = find_text(&summary, "alarm");
    struct buf       message    = {0};
    bool             is_mixed = false, has_fired = false;
    uint32_t         on_count = 0;
    for (const struct line *l = lines; l < lines + line_count; l++) {
        is_mixed  = is_mixed || !str_eq(find_text(l->newest, "alarm"), alarm);
        has_fired = has_fired || l->on;
        on_count += alarm_state_is_on(l->newest->body);
        if (alarm_state_is_on(l->newest->body))
            summary = *l->newest;
    }
    write_lines(lines, line_count, true, is_mixed ? "title" : "topic", &message);
    write_lines(lines, line_count, false, is_mixed ? "title" : "topic", &message);

    render(body, alarm_state_is_on(summary.body) ? STR(ALARM_STATE_ON) : STR(ALARM_STATE_OFF));
    copy_text(&summary, "since", body);
    copy_text(&summary, "alarm", body);
    copy_text(&summary, "topic", body);
    copy_text(&summary, "reason", body);
    if (has_fired && on_count == 0)
        render(body, STR(",\"fired\":true"));
    if (is_mixed && on_count != 1) {
        buf_sayf(body, ",\"title\":\"%u alarms %s\"", on_count > 0 ? on_count : line_count,
                 on_count > 0 ? "are on" : "have ended");
    } else {
        copy_text(&summary, "title", body);
        copy_text(&summary, "link", body);
    }
    buf_sayf(body, ",\"message\":\"%.*s\",\"merged\":%u", STR_ARG(buf_str(&message)), count);
    for (uint32_t i = 0; lists_states && i < count; i++)
        buf_sayf(body, "%s%.*s", i == 0 ? ",\"states\":[" : ",", STR_ARG(states[i]->body));
    render(body, lists_states ? STR("]}") : STR("}"));
    summary.body = buf_str(body);
    buf_fini(&message);
    mem_free(lines);
    return summary;
}
