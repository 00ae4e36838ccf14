/* `hearsay copy`: copies the messages of an old cluster (--from) to a new one (--to), each message
 * once, even if the command is interrupted and run again.
 *
 * The new cluster gives each copy a new id, so the copy carries the id of its original in the meta
 * entry "copy-of".  Those entries are the only record of progress; the command keeps no state file.
 * A run has these steps:
 *
 *   1. Read the new cluster, and set a bit for each message of the old log that has a copy.
 *   2. Read the old cluster, and publish each message whose bit is not set.
 *   3. Read the new copies back, and compare their count and checksum with the originals'.
 *   4. With --follow, keep copying new messages until a signal arrives. */
#include "base/check.h"
#include "base/hash.h"
#include "base/instant.h"
#include "base/mem.h"
#include "base/size.h"
#include "base/publish_member.h"
#include "cli/cli.h"
#include "cli/args/broker_address.h"
#include "cli/print/progress.h"
#include "cli/data/copy_history.h"
#include "cli/data/source.h"
#include "cli/find_broker.h"
#include "cli/stop.h"
#include "cli/data/target.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME "copy"
#define OF TARGET_COPY_OF
#define TIME "copy-time"
/* The copy of an outranked message would replace the winner, so its flag "retain" moves to this
 * meta entry.  The checksum counts both alike, because each broker marks different messages. */
#define RETAIN "copy-retain"

