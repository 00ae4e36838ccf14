#include "automation/health/troubles.h"

#include "base/mem.h"
#include "base/span.h"
#include "base/text.h"
#include "core/types/types_text.h"
#include "front/connectors.h"
#include "front/group_report.h"
#include "front/groups.h"
#include "io/tls.h"
#include "server/config/disk_mark.h"
#include "automation/health/group_states.h"
#include "automation/health/heartbeat.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define BROKERS "$SYS/brokers/"
#define SECTIONS "$SYS/sections/"
#define SOON_FULL "will soon be full"
#define NO_STORE "cannot store: its disk is full, fails or hangs"
#define CERTIFICATE_MS (14 * DAY_MS)

enum {
    /* These count ticks, so the time in which the broker stands still does not count. */
    OUTAGE_S = 30, /* a shorter outage, such as a restart, is not a trouble */
    BEHIND_S = 60, /* brokers that are behind each other, as after a partition, get more time */
    CALM_S   = 5,  /* a trouble ends when its fault has been absent for this long */

    /* Fewer dead letters in a row are blamed on their messages, and not on the hook. */
    DEAD_STREAK_MIN = 3,
    /* One further trouble stands for the other warnings of work groups. */
    GROUP_TROUBLES_MAX = 50,

    NAME_BYTES     = HOST_BYTES_MAX + sizeof ":65535",
    SUBJECT_BYTES  = NAME_BYTES + 32,
    SENTENCE_BYTES = 640,
};

struct fault {
    struct list link;
    uint64_t    due_s, seen_s;    /* it is a trouble once it has been seen at due_s */
    uint64_t    sent_count;       /* of a section, when the fault was last seen */
    bool        spares_heartbeat; /* a limit or a client's message is its cause, not the broker */
    char        subject[SUBJECT_BYTES], sentence[SENTENCE_BYTES];
};

/* The counters of a hook at the last tick in which its endpoint accepted a message. */
struct success {
    uint64_t name_hash, sent_count, dead_count;
};

struct troubles {
    struct success     *successes;
    size_t              success_count;
    struct list         faults;
    uint64_t            now_s;
    char                self[NAME_BYTES];
    struct heartbeat    heartbeat;
    struct group_states group_states;
};

#define FAULT_OF(node) LIST_OF(node, struct fault, link)

struct subject {
    char text[SUBJECT_BYTES];
};

static struct subject
make_subject(const char *prefix, const char *first, const char *second)
{
    struct subject subject;
    snprintf(subject.text, sizeof subject.text, "%s%s/%s", prefix, first, second);
    return subject;
}

static struct str
name_member(const struct cluster_member *m, char name[NAME_BYTES])
{
    snprintf(name, NAME_BYTES, "%.*s:%u", STR_ARG(m->host), m->addr.port);
    return str_of(name);
}

/* ---- the list of faults ---- */

static struct fault *
find_fault(struct troubles *t, struct subject subject)
{
    LIST_EACH(node, &t->faults)
    {
        if (strcmp(FAULT_OF(node)->subject, subject.text) == 0)
            return FAULT_OF(node);
    }
    return NULL;
}

/* A trouble keeps its first sentence, so that changing figures do not rewrite the record. */
__attribute__((format(printf, 4, 5))) static void
note_fault(struct troubles *t, struct subject subject, uint64_t delay_s, const char *format, ...)
{
    struct fault *f = find_fault(t, subject);
    if (!f) {
        f        = mem_new(sizeof *f);
        f->due_s = t->now_s + delay_s;
        memcpy(f->subject, subject.text, sizeof f->subject);
        list_push_back(&t->faults, &f->link);
    }
    if (f->seen_s < f->due_s) {
        va_list arguments;
        va_start(arguments, format);
        vsnprintf(f->sentence, sizeof f->sentence, format, arguments);
        va_end(arguments);
        f->sentence[strcspn(f->sentence, "\r\n")] = '\0';
    }
    f->seen_s = t->now_s;
}

static void
recall_troubles(struct troubles *t, struct str lines)
{
    for (struct str line; text_next_line(&lines, &line);) {
        size_t         blank = str_index(line, ' ');
        struct subject subject;
        snprintf(subject.text, sizeof subject.text, "%.*s", STR_ARG(str_cut(line, 0, blank)));
        note_fault(t, subject, 0, "%.*s", STR_ARG(str_cut(line, blank + 1, line.n)));
    }
}

