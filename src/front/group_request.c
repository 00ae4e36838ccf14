#include "front/group_request.h"

#include "base/digits.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/trace.h"
#include "base/when.h"
#include "core/topics/filter.h"
#include "core/groups/groups_letters.h"
#include "core/groups/groups_owner.h"
#include "core/types/types_text.h"
#include "front/access.h"
#include "front/front.h"
#include "front/group_report.h"
#include "front/hook_group.h"
#include "front/releases.h"
#include "front/render.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    WAIT_S       = 30,
    WAIT_S_MAX   = 60,
    AT_ONCE_MS   = 200, /* for wait=0: asking the coordinator still takes time */
    LIMIT_MAX    = 1000,
    LEASE_MS_MIN = 100,
    ATTEMPTS_MAX = 1000000,
    DAY_MS       = 86400000,
    ID_BYTES_MIN = DIGITS_HEX64 + 2,
    LEASES_MAX   = 1000, /* each may need a question to the other brokers */
};

const char *const group_parameter_name[GROUP_PARAMETERS] = {
    [GROUP_TOPIC]       = "topic",
    [GROUP_START]       = "start",
    [GROUP_LEASE]       = "lease",
    [GROUP_RETRY]       = "retry",
    [GROUP_ATTEMPTS]    = "attempts",
    [GROUP_IN_FLIGHT]   = "in_flight",
    [GROUP_MAX_DELIVER] = "max-deliver",
    [GROUP_PER_WORKER]  = "per_worker",
    [GROUP_ALARM_DEAD]  = "alarm_dead",
    [GROUP_ALARM_AFTER] = "alarm_after",
    [GROUP_ORDERED_BY]  = "ordered_by",
    [GROUP_LIMIT]       = "limit",
    [GROUP_WAIT]        = "wait",
    [GROUP_DELAY]       = "delay",
    [GROUP_ATTEMPT]     = "attempt",
    [GROUP_LEASE_TOKEN] = "lease_token",
    [GROUP_REASON]      = "reason",
    [GROUP_FINAL]       = "final",
    [GROUP_GRACE]       = "grace",
    [GROUP_OWN_ADDRESS] = "own_address",
    [GROUP_WORKER]      = "worker",
};

/* ---- parameters ---- */

static bool
set_refusal(struct group_refusal *w, uint16_t status, const char *code, const char *why)
{
    *w = (struct group_refusal){.status = status, .code = code};
    snprintf(w->why, sizeof w->why, "%s", why);
    return false;
}

static bool
refuse_parameter(struct group_refusal *w, const char *why)
{
    return set_refusal(w, 400, "bad_parameter", why);
}

static bool
refuse_forbidden(struct group_refusal *w)
{
    return set_refusal(
        w, 403, "forbidden",
        "the right \"subscribe\" for all topics of this group is missing: log in, or ask "
        "an administrator for it");
}

static bool
refuse_viewer(struct group_refusal *w)
{
    return set_refusal(w, 403, "forbidden",
                       "a viewer may only look at work groups: log in as a user who has the right "
                       "'subscribe' for their topics");
}

static bool
refuse_control(struct group_refusal *w)
{
    set_refusal(w, 403, "forbidden",
                "this broker has protect-groups, so only the user who created the group and "
                "administrators may do this: ask one of them");
    w->is_specific = true;
    return false;
}

static bool
refuse_ledger(struct group_refusal *w)
{
    set_refusal(w, 403, "forbidden",
                "this broker has protect-groups, and a group NAME.dead keeps track of the dead "
                "letters of NAME, so only the user who created NAME and administrators may create "
                "or use it: choose another name");
    w->is_specific = true;
    return false;
}

void
group_request_refuse_letters(const struct group *g, struct group_refusal *w)
{
    *w = (struct group_refusal){.status = 403, .code = "forbidden", .is_specific = true};
    snprintf(w->why, sizeof w->why,
             "the dead letters need the right \"subscribe\" for %s: ask an administrator for it",
             group_name_ledger(g).filter);
}

static bool
refuse_hook_group(struct group_refusal *w)
{
    return set_refusal(
        w, 409, "hook_group",
        "this group belongs to a hook: change its section in the configuration file. "
        "Once no broker has the section, an administrator can remove the group");
}

/* Returns false, and fills *w, unless all members know pauses, rewinds and several filters. */
static bool
check_releases(const struct conn *c, struct group_refusal *w)
{
    const char *older = server_find_older_member(conn_server(c), RELEASE_0_5_0);
    return !older || set_refusal(w, 409, "older_broker", older);
}