static const struct option_row rows[] = {
    {"from", OPTION_TEXT, NULL, "URL", "the source broker"},
    {"to", OPTION_TEXT, NULL, "URL", "the destination broker"},
    {"topic", OPTION_LIST, NULL, "FILTER",
     "topics to copy: + matches one level, # the rest; repeatable [all topics]"},
    {"from-credentials", OPTION_TEXT, NULL, "FILE",
     "file with the login for --from: name:password, or a generated secret"},
    {"to-credentials", OPTION_TEXT, NULL, "FILE", "file with the login for --to"},
    {"cafile", OPTION_TEXT, NULL, "FILE",
     "trust this certificate authority (CA) for https:// URLs"},
    {"data", OPTION_PATH, NULL, "DIR", "data folder of a local broker, instead of --from or --to"},
    {"config", OPTION_PATH, NULL, "FILE",
     "configuration file of a local broker, instead of --from or --to"},
    {"follow", OPTION_FLAG, NULL, "", "keep copying new messages, until Ctrl-C"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about    = "Copies all messages from one cluster to another, in the order of the broker's\n"
                "log, then reads them back and compares their number and contents. If it was\n"
                "interrupted, or to copy what was published since, run it again: it continues\n"
                "where it stopped. Run only one copy at a time.\n\n"
                "With --follow, the command keeps copying new messages until you stop it, and\n"
                "retries when a broker fails. Clients can then move over while both clusters\n"
                "run.\n\n"
                "The statistics stay behind, and the command says how to move them.\n\n"
                "Copies get new ids and times. Their meta has the old ones, under the keys\n" OF
             " and " TIME ".",
    .examples = "  hearsay copy --from http://old:3000 --to http://new:3000\n",
    CLI_ROWS(rows),
};

struct id {
    uint64_t stream, seq;
};
/* A checksum of a set of messages that does not depend on their order: the count, and the sums of
 * both halves of their 128-bit hashes. */
struct sum {
    uint64_t count, high, low;
};

struct copy {
    const struct options *o;
    struct source         from, to;
    struct target         out;
    struct progress       progress;
    /* A bitmap for each stream of the old log, with a bit for each message that has a copy. */
    uint8_t **copied_bits;
    /* The sorted ids of copied messages that the bitmaps do not cover: messages that retention has
     * removed from the old log, such as old retained ones, and messages beyond the heads that this
     * run saw at its start. */
    struct id *outside_ids;
    size_t     outside_count;
    struct sum originals, copies; /* of the old log's messages, and of their copies */
    uint64_t   duplicates;        /* additional copies of the same original */
    uint64_t   found;             /* number of copies read from --to */
    uint64_t   number;            /* running number of the last message sent */
    struct buf line, text;
    char       first_time[WALL_TEXT_BYTES]; /* of the oldest copy, or empty */
    /* `has_begun`: both brokers have answered.  `is_interrupted`: an error ended the run early. */
    bool has_begun, is_interrupted;
};

/* ---- checksums of messages ---- */

/* Appends a key and its value to the text to be hashed.  Strings are unescaped first, because
 * brokers of different releases may escape the same string differently. */
static void
add_text(struct buf *to, struct str key, const struct json_value *value)
{
    uint8_t   *room;
    struct str text;
    CHECK(buf_add(to, key) == ERR_OK && buf_add(to, STR("\0")) == ERR_OK);
    CHECK(buf_room(to, value->raw.n + 1, &room) == ERR_OK);
    if (json_text(value, room, &text) && text.n > 0)
        memmove(room, text.p, text.n);
    else if (value->kind != JSON_KIND_STRING && value->raw.n > 0)
        memcpy(room, value->raw.p, text.n = value->raw.n);
    room[text.n] = '\0';
    buf_grew(to, text.n + 1);
}

static bool
is_copy_meta(struct str key)
{
    return str_eq(key, STR(OF)) || str_eq(key, STR(TIME));
}

/* The JSON members that a copy takes over unchanged.  The entry is NULL for a member that readers
 * never see, and for "meta", which is handled separately because it gains "copy-of" and
 * "copy-time". */
static const char *const carried[] = {
    "topic",
    "body",
    "body_base64",
#define PUBLISH_MEMBER(id, kind, kept, header, line, ...)                                          \
    (kept) && PUBLISH_##id != PUBLISH_META ? (line) : NULL,
#include "base/publish.def"
#undef PUBLISH_MEMBER
};
enum { CARRIED = sizeof carried / sizeof *carried };

static bool
is_retain(const char *key)
{
    return key && strcmp(key, "retain") == 0;
}

/* Opens the message's meta object as `meta`.  Returns NULL if the message has none. */
static const struct json_value *
meta_of(const struct source_message *m, struct view *meta)
{
    const struct json_value *value = view_get(&m->view, "meta");
    return value && value->kind == JSON_KIND_OBJECT && view_open(meta, value->raw) ? value : NULL;
}

static void
add_sum(struct copy *c, struct sum *sum, const struct source_message *m)
{
    struct view    meta;
    struct hash128 hash;
    uint64_t       half[2];
    buf_reset(&c->text);
    for (size_t i = 0; i < CARRIED; i++) {
        const struct json_value *value = carried[i] ? view_get(&m->view, carried[i]) : NULL;
        if (!value && is_retain(carried[i]) && meta_of(m, &meta))
            value = view_get(&meta, RETAIN);
        if (value)
            add_text(&c->text, str_of(carried[i]), value);
    }
    for (uint32_t i = 0; meta_of(m, &meta) && i < meta.all.count; i++)
        if (!is_copy_meta(meta.all.at[i].key) && !str_eq(meta.all.at[i].key, STR(RETAIN)))
            add_text(&c->text, meta.all.at[i].key, &meta.all.at[i].value);
    const struct str text = buf_str(&c->text);
    hash                  = hash128(&text, 1);
    memcpy(half, hash.b, sizeof half);
    sum->count++;
    sum->high += half[0];
    sum->low += half[1];
}

/* ---- finding the existing copies ---- */

static int
compare_ids(const void *a, const void *b)
{
    const struct id *x = a, *y = b;
    int              streams = (x->stream > y->stream) - (x->stream < y->stream);
    return streams != 0 ? streams : (x->seq > y->seq) - (x->seq < y->seq);
}

static void
add_outside_id(struct copy *c, struct id id)
{
    if ((c->outside_count & (c->outside_count - 1)) == 0) /* at each power of two */
        c->outside_ids =
            mem_resize(c->outside_ids, (2 * c->outside_count + 1) * sizeof *c->outside_ids);
    c->outside_ids[c->outside_count++] = id;
}

/* Returns the byte that holds the message's bit, and sets *bit to its mask.  Returns NULL if the
 * old log no longer has the message, or received it after this run started. */
static uint8_t *
find_bit(struct copy *c, struct id id, unsigned *bit)
{
    const struct source_stream *at = source_stream(&c->from, id.stream);
    if (!at || id.seq <= at->floor || id.seq > at->head)
        return NULL;
    uint8_t **bits   = &c->copied_bits[at - c->from.stream];
    uint64_t  offset = id.seq - at->floor - 1;
    if (!*bits)
        *bits = mem_new(size_clamp((at->head - at->floor) / 8 + 1));
    *bit = 1U << (offset % 8);
    return &(*bits)[offset / 8];
}

static bool
is_copied(struct copy *c, struct id id)
{
    unsigned       bit;
    const uint8_t *byte = find_bit(c, id, &bit);
    if (byte)
        return *byte & bit;
    return c->outside_ids && bsearch(&id, c->outside_ids, c->outside_count, sizeof id, compare_ids);
}

/* Records that `m`, read from the new cluster, is a copy of the message `id`. */
static void
count_copy(struct copy *c, struct id id, const struct source_message *m)
{
    unsigned bit;
    uint8_t *byte = find_bit(c, id, &bit);
    c->found++;
    const struct str time = view_raw(&m->view, "time");
    if (c->first_time[0] == '\0' || str_compare(time, str_of(c->first_time)) < 0)
        snprintf(c->first_time, sizeof c->first_time, "%.*s", STR_ARG(time));
    if (!byte)
        add_outside_id(c, id);
    else if (*byte & bit)
        c->duplicates++;
    else {
        *byte = (uint8_t)(*byte | bit);
        add_sum(c, &c->copies, m);
    }
}

/* Reads the new cluster from where the last call stopped, and records the copies in it. */
static int
read_copies(struct copy *c, const char *activity)
{
    struct source_message m;
    struct view           meta;
    struct id             id;
    uint64_t              count = 0;
    int                   code;
    progress_init(&c->progress, !options_flag(c->o, "quiet"));
    while (source_next(&c->to, &m, &code)) {
        progress_share(&c->progress, activity, ++count, c->to.expected);
        if (!meta_of(&m, &meta) || !source_parse_id(view_get(&meta, OF), &id.stream, &id.seq))
            continue;
        count_copy(c, id, &m);
    }
    progress_clear(&c->progress);
    if (c->outside_ids)
        qsort(c->outside_ids, c->outside_count, sizeof *c->outside_ids, compare_ids);
    return code;
}

/* A broker answers GET /topics only after its current commit.  Asking twice also covers the next
 * commit, which holds the messages that arrived during the first. */
static int
wait_for_commits(struct copy *c)
{
    const struct hearsay_pair param = {"limit", "1"};
    struct view               list;
    int                       code = -1;
    for (int i = 0; i < 2 && code < 0; i++)
        code = view_ask_with(&list, c->to.h, NAME, "/topics", &param, 1, false);
    return code < 0 ? EXIT_OK : code;
}

/* The broker may still be storing the last request of a killed run, in several commits, so this
 * reads until no more copies appear.  The rounds are limited because a copy from another cluster
 * may run at the same time. */
static int
read_earlier_copies(struct copy *c)
{
    enum { ROUNDS_MAX = 16 };
    const char *activity = "reading what was copied";
    int         code     = read_copies(c, activity);
    uint64_t    before   = UINT64_MAX;
    for (int round = 0; code == EXIT_OK && c->found != before && round < ROUNDS_MAX; round++) {
        before = c->found;
        code   = wait_for_commits(c);
        if (code == EXIT_OK)
            code = source_extend(&c->to);
        if (code == EXIT_OK)
            code = read_copies(c, activity);
    }
    return code;
}

/* ---- copying ---- */

static void
append_member(struct buf *to, struct str key, const struct json_value *value)
{
    bool is_text = value->kind == JSON_KIND_STRING;
    buf_append(to, to->p[to->start + to->n - 1] == '{' ? STR("\"") : STR(",\""));
    buf_append(to, key);
    buf_append(to, is_text ? STR("\":\"") : STR("\":"));
    buf_append(to, value->raw);
    buf_append(to, is_text ? STR("\"") : STR(""));
}

/* Encodes the copy of `m` as a line for POST /topics.  If `m` is itself a copy, its "copy-time" is
 * kept, so that it remains the time of the first original. */
static struct str
write_line(struct copy *c, const struct source_message *m)
{
    struct view meta;
    bool        has_meta = meta_of(m, &meta) != NULL;
    bool        has_lost = view_get(&m->view, "outranked") != NULL;
    buf_reset(&c->line);
    buf_append(&c->line, STR("{"));
    for (size_t i = 0; i < CARRIED; i++)
        if (carried[i] && view_get(&m->view, carried[i]) && !(has_lost && is_retain(carried[i])))
            append_member(&c->line, str_of(carried[i]), view_get(&m->view, carried[i]));
    buf_append(&c->line, STR(",\"meta\":{"));
    for (uint32_t i = 0; has_meta && i < meta.all.count; i++)
        if (!is_copy_meta(meta.all.at[i].key))
            append_member(&c->line, meta.all.at[i].key, &meta.all.at[i].value);
    append_member(&c->line, STR(OF), view_get(&m->view, "id"));
    const struct json_value *time = has_meta ? view_get(&meta, TIME) : NULL;
    append_member(&c->line, STR(TIME), time ? time : view_get(&m->view, "time"));
    if (has_lost && !(has_meta && view_get(&meta, RETAIN)))
        buf_append(&c->line, STR(",\"" RETAIN "\":\"true\""));
    buf_append(&c->line, STR("}}"));
    return buf_str(&c->line);
}

static int
copy_all(struct copy *c)
{
    struct source_message m;
    uint64_t              count = 0;
    int                   code, sent = EXIT_OK;
    progress_init(&c->progress, !options_flag(c->o, "quiet"));
    while (sent == EXIT_OK && source_next(&c->from, &m, &code)) {
        if (source_has(&c->from, m.stream, m.seq))
            add_sum(c, &c->originals, &m);
        if (!is_copied(c, (struct id){m.stream, m.seq}))
            sent = target_put(&c->out, ++c->number, write_line(c, &m));
        progress_share(&c->progress, "copying", ++count, c->from.expected);
    }
    progress_clear(&c->progress);
    if (sent == EXIT_OK)
        sent = target_flush(&c->out);
    return sent != EXIT_OK ? sent : code;
}

/* Copies new messages until a signal arrives.  Messages beyond the initial heads that an earlier
 * run has copied are in `outside_ids`, and are skipped. */
static int
copy_new(struct copy *c)
{
    struct source_message m;
    uint64_t              before = c->out.published, missing = c->from.missing;
    int                   code = EXIT_OK, sent = EXIT_OK;
    stop_catch();
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "copying new messages, until Ctrl-C\n");
    while (code == EXIT_OK && stop_signal() == 0) {
        code = source_follow(&c->from);
        while (code == EXIT_OK && sent == EXIT_OK && source_next(&c->from, &m, &code))
            if (!is_copied(c, (struct id){m.stream, m.seq}))
                sent = target_put(&c->out, ++c->number, write_line(c, &m));
        code = sent != EXIT_OK ? sent : code != EXIT_OK ? code : target_flush(&c->out);
        if (c->from.missing > missing)
            fprintf(stderr,
                    "hearsay " NAME
                    ": messages that were removed or lost before they could be read: %llu\n",
                    (unsigned long long)(c->from.missing - missing));
        missing = c->from.missing;
    }
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "%llu new messages copied\n",
                (unsigned long long)(c->out.published - before));
    return code;
}