/* Also frees the faults that have ended. */
static void
list_troubles(struct troubles *t, struct buf *lines)
{
    LIST_EACH(node, &t->faults)
    {
        struct fault *f = FAULT_OF(node);
        if (t->now_s >= f->seen_s + CALM_S) {
            list_remove(node);
            mem_free(f);
        } else if (f->seen_s >= f->due_s) {
            buf_sayf(lines, "%s %s\n", f->subject, f->sentence);
        }
    }
}

/* ---- the checks ---- */

/* A member with a broken disk cannot write its own record, so its peers report the fault. */
static void
check_members(struct troubles *t, const struct cluster_view *view)
{
    char name[NAME_BYTES];
    for (const struct cluster_member *m = view->member; m < view->member + view->member_count;
         m++) {
        name_member(m, name);
        if (!m->self && !m->reachable)
            note_fault(t, make_subject(BROKERS, name, "gone"), OUTAGE_S,
                       "The broker %s is gone: %s cannot reach it.", name, t->self);
        else if (m->illness == ILLNESS_BEHIND && (m->able || !m->self))
            note_fault(t, make_subject(BROKERS, name, m->able ? "replication" : "gone"),
                       m->able ? BEHIND_S : OUTAGE_S,
                       "The broker %s is behind, and lacks messages of other brokers: check its "
                       "network and its disk.",
                       name);
        else if (!m->self && !cluster_member_is_serving(m))
            note_fault(t, make_subject(BROKERS, name, "gone"), OUTAGE_S, "The broker %s %s.", name,
                       m->illness != ILLNESS_NONE ? illness_text(m->illness)
                                                  : "cannot serve: see 'hearsay status' there");
    }
}

static struct success
find_last_success(const struct troubles *t, const struct connector_report *r)
{
    const struct success now = {hash64(str_of(r->name)), r->sent, r->dead};
    for (size_t i = 0; i < t->success_count; i++) {
        const struct success *last = &t->successes[i];
        if (last->name_hash == now.name_hash && last->sent_count == r->sent &&
            last->dead_count <= r->dead)
            return *last;
    }
    return now;
}

static void
note_successes(struct troubles *t, const struct server *s)
{
    struct connector_report r;
    struct success         *all   = NULL;
    size_t                  count = 0;
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r);) {
        if (strcmp(r.kind, "hook") != 0)
            continue;
        all          = mem_resize(all, (count + 1) * sizeof *all);
        all[count++] = find_last_success(t, &r);
    }
    mem_free(t->successes);
    t->successes     = all;
    t->success_count = count;
}

/* A hook counts as up after a reload or a start, and while its endpoint rejects messages.  So only
 * a message that the endpoint accepts shows that the hook works. */
static bool
is_section_failing(const struct troubles *t, const struct connector_report *r, bool was_failing,
                   uint64_t sent_before)
{
    if (r->state == CONNECTOR_STARTING)
        return was_failing;
    if (r->state != CONNECTOR_UP)
        return r->state != CONNECTOR_STANDBY;
    bool is_stuck = was_failing && r->backlog > 0 && r->sent <= sent_before;
    return strcmp(r->kind, "hook") == 0 &&
           (is_stuck || (r->sent == 0 && r->dead > 0) ||
            r->dead - find_last_success(t, r).dead_count >= DEAD_STREAK_MIN);
}

/* A broker that takes over a section also takes over the section's trouble, without a new delay.
 * A full disk pauses all sections, and is reported only once. */
static void
check_sections(struct troubles *t, struct server *s, const struct cluster_view *view)
{
    struct connector_report r;
    struct buf              listed = {0};
    char                    line[SUBJECT_BYTES + 2];
    buf_sayf(&listed, "\n");
    troubles_list_all(s, &listed);
    for (const struct connector *at = NULL; server_next_connector(s, &at, &r);) {
        const struct subject subject   = make_subject(SECTIONS, r.kind, r.name);
        const struct fault  *f         = find_fault(t, subject);
        bool                 has_error = r.last_error && r.last_error[0] != '\0';
        snprintf(line, sizeof line, "\n%s ", subject.text);
        bool is_listed = str_holds(buf_str(&listed), str_of(line));
        if ((!view->disk_works && !f && !is_listed) ||
            !is_section_failing(t, &r, f || is_listed, f ? f->sent_count : r.sent))
            continue;
        note_fault(t, subject, is_listed ? 0 : OUTAGE_S, "The %s %s is down at the broker %s%s%s.",
                   r.kind, r.name, t->self, has_error ? ": " : "", has_error ? r.last_error : "");
        find_fault(t, subject)->sent_count       = r.sent;
        find_fault(t, subject)->spares_heartbeat = r.state == CONNECTOR_UP && r.blames_messages;
    }
    buf_fini(&listed);
}