static bool
is_given(const struct group_request *request, enum group_parameter p)
{
    return request->given[p].p != NULL;
}

/* Reads a duration of at most one day.  Like read_number(), it returns false for an invalid value,
 * and leaves the output unchanged if the parameter was not given. */
static bool
read_ms(const struct group_request *request, enum group_parameter p, uint64_t *ms)
{
    return !is_given(request, p) || (text_to_ms(request->given[p], ms) && *ms <= DAY_MS);
}

static bool
read_number(const struct group_request *request, enum group_parameter p, uint64_t most, uint64_t *n)
{
    return !is_given(request, p) || (str_to_u64(request->given[p], n) && *n > 0 && *n <= most);
}

/* ---- finding and showing a group ---- */

static bool
may_touch_hook_group(const struct conn *c, const struct group *g, enum group_purpose purpose)
{
    return purpose == GROUP_TO_SHOW || purpose == GROUP_TO_RETRY || purpose == GROUP_TO_DISCARD ||
           (purpose == GROUP_TO_REMOVE && conn_has_right(c, RIGHT_ADMIN) &&
            !server_has_hook_of(conn_server(c), g));
}

bool
group_request_may_read(const struct conn *c, const struct group *g)
{
    struct str filter[FILTERS_MAX];
    for (uint32_t i = group_split_filter(g, filter); i-- > 0;)
        if (!conn_may_read_all(c, filter[i]))
            return false;
    return true;
}

struct group *
group_request_find(const struct conn *c, struct str name, enum group_purpose purpose,
                   struct group_refusal *refusal)
{
    const struct groups *all = server_groups(conn_server(c));
    struct group        *g   = groups_find(all, name);
    if (purpose != GROUP_TO_SHOW && conn_is_viewer(c)) {
        refuse_viewer(refusal);
        return NULL;
    }
    if (g && !group_request_may_read(c, g)) {
        refuse_forbidden(refusal);
        return NULL;
    }
    if (g && group_belongs_to_hook(g) && !may_touch_hook_group(c, g, purpose)) {
        refuse_hook_group(refusal);
        return NULL;
    }
    if (g && purpose >= GROUP_TO_DISCARD && !server_may_control_group(c, g)) {
        refuse_control(refusal);
        return NULL;
    }
    if (purpose != GROUP_TO_SHOW && !server_may_work_for_group(c, g)) {
        refuse_ledger(refusal);
        return NULL;
    }
    if (g)
        return g;
    const struct group *near = groups_find_similar(all, name);
    set_refusal(refusal, 404, "no_group",
                "there is no such group: POST /groups/NAME?topic=FILTER makes it");
    refusal->is_removed = groups_is_removed(all, name);
    if (near && group_request_may_read(c, near))
        snprintf(refusal->why, sizeof refusal->why, "there is no such group: did you mean %.*s?",
                 STR_ARG(group_name(near)));
    return NULL;
}

static void
render_filters(const struct group *g, struct buf *out)
{
    struct str filter[FILTERS_MAX];
    render_string(out, "topic", group_filter(g));
    render(out, STR(",\"topics\":["));
    for (uint32_t i = 0, count = group_split_filter(g, filter); i < count; i++) {
        render(out, i > 0 ? STR(",") : STR(""));
        render_text(out, filter[i]);
    }
    render(out, STR("]"));
}

static void
render_paused(bool is_paused, struct buf *out)
{
    render(out, is_paused ? STR(",\"paused\":true") : STR(",\"paused\":false"));
}

void
group_request_render_group(const struct conn *c, const struct group *g, struct buf *out)
{
    const struct group_options *o = group_options_of(g);
    render(out, STR("\"group\":"));
    render_text(out, group_name(g));
    render_filters(g, out);
    render_paused(group_is_paused(g), out);
    render_count(out, "lease_ms", o->lease_ms);
    render_count(out, "retry_ms", o->retry_ms);
    render_count(out, "attempts", o->attempts);
    render_count(out, "in_flight", o->in_flight);
    render_count(out, "per_worker", o->per_worker);
    render_count(out, "ordered_by", o->ordered_by);
    if (group_belongs_to_hook(g))
        render(out, STR(",\"hook\":true"));
    if (group_of_ledger(g))
        render_string(out, "dead_letters_of", group_name(group_of_ledger(g)));
    if (o->alarm_dead)
        render(out, STR(",\"alarm_dead\":true"));
    if (o->alarm_after_ms > 0)
        render_count(out, "alarm_after_ms", o->alarm_after_ms);
    group_report_figures(conn_server(c), g, out);
}