/* ---- both brokers ---- */

/* Opens the broker that the option named `option` gives, and logs in with the file from the option
 * named `login`.  On failure, it prints the reason and returns NULL. */
static struct hearsay *
open_broker(const struct options *o, const char *option, const char *login)
{
    struct broker_address address;
    struct credentials    c;
    char                  text[BROKER_ADDRESS_TEXT_BYTES];
    const char           *url = options_text(o, option), *file = options_text(o, login);
    const char           *why = url ? broker_address_parse(str_of(url), &address) : "it is missing";
    struct hearsay       *h   = why ? NULL : hearsay_open(broker_address_text(&address, text));
    if (!h) {
        fprintf(stderr, "hearsay " NAME ": --%s %s: %s (hearsay " NAME " --help)\n", option,
                url ? url : "URL", why ? why : "that is not a broker");
        return NULL;
    }
    if (address.tls)
        hearsay_set_tls(h, options_text(o, "cafile"));
    bool ok = !file || (credentials_read_file(&c, file, login, NAME) &&
                        hearsay_set_login(h, c.user, c.password) == HEARSAY_OK);
    if (file)
        explicit_bzero(&c, sizeof c);
    if (ok)
        return h;
    hearsay_close(h);
    return NULL;
}

static int
compare_sums(const struct copy *c)
{
    const struct sum *a = &c->originals, *b = &c->copies;
    bool              same = a->count == b->count && a->high == b->high && a->low == b->low;
    if (c->from.missing > 0)
        fprintf(stderr,
                "hearsay " NAME ": messages that were removed or lost before they could be read: "
                "%llu\n",
                (unsigned long long)c->from.missing);
    if (!same) {
        fprintf(stderr,
                "hearsay " NAME ": --from has %llu messages, and --to has copies of %llu%s; look "
                "for refused messages above, and for rules of --to that remove or do not store "
                "messages\n",
                (unsigned long long)a->count, (unsigned long long)b->count,
                a->count == b->count ? " with other contents" : "");
        return EXIT_ERROR;
    }
    if (c->duplicates > 0)
        fprintf(stderr, "hearsay " NAME ": messages that --to has twice: %llu\n",
                (unsigned long long)c->duplicates);
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "%llu copied now; %llu messages are the same at both (digest %016llx)\n",
                (unsigned long long)c->out.published, (unsigned long long)a->count,
                (unsigned long long)(a->high ^ a->low));
    return c->out.failed > 0 ? EXIT_ERROR : EXIT_OK;
}

