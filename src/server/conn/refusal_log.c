#include "server/conn/refusal_log.h"

#include "base/digits.h"
#include "base/hash.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/printable.h"
#include "base/trace.h"
#include "io/secret.h"

#include <stdio.h>

enum {
    SUM_FIRST_MS = 10000,
    SUM_MS_MAX   = 600000,
    SOURCES      = 256, /* budgets for pairs of address and code; pairs with one hash share one */
    NAMES_BYTES  = 512,
};

/* A leaky bucket.  Its state is the time at which it will be empty. */
struct line_budget {
    uint64_t burst, line_ms;
};
static const struct line_budget budget_of_source = {30, 1000}, budget_of_all = {100, 333};

static const struct {
    const char *name, *action, *topic_label;
} kinds[] = {
    [REFUSAL_CONNECTION]   = {"connection", "refused the connection", ", will"},
    [REFUSAL_LOGIN]        = {"login", "refused the login", ", topic"},
    [REFUSAL_PUBLISH]      = {"publish", "dropped a message", ", topic"},
    [REFUSAL_SUBSCRIPTION] = {"subscription", "refused a subscription", ", filter"},
    [REFUSAL_REQUEST]      = {"request", "refused a request", ","},
    [REFUSAL_DELIVERY]     = {"delivery", "skipped a message for the connection", ", topic"},
    [REFUSAL_CLOSED]       = {"closed", "closed the connection", ", topic"},
    [REFUSAL_LOST]         = {"lost", "lost the connection", ", topic"},
};

struct refusal_entry {
    struct kept_refusal kept; /* first, so that refusal_log_earlier() finds the entry */
    struct list         link;
    enum refusal_kind   kind;
    bool                is_warning, is_user_secret;
    uint32_t            source;    /* index into refusal_log.source_empty_at */
    uint64_t            unsummed;  /* repeats since the last line */
    struct mono         logged_at; /* the time of the last line */
    uint64_t            sum_ms;    /* the time between that line and the next; 0 before the first */
};

struct refusal_log {
    struct list          by_age; /* the entry with the oldest last repeat is first */
    uint32_t             count;
    uint64_t             left_out; /* refusals that no line will describe */
    struct mono          all_empty_at, source_empty_at[SOURCES];
    uint64_t             key[REFUSALS_KEPT]; /* apart from the entries, for a quick search */
    struct refusal_entry entry[REFUSALS_KEPT];
};

/* ---- lines ---- */

static bool
charge_line(const struct line_budget *budget, struct mono *empty_at, struct mono now)
{
    uint64_t owed_ms = mono_since(*empty_at, now) + budget->line_ms;
    *empty_at        = mono_after(now, owed_ms);
    return owed_ms <= budget->burst * budget->line_ms;
}

static bool
take_line(struct refusal_log *log, uint32_t source, struct mono now)
{
    struct mono own = log->source_empty_at[source], all = log->all_empty_at;
    if (!charge_line(&budget_of_source, &own, now) || !charge_line(&budget_of_all, &all, now))
        return false;
    log->source_empty_at[source] = own;
    log->all_empty_at            = all;
    return true;
}

static void
append_name(char names[NAMES_BYTES], const char *label, const char *name)
{
    char   quoted[PRINTABLE_QUOTED_BYTES];
    size_t used = strlen(names);
    if (name[0] != '\0')
        snprintf(names + used, NAMES_BYTES - used, "%s %s", label,
                 printable_quote(str_of(name), quoted));
}

static void
write_line(const struct refusal_entry *e, enum trace_level level, const char *sum)
{
    char        user[NAMES_BYTES] = "", names[NAMES_BYTES] = "";
    const char *who = user;
    append_name(user, " of", e->kept.user);
    if (e->is_user_secret)
        who = " of a secret in the place of a user name";
    else if (e->kind == REFUSAL_LOGIN && user[0] == '\0')
        who = " of a token";
    if (e->kept.port != 0)
        snprintf(names, sizeof names, " at port %u", e->kept.port);
    append_name(names, ", client", e->kept.client);
    append_name(names, kinds[e->kind].topic_label, e->kept.topic);
    tracef(level, "%s%s from %s%s: %s%s", kinds[e->kind].action, who, e->kept.address, names,
           e->kept.text, sum);
}

static enum trace_level
level_of(const struct refusal_entry *e)
{
    return e->is_warning ? TRACE_WARN : TRACE_INFO;
}

/* Logs the entry's unsummed refusals, if they are due and the budget allows a line. */
static bool
write_if_due(struct refusal_log *log, struct refusal_entry *e, struct mono now)
{
    uint64_t passed_ms = mono_since(now, e->logged_at);
    char     sum[80]   = "";
    if (passed_ms < e->sum_ms)
        return false;
    if (!take_line(log, e->source, now)) {
        log->left_out += e->unsummed;
        e->unsummed = 0;
        return false;
    }
    if (e->sum_ms > 0)
        snprintf(sum, sizeof sum, " (%llu more time%s in %llu s)", (unsigned long long)e->unsummed,
                 e->unsummed == 1 ? "" : "s", (unsigned long long)(passed_ms / 1000));
    write_line(e, level_of(e), sum);
    bool is_new = e->sum_ms == 0 || passed_ms / 2 > SUM_MS_MAX;
    e->sum_ms   = is_new ? SUM_FIRST_MS : 2 * e->sum_ms;
    if (e->sum_ms > SUM_MS_MAX)
        e->sum_ms = SUM_MS_MAX;
    e->logged_at = now;
    e->unsummed  = 0;
    return true;
}