void
group_request_render_workers(const struct group_workers *workers, struct buf *out)
{
    render(out, STR(",\"workers\":["));
    for (uint32_t i = 0; i < workers->count; i++) {
        const struct group_worker_info *w = &workers->at[i];
        render(out, i > 0 ? STR(",{\"worker\":") : STR("{\"worker\":"));
        render_text(out, str_of(w->name));
        render_string(out, "broker", str_of(w->broker));
        render_count(out, "messages", w->messages);
        render_time(out, "since", w->since);
        render(out, STR("}"));
    }
    render(out, STR("]"));
    if (workers->total > workers->count)
        render_count(out, "more_workers", workers->total - workers->count);
}

/* ---- creating and changing a group ---- */

static bool
read_options(const struct group_request *request, struct group_options *o, struct group_refusal *w)
{
    if (!read_ms(request, GROUP_LEASE, &o->lease_ms) || o->lease_ms < LEASE_MS_MIN)
        return refuse_parameter(w, "lease must be a time from 100ms to 1d");
    if (!read_ms(request, GROUP_RETRY, &o->retry_ms))
        return refuse_parameter(w, "retry must be a time up to 1d");
    if (!read_number(request, GROUP_MAX_DELIVER, ATTEMPTS_MAX, &o->attempts) ||
        !read_number(request, GROUP_ATTEMPTS, ATTEMPTS_MAX, &o->attempts))
        return refuse_parameter(w, "attempts must be a number from 1 to 1000000");
    if (!read_number(request, GROUP_IN_FLIGHT, GROUP_OPEN_MAX, &o->in_flight))
        return refuse_parameter(w, "in_flight must be a number from 1 to 10000");
    if (is_given(request, GROUP_PER_WORKER) &&
        (!str_to_u64(request->given[GROUP_PER_WORKER], &o->per_worker) ||
         o->per_worker > GROUP_OPEN_MAX))
        return refuse_parameter(w,
                                "per_worker must be a number from 1 to 10000, or 0 for no limit");
    return true;
}

static bool
read_alarms(const struct server *s, const struct group_request *request, struct group_options *o,
            struct group_refusal *w)
{
    const struct group_options was  = *o;
    const struct str           dead = request->given[GROUP_ALARM_DEAD],
                     after          = request->given[GROUP_ALARM_AFTER];
    if (dead.p) {
        o->alarm_dead = str_eq(dead, STR("1")) || str_eq(dead, STR("true"));
        if (!o->alarm_dead && !str_eq(dead, STR("0")) && !str_eq(dead, STR("false")))
            return refuse_parameter(w, "alarm_dead must be 0 or 1");
    }
    if (str_eq(after, STR("0")))
        o->alarm_after_ms = 0;
    else if (after.p &&
             (!text_to_ms(after, &o->alarm_after_ms) || o->alarm_after_ms > UINT64_C(365) * DAY_MS))
        return refuse_parameter(w, "alarm_after must be a time up to 365d, or 0 for no alarm");
    bool asks = o->alarm_dead > was.alarm_dead ||
                (o->alarm_after_ms > 0 && o->alarm_after_ms != was.alarm_after_ms);
    const char *older = asks ? server_find_older_member(s, RELEASE_0_5_0) : NULL;
    return !older || set_refusal(w, 409, "older_broker", older);
}

static bool
read_order(const struct group_request *request, const struct group *g, struct group_options *o,
           struct group_refusal *w)
{
    uint64_t was = o->ordered_by;
    if (is_given(request, GROUP_ORDERED_BY) &&
        (!str_to_u64(request->given[GROUP_ORDERED_BY], &o->ordered_by) ||
         o->ordered_by > TOPIC_LEVELS_MAX))
        return refuse_parameter(w, "ordered_by must be a number of topic levels from 0 to 32");
    return !g || o->ordered_by == was ||
           set_refusal(
               w, 409, "other_order",
               "the order of a group cannot change: remove it first, or choose another name");
}