/* A trouble goes on while a new coordinator counts the group's figures. */
static void
check_groups(struct troubles *t, const struct server *s)
{
    char   name[GROUP_NAME_BYTES_MAX + 1], sentence[GROUP_SENTENCE_BYTES];
    size_t at = 0, count = 0;
    LIST_EACH(node, &t->faults)
    {
        count += str_starts(str_of(FAULT_OF(node)->subject), STR(GROUP_SUBJECTS));
    }
    for (const struct group *g; (g = groups_next(server_groups(s), &at));)
        for (enum group_warning w = 0; w < GROUP_WARNINGS; w++) {
            if (!group_warning_raises_alarm(g, w) ||
                (group_has_figures(g) && !group_has_warning(g, w)))
                continue;
            snprintf(name, sizeof name, "%.*s", STR_ARG(group_name(g)));
            const struct subject subject =
                make_subject(GROUP_SUBJECTS, name, group_warning_name[w]);
            struct fault *f = find_fault(t, subject);
            if (f) {
                f->seen_s = t->now_s;
            } else if (group_has_figures(g) && count++ < GROUP_TROUBLES_MAX) {
                group_report_warning(g, w, sentence);
                note_fault(t, subject, 0, "The work group %s.", sentence);
            } else if (group_has_figures(g)) {
                note_fault(t, (struct subject){GROUP_SUBJECTS "others"}, 0,
                           "Further work groups have warnings: see 'hearsay groups'.");
            }
        }
}

/* The alarm has to come while its state can still be stored. */
static void
check_disk(struct troubles *t, const struct server *s, const struct cluster_view *view)
{
    const struct subject   subject = make_subject(BROKERS, t->self, "disk");
    const struct disk_mark mark    = disk_mark_of(s->counters.disk_bytes, s->config->disk_reserve);
    uint64_t               free_bytes   = s->counters.disk_free_bytes;
    const struct fault    *known        = find_fault(t, subject);
    uint64_t               wanted_bytes = known ? mark.high_bytes : mark.low_bytes;
    if (!view->disk_works)
        note_fault(t, subject, 0, "The disk of the broker %s %s.", t->self,
                   view->ready.disk_hangs ? "hangs" : "is full or fails");
    else if (s->counters.disk_bytes > 0 && free_bytes < wanted_bytes)
        note_fault(t, subject, 0,
                   "The disk of the broker %s " SOON_FULL ": less than %llu MiB are free.", t->self,
                   (unsigned long long)(free_bytes >> 20) + 1);
    /* A warning keeps its sentence, so the broker reports the worse news as its peers would. */
    if (!view->disk_works && known && strstr(known->sentence, SOON_FULL))
        note_fault(t, make_subject(BROKERS, t->self, "gone"), 0, "The broker %s " NO_STORE ".",
                   t->self);
}

/* packaging/hearsay-backup.service creates and removes this file.  It is in the working directory,
 * because a backup that cannot read the configuration does not know the data folder. */
static void
check_backup(struct troubles *t)
{
    if (access("backup-failed", F_OK) == 0)
        note_fault(t, make_subject(BROKERS, t->self, "backup"), 0,
                   "The last backup of the broker %s failed: see 'journalctl -u hearsay-backup'.",
                   t->self);
}

static void
check_certificate(struct troubles *t, const struct server *s)
{
    const struct wall end = {s->conns.tls ? tls_keys_expire_s(s->conns.tls) * 1000 : 0};
    char              time[WALL_TEXT_BYTES];
    if (end.ms == 0 || end.ms - server_wall(s).ms > CERTIFICATE_MS)
        return;
    wall_text(end, time);
    note_fault(t, make_subject(BROKERS, t->self, "certificate"), 0,
               "The certificate of the broker %s %s on %.10s: renew it.", t->self,
               end.ms > server_wall(s).ms ? "expires" : "expired", time);
}

static void
check_layers(struct troubles *t, struct server *s)
{
    LAYERS_EACH (l, s, find_fault) {
        struct layer_fault f = {0};
        l->find_fault(s, t->self, &f);
        if (f.sentence.n > 0) {
            const struct subject subject = make_subject(BROKERS, t->self, f.subject);
            note_fault(t, subject, f.may_pass ? OUTAGE_S : 0, "%.*s",
                       STR_ARG(buf_str(&f.sentence)));
            find_fault(t, subject)->spares_heartbeat = f.is_limit;
        }
        buf_fini(&f.sentence);
    }
}

/* ---- for the server ---- */

