/* connectors.c - the list of a broker's bridges and hooks, and their reports as JSON. */
#include "front/connectors.h"

#include "front/render.h"
#include "server/sections/announcements.h"
#include "server/server_private.h"

void
server_add_connector(struct server *s, struct connector *connector)
{
    list_push_back(&s->connectors, &connector->link);
}

void
server_remove_connector(struct connector *connector)
{
    list_remove(&connector->link);
}

bool
server_next_connector(const struct server *s, const struct connector **at,
                      struct connector_report *report)
{
    struct list *next = *at ? (*at)->link.next : s->connectors.next;
    if (next == &s->connectors)
        return false;
    *at     = LIST_OF(next, struct connector, link);
    *report = (struct connector_report){0};
    (*at)->report((*at)->ctx, report);
    if (!report->last_error)
        report->last_error = "";
    return true;
}

static void
render_time_or_null(struct buf *out, const char *key, struct wall time, bool is_known)
{
    char text[WALL_TEXT_BYTES];
    wall_text(time, text);
    render_string_or_null(out, key, is_known ? str_of(text) : STR(""));
}

void
connector_render(struct buf *out, const struct connector_report *r, struct str runner)
{
    render(out, STR("{\"kind\":"));
    render_text(out, str_of(r->kind));
    render_string_or_null(out, "name", str_of(r->name));
    render_string_or_null(out, "target", str_of(r->target));
    render_string_or_null(out, "state", str_of(connector_state_name(r->state)));
    render_string_or_null(out, "broker", r->broker);
    render_count(out, "backlog", r->backlog);
    if (r->oldest_ms > 0)
        render_count(out, "oldest_ms", r->oldest_ms);
    else
        render(out, STR(",\"oldest_ms\":null"));
    render_count(out, "sent", r->sent);
    render_count(out, "received", r->received);
    render_count(out, "dead", r->dead);
    render_count(out, "removed", r->removed);
    render_count(out, "failures", r->failures);
    render_string_or_null(out, "last_error", str_of(r->last_error));
    render_time_or_null(out, "last_error_time", r->last_error_time, *r->last_error != '\0');
    if (strcmp(r->kind, "alarm") == 0 && r->state != CONNECTOR_STANDBY) {
        render_count(out, "watched_topics", r->watched_topics);
        render_time_or_null(out, "last_value_time", r->last_value_time, r->last_value_time.ms != 0);
    }
    if (r->no_value_since.ms != 0) {
        render_time_or_null(out, "no_value_since", r->no_value_since, true);
        render_count(out, "topics_without_value", r->topics_without_value);
    }
    if (runner.n > 0)
        buf_sayf(out, ",\"runner\":%.*s", STR_ARG(runner));
    render(out, STR("}"));
}

void
server_render_connectors(const struct server *s, struct buf *out)
{
    struct connector_report r;
    bool                    has_any = false;
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r); has_any = true) {
        render(out, has_any ? STR(",") : STR(",\"connectors\":["));
        connector_render(out, &r, announcements_find_runner(s, &r));
    }
    if (has_any)
        render(out, STR("]"));
    announcements_render(s, out);
}