static bool
parse_start(const struct server *s, const struct group_request *request,
            struct group_definition *made, struct group_refusal *w)
{
    static const struct vector nothing = {0};
    struct str start = is_given(request, GROUP_START) ? request->given[GROUP_START] : STR("latest");
    uint64_t   ms;
    made->start            = &nothing;
    made->starts_at_latest = str_eq(start, STR("latest"));
    if (made->starts_at_latest)
        made->start = server_visible_vector(s);
    else if (text_to_ms(start, &ms) && ms <= UINT64_C(100000) * DAY_MS)
        made->since.ms = server_wall(s).ms - (int64_t)ms;
    else if (!str_eq(start, STR("earliest")) &&
             !(when_has_zone(start) && when_parse(start, server_wall(s), &made->since)))
        return refuse_parameter(
            w, "start must be latest, earliest, or a time such as 10m or 2026-01-02T15:04:05Z");
    return true;
}

static bool
read_start(const struct server *s, const struct group_request *request,
           struct group_definition *made, struct group_refusal *w)
{
    if (!parse_start(s, request, made, w))
        return false;
    return made->since.ms <= server_wall(s).ms ||
           refuse_parameter(w, "start lies ahead by this broker's clock: use latest to begin now");
}

static int
compare_filters(const void *a, const void *b)
{
    return str_compare(*(const struct str *)a, *(const struct str *)b);
}

/* Writes the request's filters to `joined`, sorted, so that their order makes no difference. */
static bool
join_filters(const struct conn *c, const struct group_request *request, struct buf *joined,
             struct group_refusal *w)
{
    struct group_request all = *request;
    if (is_given(request, GROUP_TOPIC))
        group_request_add_filter(&all, request->given[GROUP_TOPIC]);
    if (all.filter_count > GROUP_FILTERS_MAX)
        return set_refusal(w, 400, "bad_filter", "a group may have at most 15 filters");
    qsort(all.filters, all.filter_count, sizeof *all.filters, compare_filters);
    for (uint32_t i = 0; i < all.filter_count; i++) {
        const char *problem = client_filter_problem(all.filters[i]);
        if (problem)
            return set_refusal(w, 400, "bad_filter", problem);
        if (!conn_may_read_all(c, all.filters[i]))
            return refuse_forbidden(w);
        if (i == 0 || !str_eq(all.filters[i], all.filters[i - 1]))
            buf_sayf(joined, "%s%.*s", i > 0 ? "\n" : "", STR_ARG(all.filters[i]));
    }
    return true;
}

/* made->filter may point into `room`. */
static bool
read_filters(const struct conn *c, const struct group_request *request, const struct group *g,
             struct buf *room, struct group_definition *made, struct group_refusal *w)
{
    if (!join_filters(c, request, room, w))
        return false;
    if (!g && room->n == 0)
        return refuse_parameter(w, "a new group needs its topics: ?topic=FILTER");
    made->filter = room->n > 0 ? buf_str(room) : group_filter(g);
    if (!g)
        return !str_holds(made->filter, STR("\n")) || check_releases(c, w);
    if (!group_request_may_read(c, g))
        return refuse_forbidden(w);
    return str_eq(made->filter, group_filter(g)) ||
           set_refusal(
               w, 409, "other_topic",
               "this group has other topics, which cannot change: remove it first, or choose "
               "another name");
}

static bool
options_are_equal(const struct group_options *a, const struct group_options *b)
{
    return a->lease_ms == b->lease_ms && a->retry_ms == b->retry_ms && a->attempts == b->attempts &&
           a->in_flight == b->in_flight && a->ordered_by == b->ordered_by &&
           a->per_worker == b->per_worker && a->alarm_dead == b->alarm_dead &&
           a->alarm_after_ms == b->alarm_after_ms;
}

static bool
has_room_for_group(const struct conn *c, struct str name, struct group_refusal *w)
{
    const struct server *s = conn_server(c);
    struct group_counts  others =
        groups_count_others(server_groups(s), name, server_group_owner(c), server_now(s));
    if (others.owned >= GROUPS_PER_USER_MAX)
        return set_refusal(
            w, 507, "too_many",
            "this user has made 100 groups, which is the limit: remove some of them, or "
            "ask an administrator to make this one");
    return others.all < GROUPS_MAX ||
           set_refusal(w, 507, "too_many", "there are 1000 groups: remove some first");
}

/* Returns the group whose ledger this definition describes, or NULL. */
static const struct group *
find_ledger_owner(const struct server *s, const struct group_definition *made)
{
    const struct group *g = groups_find_by_ledger_name(server_groups(s), made->name);
    if (!g)
        return NULL;
    const struct group_ledger_names names = group_name_ledger(g);
    return str_eq(made->filter, str_of(names.filter)) ? g : NULL;
}