static struct troubles *
open_troubles(const struct server *s, const struct cluster_member *self)
{
    struct troubles *t = mem_new(sizeof *t);
    list_init(&t->faults);
    t->now_s = 1;
    recall_troubles(t, sections_get(s, SECTION_TROUBLES, hash64(name_member(self, t->self))));
    recall_troubles(t, group_states_recall(s));
    return t;
}

/* The last broker has to go on with its heartbeat, so the troubles of others do not count.
 * Neither do those of work groups, limits and clients' messages, which are no fault of a broker. */
static bool
has_own_trouble(struct troubles *t)
{
    LIST_EACH(node, &t->faults)
    {
        const struct fault *f = FAULT_OF(node);
        bool                is_of_other =
            str_starts(str_of(f->subject), STR(BROKERS)) &&
            !str_starts(str_of(f->subject), str_of(make_subject(BROKERS, t->self, "").text));
        if (f->seen_s >= f->due_s && !is_of_other && !f->spares_heartbeat &&
            !str_starts(str_of(f->subject), STR(GROUP_SUBJECTS)))
            return true;
    }
    return false;
}

void
troubles_tick(struct server *s)
{
    const struct config *c = s->config;
    struct cluster_view  view;
    struct buf           lines = {0};
    if (!server_has_caught_up(s) || server_stop_phase(s) != STOP_NONE)
        return;
    if (!c->self_alarms && c->heartbeat_url[0] == '\0' &&
        list_is_empty(&s->sections->records[SECTION_TROUBLES]) && group_states_recall(s).n == 0)
        return;
    server_cluster(s, &view);
    struct troubles *t = s->troubles = s->troubles ? s->troubles : open_troubles(s, view.self);
    t->now_s++;
    check_members(t, &view);
    check_disk(t, s, &view);
    check_backup(t);
    check_certificate(t, s);
    check_layers(t, s);
    note_successes(t, s);
    check_sections(t, s, &view);
    check_groups(t, s);
    list_troubles(t, &lines);
    const struct str reported = c->self_alarms && lines.n > 0 ? buf_str(&lines) : STR("");
    if (s->engine == &engine_embedded)
        sections_put(s, SECTION_TROUBLES, hash64(str_of(t->self)), reported, true);
    else
        group_states_update(&t->group_states, s, reported);
    buf_fini(&lines);
    if (readiness_passes(&view.ready, READY_FOR_HEARTBEAT) && !has_own_trouble(t))
        heartbeat_send_if_due(&t->heartbeat, s->loop, c->heartbeat_url);
}

/* An absent member's lines about its disk, backup, certificate and statistics stay valid.  The
 * lines about sections count until the member is reported as gone, which leaves another broker the
 * time to take the sections over. */
void
troubles_list_all(struct server *s, struct buf *lines)
{
    struct cluster_view view;
    char                name[NAME_BYTES];
    server_cluster(s, &view);
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        struct str           rest = sections_get(s, SECTION_TROUBLES, hash64(name_member(m, name)));
        const struct subject own  = make_subject(BROKERS, name, "");
        const struct fault  *gone =
            s->troubles ? find_fault(s->troubles, make_subject(BROKERS, name, "gone")) : NULL;
        bool is_in_handover = s->troubles && (!gone || gone->seen_s < gone->due_s);
        for (struct str line; text_next_line(&rest, &line);)
            if (m->self || (m->reachable && cluster_member_is_serving(m)) ||
                str_starts(line, str_of(own.text)) ||
                (is_in_handover && str_starts(line, STR(SECTIONS))))
                buf_sayf(lines, "%.*s\n", STR_ARG(line));
    }
}

bool
troubles_may_be_unlisted(struct server *s, struct str subject)
{
    struct cluster_view view;
    char                name[NAME_BYTES];
    if (!str_starts(subject, STR(BROKERS)))
        return false;
    server_cluster(s, &view);
    for (const struct cluster_member *m = view.member; m < view.member + view.member_count; m++) {
        name_member(m, name);
        if (str_eq(subject, str_of(make_subject(BROKERS, name, "disk").text)))
            return !m->self && !(m->reachable && cluster_member_is_serving(m));
    }
    return false;
}

void
troubles_free(struct server *s)
{
    if (!s->troubles)
        return;
    LIST_EACH(node, &s->troubles->faults)
    {
        mem_free(FAULT_OF(node));
    }
    heartbeat_fini(&s->troubles->heartbeat);
    buf_fini(&s->troubles->group_states.before);
    mem_free(s->troubles->successes);
    mem_free(s->troubles);
    s->troubles = NULL;
}