static int
run_once(struct copy *c, struct hearsay *from, struct hearsay *to)
{
    struct option_value same = {0}; /* read the same topics at the new cluster */
    int                 code = source_open(&c->from, NAME, from, options_value(c->o, "topic"));
    for (unsigned i = 0; i < c->from.filter_count; i++)
        same.text[same.count++] = c->from.filter[i];
    if (code == EXIT_OK)
        code = source_open(&c->to, NAME, to, &same);
    if (code == EXIT_OK && c->from.stream_count > 0 &&
        source_stream(&c->to, c->from.stream[0].id)) {
        fprintf(stderr, "hearsay " NAME ": --from and --to are of one cluster, where each broker "
                        "has all messages\n");
        return EXIT_USAGE;
    }
    c->has_begun   = code == EXIT_OK;
    c->copied_bits = mem_new((c->from.stream_count + 1) * sizeof *c->copied_bits);
    if (code == EXIT_OK)
        code = read_earlier_copies(c);
    if (code == EXIT_OK)
        code = copy_all(c);
    if (code == EXIT_OK)
        code = source_extend(&c->to);
    if (code == EXIT_OK)
        code = read_copies(c, "comparing");
    if (code == EXIT_OK)
        copy_history_advise(c->o, from, to, c->first_time);
    int verdict = code == EXIT_OK ? compare_sums(c) : code;
    if (code == EXIT_OK && options_flag(c->o, "follow"))
        code = copy_new(c);
    c->is_interrupted = code != EXIT_OK;
    return code != EXIT_OK ? code : c->out.failed > 0 ? EXIT_ERROR : verdict;
}