static bool
read_definition(const struct conn *c, const struct group_request *request, const struct group *g,
                struct buf *room, struct group_definition *made, struct group_refusal *w)
{
    const struct server    *s = conn_server(c);
    struct group_definition ignored;
    if (conn_is_viewer(c))
        return refuse_viewer(w);
    if (!group_name_is_valid(request->name))
        return set_refusal(w, 400, "bad_group",
                           "the name of a group has 1 to 64 letters, digits, '-', '_' and '.'");
    if (!g && str_starts(request->name, STR(HOOK_SPARE_PREFIX)))
        return set_refusal(w, 400, "bad_group",
                           "names that begin with " HOOK_SPARE_PREFIX
                           " are for hooks: choose another one");
    if (g && group_belongs_to_hook(g))
        return group_request_may_read(c, g) ? refuse_hook_group(w) : refuse_forbidden(w);
    if (!request->opens_ledger &&
        !(g ? server_may_work_for_group(c, g) : server_may_name_group(c, request->name)))
        return refuse_ledger(w);
    if (!server_may_group(s))
        return set_refusal(w, 409, "older_broker", GROUP_OLDER_BROKER);
    if (!read_filters(c, request, g, room, made, w) || !read_options(request, &made->options, w) ||
        !read_order(request, g, &made->options, w) ||
        !(g ? parse_start(s, request, &ignored, w) : read_start(s, request, made, w)))
        return false;
    if (is_given(request, GROUP_PER_WORKER) && made->options.per_worker > 0 &&
        !server_may_limit_workers(s))
        return set_refusal(
            w, 409, "older_broker",
            "a broker of an older release is reachable, which does not know per_worker: "
            "upgrade it first");
    if (!read_alarms(s, request, &made->options, w))
        return false;
    if (!g)
        return has_room_for_group(c, request->name, w);
    bool keeps_alarms = made->options.alarm_dead == group_options_of(g)->alarm_dead &&
                        made->options.alarm_after_ms == group_options_of(g)->alarm_after_ms;
    return keeps_alarms || server_may_control_group(c, g) || refuse_control(w);
}

bool
group_request_accepts(const struct server *s, struct str name, enum group_parameter p,
                      struct str value)
{
    const struct group     *g     = groups_find(server_groups(s), name);
    struct group_request    alone = {0};
    struct group_definition made  = {.options = GROUP_DEFAULT_OPTIONS};
    struct group_refusal    w;
    if (p == GROUP_TOPIC)
        return g ? str_eq(value, group_filter(g)) : !client_filter_problem(value);
    alone.given[p]          = value;
    made.options.ordered_by = g ? group_options_of(g)->ordered_by : 0;
    return read_options(&alone, &made.options, &w) && read_order(&alone, g, &made.options, &w) &&
           read_start(s, &alone, &made, &w) && read_alarms(s, &alone, &made.options, &w) &&
           (made.options.per_worker == 0 || server_may_limit_workers(s));
}

static void
report_new_ledger(const struct server *s, const struct group_definition *made, struct buf *out)
{
    const struct group *owner = find_ledger_owner(s, made);
    if (!owner)
        return;
    render_string(out, "dead_letters_of", group_name(owner));
    if (group_status(owner)->dead > 0 && (made->starts_at_latest || made->since.ms != 0))
        tracef(TRACE_WARN,
               "work group %.*s: the new group %.*s does not start at earliest, so the earlier "
               "dead letters no longer count as dead; rewind it to earliest to get them back",
               STR_ARG(group_name(owner)), STR_ARG(made->name));
}

static enum err
define_group(struct conn *c, const struct group_request *request, struct buf *out,
             struct group_refusal *refusal, uint64_t ref)
{
    const struct group     *g       = groups_find(server_groups(conn_server(c)), request->name);
    struct group_definition made    = {.name = request->name, .options = GROUP_DEFAULT_OPTIONS};
    struct buf              filters = {0};
    enum err                e;
    render(out, g ? STR(",\"new\":false") : STR(",\"new\":true"));
    if (g)
        made.options = *group_options_of(g);
    if (!read_definition(c, request, g, &filters, &made, refusal))
        e = ERR_INVALID;
    else if (g && options_are_equal(&made.options, group_options_of(g)))
        e = ERR_NOTFOUND;
    else
        e = server_define_group(c, &made, ref);
    if (e == ERR_OK && !g)
        report_new_ledger(conn_server(c), &made, out);
    buf_fini(&filters);
    return e;
}

