#include "server/config/config_parts.h"

#include "front/layer.h"
#include "server/config/config_row.h"

static const struct part {
    const char *name, *options, *topic_keys, *sections;
    bool        is_engine;
} optional[] = {
    {"history", "statistics, readings, statistics-bytes, influx-drop-tags",
     .topic_keys = "statistics, readings, time-field, time-zone, stale-after, counter, messages"},
    {"automation", "self-alarms, heartbeat-url, shared-sections",
     .sections = "alarm, republish, hook"},
    {"bridge", .sections = "bridge"},
    {"jetstream",
     "nats, nats-user, nats-password, nats-credentials, nats-ca, nats-cert, nats-key, "
     "nats-monitor, nats-replicas, streams",
     .is_engine = true},
};

static bool
has_part(const struct broker_parts *parts, const struct part *p)
{
    for (size_t i = 0; parts && parts->layers[i]; i++)
        if (strcmp(parts->layers[i]->name, p->name) == 0)
            return true;
    return parts && p->is_engine && parts->second_engine;
}

/* Appends the name of a setting that belongs to the part.  Returns false if there is none. */
static bool
name_setting(const struct config *c, const struct part *p, struct buf *out)
{
    const size_t before = out->n;
    if (p->is_engine && strcmp(c->engine, p->name) == 0)
        buf_sayf(out, "engine = %s", c->engine);
    for (const struct config_row *r = row; out->n == before && r < row + CONFIG_ROWS; r++)
        if (config_given_of(c, r).source != CONFIG_BY_DEFAULT &&
            section_kind_lists(p->options, str_of(r->name)))
            buf_sayf(out, "the option %s", r->name);
    struct str rest = str_of(c->file_text ? c->file_text : "");
    for (struct config_line l = {0}; out->n == before && config_next_line(&rest, &l);) {
        if (l.type == CONFIG_COMMENT)
            continue;
        bool is_key = l.type == CONFIG_SETTING && l.kind->form == CONFIG_TOPIC &&
                      section_kind_lists(p->topic_keys, l.name);
        if (is_key || section_kind_lists(p->sections, str_of(l.kind->name)))
            buf_sayf(out, "config file '%s', line %d: [%s \"%.*s\"]", c->config, l.number,
                     l.kind->name, STR_ARG(l.section));
        if (is_key)
            buf_sayf(out, ", %.*s", STR_ARG(l.name));
    }
    return out->n > before;
}

enum err
config_check_parts(const struct config *c, const struct broker_parts *parts, struct buf *problem)
{
    for (const struct part *p = optional; p < optional + sizeof optional / sizeof *optional; p++) {
        if (has_part(parts, p) || !name_setting(c, p, problem))
            continue;
        buf_sayf(problem,
                 " needs the %s %s, which this program lacks: remove it, or use the full program",
                 p->is_engine ? "engine" : "layer", p->name);
        return ERR_INVALID;
    }
    return ERR_OK;
}