static void
free_copy(struct copy *c)
{
    size_t streams = c->from.stream_count;
    source_close(&c->from);
    source_close(&c->to);
    target_fini(&c->out);
    buf_fini(&c->line);
    buf_fini(&c->text);
    for (size_t i = 0; c->copied_bits && i < streams; i++)
        mem_free(c->copied_bits[i]);
    mem_free(c->copied_bits);
    mem_free(c->outside_ids);
}

/* Runs the copy; with --follow, it starts over after each failure.  Only the new cluster knows
 * which copies were stored before a failure, so each attempt reads it again. */
static int
run_until_done(const struct options *o, struct hearsay *from, struct hearsay *to)
{
    enum { AGAIN_MS = 2000 };
    for (bool has_begun = false;; poll(NULL, 0, AGAIN_MS)) {
        struct copy c = {.o = o};
        target_init(&c.out, NAME, to, "message");
        buf_init(&c.line, 0);
        buf_init(&c.text, 0);
        int code  = run_once(&c, from, to);
        has_begun = has_begun || c.has_begun;
        free_copy(&c);
        if (!c.is_interrupted)
            return code;
        bool goes_on = has_begun && options_flag(o, "follow") && stop_signal() == 0;
        fprintf(stderr, "hearsay " NAME ": %s\n",
                goes_on ? "trying again in 2 s" : "stopped; run it again to continue");
        if (!goes_on)
            return code;
    }
}

/* As open_broker(), but --data or --config stands for an option that is left out. */
static struct hearsay *
open_side(const struct options *o, const char *option, const char *login)
{
    struct found_broker found = {.by = FOUND_BY_FOLDER};
    if (options_text(o, option) || !options_text(o, "data"))
        return open_broker(o, option, login);
    snprintf(found.folder, sizeof found.folder, "%s", options_text(o, "data"));
    return find_broker_open(o, &found);
}

int
cli_copy(int argc, char **argv)
{
    struct options  o;
    struct hearsay *to   = NULL;
    int             code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (!find_broker_folder(&o))
        return EXIT_USAGE;
    if (options_text(&o, "data") && !options_text(&o, "from") == !options_text(&o, "to")) {
        cli_sayf(
            &o, "--data or --config names one broker; name the other with either --from or --to\n");
        return EXIT_USAGE;
    }
    struct hearsay *from = open_side(&o, "from", "from-credentials");
    if (from)
        to = open_side(&o, "to", "to-credentials");
    code = to ? run_until_done(&o, from, to) : EXIT_USAGE;
    hearsay_close(to);
    hearsay_close(from);
    return code;
}