/* A preview only counts. */
static enum err
rewind_group(struct conn *c, const struct group *g, const struct group_request *request,
             bool is_preview, struct buf *out, struct group_refusal *refusal, uint64_t ref)
{
    struct group_definition made = {.name        = group_name(g),
                                    .filter      = group_filter(g),
                                    .options     = *group_options_of(g),
                                    .begins_anew = true};
    if (!is_given(request, GROUP_START)) {
        refuse_parameter(refusal, "a rewind needs start: earliest, latest, or a time such as 10m "
                                  "or 2026-01-02T15:04:05Z");
        return ERR_INVALID;
    }
    if (!read_start(conn_server(c), request, &made, refusal) || !check_releases(c, refusal))
        return ERR_INVALID;
    struct group_skipped skipped;
    if (!server_count_skipped(c, g, &made, &skipped))
        return ERR_BUSY;
    render(out, is_preview ? STR(",\"rewound\":false") : STR(",\"rewound\":true"));
    if (skipped.count > 0 || skipped.is_partial || is_preview)
        render_count(out, "skipped", skipped.count);
    if (skipped.is_partial)
        render(out, STR(",\"counting\":true"));
    enum err e = is_preview ? ERR_NOTFOUND : server_define_group(c, &made, ref);
    if (e != ERR_BUSY)
        server_end_count(c);
    if (e == ERR_OK && skipped.count > 0)
        tracef(TRACE_INFO, "work group %.*s: a rewind skips %s%llu unfinished job%s",
               STR_ARG(made.name), skipped.is_partial ? "at least " : "",
               (unsigned long long)skipped.count, skipped.count == 1 ? "" : "s");
    return e;
}

bool
group_request_is_change_verb(struct str verb)
{
    return str_eq(verb, STR("pause")) || str_eq(verb, STR("resume")) ||
           str_eq(verb, STR("rewind")) || str_eq(verb, STR("preview-rewind"));
}

enum err
group_request_change(struct conn *c, struct str verb, const struct group_request *request,
                     struct buf *out, struct group_refusal *refusal, uint64_t ref)
{
    render(out, STR("\"group\":"));
    render_text(out, group_name_is_valid(request->name) ? request->name : STR(""));
    if (verb.n == 0)
        return define_group(c, request, out, refusal, ref);
    bool                pauses = str_eq(verb, STR("pause")), rewinds = str_eq(verb, STR("rewind"));
    const struct group *g =
        group_request_find(c, request->name, rewinds ? GROUP_TO_CONTROL : GROUP_TO_WORK, refusal);
    if (!g || (pauses && !check_releases(c, refusal)))
        return ERR_INVALID;
    bool is_preview = str_eq(verb, STR("preview-rewind"));
    if (is_preview || rewinds)
        return rewind_group(c, g, request, is_preview, out, refusal, ref);
    render_paused(pauses, out);
    return server_pause_group(c, g, pauses, ref);
}

/* ---- taking messages ---- */

/* The address is only compared, so its characters and its port are all that is checked. */
static bool
looks_like_address(struct str text)
{
    size_t   colon = 0;
    uint64_t port;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == ':')
            colon = i;
        else if (!str_holds(STR("0123456789abcdef.[]"), str_cut(text, i, i + 1)))
            return false;
    return colon > 0 && str_to_u64(str_cut(text, colon + 1, text.n), &port) && port <= UINT16_MAX;
}

bool
group_request_read_take(const struct group_request *request, struct group_take *take,
                        struct group_refusal *refusal)
{
    uint64_t limit = 1, wait = WAIT_S, grace_ms = 0;
    if (!read_number(request, GROUP_LIMIT, LIMIT_MAX, &limit))
        return refuse_parameter(refusal, "limit must be a number from 1 to 1000");
    if (is_given(request, GROUP_WAIT) &&
        (!str_to_u64(request->given[GROUP_WAIT], &wait) || wait > WAIT_S_MAX))
        return refuse_parameter(refusal, "wait must be a number of seconds from 0 to 60");
    if (!read_ms(request, GROUP_GRACE, &grace_ms))
        return refuse_parameter(refusal, "grace must be a time up to 1d");
    if (is_given(request, GROUP_OWN_ADDRESS) &&
        !looks_like_address(request->given[GROUP_OWN_ADDRESS]))
        return refuse_parameter(refusal, "own_address must be IP:PORT, such as 10.0.0.7:40312");
    *take = (struct group_take){(uint32_t)limit, wait > 0 ? wait * 1000 : AT_ONCE_MS, grace_ms};
    return true;
}