bool
refusal_log_tick(struct refusal_log *log, struct mono now)
{
    bool has_unsummed = false;
    for (uint32_t i = 0; i < log->count; i++) {
        if (log->entry[i].unsummed > 0)
            write_if_due(log, &log->entry[i], now);
        has_unsummed |= log->entry[i].unsummed > 0;
    }
    if (log->left_out > 0)
        tracef(
            TRACE_INFO,
            "%llu more refusals and lost connections are not logged, because there are too many; "
            "'hearsay clients refused' shows the last ones",
            (unsigned long long)log->left_out);
    log->left_out = 0;
    return has_unsummed;
}

/* ---- entries ---- */

/* Some devices send a generated secret or a JSON Web Token as their user name. */
static bool
is_like_secret(struct str name)
{
    size_t n = 0;
    while (n < name.n && digits_hex_value(name.p[n]) >= 0)
        n++;
    return (n == name.n && n == SECRET_TEXT_BYTES - 1) || str_starts(name, STR("eyJ"));
}

static uint64_t
hash_more(uint64_t hash, struct str text)
{
    const uint64_t both[] = {hash, hash64(text)};
    return hash64((struct str){(const uint8_t *)both, sizeof both});
}

/* The client's port is left out, because it is new for each connection. */
static uint64_t
hash_source(const struct refusal_report *r)
{
    const char *colon = strrchr(r->address, ':');
    struct str  ip    = str_cut(str_of(r->address), 0, colon ? (size_t)(colon - r->address) : 0);
    return hash_more(hash64(ip), str_of(r->what.code));
}

/* The text counts up to its first digit, because sizes, counts and ports differ among repeats. */
static uint64_t
hash_refusal(uint64_t source, const struct refusal_report *r)
{
    uint64_t hash = hash_more(source + r->what.kind + ((uint64_t)r->port << 8), r->what.client);
    hash          = hash_more(hash_more(hash, r->what.user), r->what.topic);
    return hash_more(hash, str_cut(str_of(r->text), 0, strcspn(r->text, "0123456789")));
}

/* Returns the entry with this key, or a zeroed one.  The entry is in no list. */
static struct refusal_entry *
take_entry(struct refusal_log *log, uint64_t key)
{
    struct refusal_entry *e;
    for (uint32_t i = 0; i < log->count; i++)
        if (log->key[i] == key) {
            list_remove(&log->entry[i].link);
            return &log->entry[i];
        }
    if (log->count < REFUSALS_KEPT) {
        e = &log->entry[log->count++];
    } else {
        e = LIST_OF(log->by_age.next, struct refusal_entry, link);
        log->left_out += e->unsummed;
        list_remove(&e->link);
        memset(e, 0, sizeof *e);
    }
    log->key[e - log->entry] = key;
    return e;
}

void
refusal_log_add(struct refusal_log *log, const struct refusal_report *r)
{
    uint64_t              source = hash_source(r);
    struct refusal_entry *e      = take_entry(log, hash_refusal(source, r));
    struct kept_refusal  *kept   = &e->kept;
    list_push_back(&log->by_age, &e->link);
    if (kept->count++ == 0) {
        e->kind           = r->what.kind;
        e->is_warning     = r->what.is_warning;
        e->is_user_secret = is_like_secret(r->what.user);
        e->source         = (uint32_t)(source % SOURCES);
        kept->kind        = kinds[e->kind].name;
        kept->code        = r->what.code;
        kept->port        = r->port;
        kept->first_at    = r->wall;
        printable_copy(r->what.client, kept->client, sizeof kept->client);
        printable_copy(r->what.topic, kept->topic, sizeof kept->topic);
        if (!e->is_user_secret)
            printable_copy(r->what.user, kept->user, sizeof kept->user);
    }
    kept->last_at = r->wall;
    snprintf(kept->address, sizeof kept->address, "%s", r->address);
    if (strcmp(kept->text, r->text) != 0)
        printable_copy(str_of(r->text), kept->text, sizeof kept->text);
    if (!trace_is_on(level_of(e))) /* a line that nobody sees must not use up the budget */
        return;
    e->unsummed++;
    if (!write_if_due(log, e, r->now) && !e->is_warning && trace_is_on(TRACE_DEBUG))
        write_line(e, TRACE_DEBUG, "");
}

const struct kept_refusal *
refusal_log_earlier(const struct refusal_log *log, const struct kept_refusal *later)
{
    struct list *node = later ? ((const struct refusal_entry *)later)->link.prev : log->by_age.prev;
    return node == &log->by_age ? NULL : &LIST_OF(node, struct refusal_entry, link)->kept;
}

struct refusal_log *
refusal_log_new(void)
{
    struct refusal_log *log = mem_new(sizeof *log);
    list_init(&log->by_age);
    return log;
}

void
refusal_log_free(struct refusal_log *log)
{
    for (uint32_t i = 0; i < log->count; i++)
        log->left_out += log->entry[i].unsummed;
    if (log->left_out > 0)
        tracef(TRACE_INFO,
               "refusals and lost connections that were not logged before the stop: %llu",
               (unsigned long long)log->left_out);
    mem_free(log);
}