void
group_request_render_lease(const struct conn *c, uint64_t group, struct mark m, uint32_t attempt,
                           struct buf *out)
{
    char token[DIGITS_HEX64];
    digits_hex64(token, group_lease_token(groups_by_id(server_groups(conn_server(c)), group), m));
    render_count(out, "attempt", attempt);
    render(out, STR(",\"lease_token\":\""));
    render(out, (struct str){(const uint8_t *)token, sizeof token});
    render(out, STR("\""));
}

/* ---- settling messages ---- */

/* A token names an attempt, so its last five digits are not all zero. */
static bool
read_token(struct str text, uint64_t *token)
{
    return text.n == DIGITS_HEX64 && digits_read_hex64(text.p, token) && *token << 44 != 0;
}

/* Parses a message id, "STREAM-SEQ".  `before` is the text of the previous id, whose value *m still
 * holds.  Most ids in a list have the same stream, which then need not be parsed again. */
static bool
read_id(struct str text, struct str before, struct mark *m)
{
    enum { DASH = DIGITS_HEX64 };
    if (text.n <= DASH || text.p[DASH] != '-')
        return false;
    bool is_known = before.n > 0 && memcmp(text.p, before.p, DASH) == 0;
    for (size_t i = 0; i < DASH && !is_known; i++) {
        uint8_t c = text.p[i];
        if (!((c >= '0' && c <= '9') || (c >= 'a' && c <= 'f')))
            return false;
        m->stream = m->stream << 4 | (uint64_t)(c <= '9' ? c - '0' : c - 'a' + 10);
    }
    return str_to_u64((struct str){text.p + DASH + 1, text.n - DASH - 1}, &m->seq);
}

/* Adds a comma-separated list of ids to the result.  Returns false if the list is empty or one id
 * is not valid. */
static bool
read_ids(struct str ids, struct group_result *r)
{
    struct str  one, before = {0};
    struct mark m = {0};
    for (; str_next_item(&ids, &one); before = one) {
        if (!read_id(one, before, &m))
            return false;
        r->marks[r->count++] = m;
    }
    return r->count > 0;
}

/* The arrays have room for every list that is valid. */
static bool
read_leases(const struct group_request *request, struct group_settlement *s,
            struct group_refusal *w)
{
    struct group_result *r    = &s->result;
    struct str           rest = request->leases, one, before = {0};
    struct mark          m = {0};
    if (is_given(request, GROUP_LEASE_TOKEN) || is_given(request, GROUP_ATTEMPT))
        return refuse_parameter(w, "leases has the tokens: leave out lease_token and attempt");
    for (uint64_t token; str_next_item(&rest, &one); r->count++) {
        struct str id = str_take_until(&one, ':');
        if (!read_id(id, before, &m) || !read_token(one, &token))
            return refuse_parameter(w, "each item of leases must be the id of a message, a colon "
                                       "and its lease_token, with commas between the items");
        if (r->count == LEASES_MAX)
            return refuse_parameter(w, "leases has more than 1000 items: send fewer at a time");
        r->marks[r->count]  = m;
        s->tokens[r->count] = token;
        before              = id;
    }
    return r->count > 0 || refuse_parameter(w, "leases is empty: name at least one ID:TOKEN");
}

bool
group_request_is_settle_verb(struct str verb)
{
    return str_eq(verb, STR("done")) || str_eq(verb, STR("fail")) || str_eq(verb, STR("later")) ||
           str_eq(verb, STR("extend"));
}

static bool
read_result(struct str verb, const struct group_request *request, struct group_settlement *s,
            struct group_refusal *w)
{
    struct group_result *r        = &s->result;
    uint64_t             delay_ms = UINT64_MAX, lease_ms = 0;
    bool                 is_final = false;
    if (!read_ms(request, GROUP_DELAY, &delay_ms) || !read_ms(request, GROUP_LEASE, &lease_ms))
        return refuse_parameter(w, "delay and lease must be times up to 1d");
    if (!read_number(request, GROUP_ATTEMPT, UINT32_MAX, &r->attempt))
        return refuse_parameter(w, "attempt must be the number that came with the messages");
    if (is_given(request, GROUP_LEASE_TOKEN) &&
        !read_token(request->given[GROUP_LEASE_TOKEN], &r->token))
        return refuse_parameter(w, "lease_token must be the text that came with the messages");
    if (is_given(request, GROUP_FINAL) && !text_to_flag(request->given[GROUP_FINAL], &is_final))
        return refuse_parameter(w, "final must be 0 or 1");
    r->verb = str_eq(verb, STR("done"))     ? VERB_DONE
              : str_eq(verb, STR("later"))  ? VERB_LATER
              : str_eq(verb, STR("extend")) ? VERB_EXTEND
              : is_final                    ? VERB_FAIL_FINALLY
                                            : VERB_FAIL;
    r->ms   = r->verb == VERB_EXTEND ? lease_ms : delay_ms;
    group_result_set_reason(r, request->given[GROUP_REASON]);
    if (s->tokens)
        return read_leases(request, s, w);
    return read_ids(request->ids, r) ||
           refuse_parameter(w, "id must be the ids of messages, with commas between them");
}

bool
group_request_read_settlement(const struct conn *c, const struct group *g, struct str verb,
                              const struct group_request *request,
                              struct group_settlement *settlement, struct group_refusal *refusal)
{
    struct group_result *result = &settlement->result;
    /* Releases up to 0.5.0 ignore `leases`, so a request with ids has to keep its meaning. */
    bool   has_leases = request->leases.p && request->ids.n == 0;
    size_t capacity   = (has_leases ? request->leases.n : request->ids.n) / ID_BYTES_MIN + 1;
    *settlement       = (struct group_settlement){0};
    group_result_init(result, g, capacity);
    if (has_leases)
        settlement->tokens = mem_new(capacity * sizeof *settlement->tokens);
    if (!read_result(verb, request, settlement, refusal)) {
        group_settlement_fini(settlement);
        return false;
    }
    /* "done" counts even if the lease has passed to another worker. */
    result->worker = result->verb == VERB_DONE ? 0 : server_group_worker(c);
    return true;
}

/* `first` is the index of the first message that was refused. */
static bool
refuse_not_leased(const struct group_answers *a, uint32_t first, struct group_refusal *w)
{
    const struct group_worker_info *by = a->workers->at;
    struct mark                     m  = a->result->marks[first];
    uint32_t count                     = group_result_count_below(a->result, VERDICT_DONE_BEFORE);
    bool     is_taken                  = a->result->verdicts[first] == VERDICT_TAKEN;
    bool     has_name =
        is_taken && a->workers->count > 0 && m.stream == a->held.stream && m.seq == a->held.seq;
    char id[MARK_TEXT_BYTES], more[32] = "";
    mark_text(m, id);
    if (count > 1)
        snprintf(more, sizeof more, " (and %u more)", count - 1);
    set_refusal(w, 409, has_name && a->has_older_holder ? "older_broker" : "not_leased", "");
    if (has_name && a->has_older_holder)
        snprintf(w->why, sizeof w->why,
                 "the broker %s has the message %s%s, and runs an older release (0.4.0 or "
                 "earlier) that accepts no result from another broker: settle it there",
                 by->broker, id, more);
    else if (has_name)
        snprintf(w->why, sizeof w->why,
                 "your lease of the message %s%s has ended: %.*s at the broker %.*s has it", id,
                 more, (int)sizeof by->name, by->name[0] != '\0' ? by->name : "a worker",
                 (int)sizeof by->broker, by->broker);
    else if (is_taken)
        snprintf(w->why, sizeof w->why, "your lease of the message %s%s has ended", id, more);
    else
        snprintf(w->why, sizeof w->why,
                 "no worker of this broker has the message %s%s, and no other that is in reach: "
                 "its lease has ended",
                 id, more);
    return false;
}

bool
group_request_check_answers(const struct group_answers *answers, struct group_refusal *refusal)
{
    uint32_t first = group_result_first_below(answers->result, VERDICT_DONE_BEFORE);
    if (answers->err == ERR_FULL)
        return set_refusal(refusal, 507, "disk_full",
                           "this broker cannot store results, and has given up its leases: take "
                           "messages at another broker");
    if (answers->err == ERR_REFUSED)
        return set_refusal(refusal, 503, "stopping", "this broker is stopping: use another one");
    if (answers->err != ERR_OK)
        return set_refusal(refusal, 503, "outcome_unknown",
                           "the broker that has the lease has not confirmed the result: repeat "
                           "the call, with its lease_token");
    return first == answers->result->count || refuse_not_leased(answers, first, refusal);
}
