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
 *   4. With --move, hand the groups over (move.h).
 *   5. With --follow, keep copying new messages until a signal arrives.
 *   6. With --move, carry the delayed messages.  Until then, a publisher can still cancel one at
 *      the old cluster. */
#include "base/check.h"
#include "base/hash.h"
#include "base/instant.h"
#include "base/mem.h"
#include "base/size.h"
#include "cli/cli.h"
#include "cli/args/broker_address.h"
#include "cli/print/progress.h"
#include "cli/data/copy_history.h"
#include "cli/data/copy_line.h"
#include "cli/data/left_behind.h"
#include "cli/data/move.h"
#include "cli/data/source.h"
#include "cli/find_broker.h"
#include "cli/stop.h"
#include "cli/data/target.h"
#include "core/types/vector.h"
#include "io/clock.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME "copy"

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
    {"move", OPTION_FLAG, NULL, "",
     "also carry users, work groups and delayed messages, and pause the old groups"},
    {"follow", OPTION_FLAG, NULL, "", "keep copying new messages, until Ctrl-C"},
    {"quiet", OPTION_FLAG, NULL, "", "report only warnings and errors"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "",
    .about =
        "Copies all messages from one cluster to another, in the order of the broker's\n"
        "log, then reads them back and compares their number and contents. If it was\n"
        "interrupted, or to copy what was published since, run it again: it continues\n"
        "where it stopped. Run only one copy at a time.\n\n"
        "With --follow, the command keeps copying new messages until you stop it, and\n"
        "retries when a broker fails. Clients can then move over while both clusters\n"
        "run.\n\n"
        "With --move, it also carries the users with their secrets, the work groups with\n"
        "their unfinished jobs, the delayed messages, and each topic's last message.\n"
        "After the messages are copied, it pauses the old groups, waits for their\n"
        "running jobs, and starts the new groups. It needs an administrator at both\n"
        "brokers.\n\n"
        "The statistics stay behind, and the command says how to move them.\n\n"
        "Copies get new ids and times. Their meta has the old ones, under the keys\n" TARGET_COPY_OF
        " and " COPY_TIME ".",
    .examples = "  hearsay copy --from http://old:3000 --to http://new:3000\n"
                "  hearsay copy --from http://old:3000 --from-credentials old.txt \\\n"
                "      --to http://new:3000 --to-credentials new.txt --move --follow\n",
    CLI_ROWS(rows),
};

struct id {
    uint64_t stream, seq;
};
/* A checksum of a set of messages that does not depend on their order: the count, and the sums of
 * both halves of their 128-bit hashes. */
struct sum {
    uint64_t count, high, low;
    uint64_t expiring; /* further messages, which have a lifetime */
};

struct copy {
    const struct options *o;
    struct source         from, to;
    struct target         out;
    struct progress       progress;
    struct move          *move; /* outlives a failed attempt */
    struct key_fate       keys;
    struct vector         reached; /* the messages that this run has read from --from */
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

/* A message with a lifetime may expire between the reads of the two clusters, so its receipt has to
 * do. */
static void
add_sum(struct copy *c, struct sum *sum, const struct source_message *m)
{
    uint64_t half[2];
    if (copy_line_expires(&m->view)) {
        sum->expiring++;
        return;
    }
    const struct hash128 hash = copy_line_hash(&c->text, &m->view);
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

/* A dead letter and a retried job have the `meta` of the copy from which they stem. */
static bool
is_made_by_group(struct str topic)
{
    return str_starts(topic, STR("$dead/")) || str_starts(topic, STR("$again/"));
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
        c->duplicates += !is_made_by_group(view_raw(&m->view, "topic"));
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
    struct mark           id;
    uint64_t              count = 0;
    int                   code;
    progress_init(&c->progress, !options_flag(c->o, "quiet"));
    while (source_next(&c->to, &m, &code)) {
        progress_share(&c->progress, activity, ++count, c->to.expected);
        if (copy_line_find_id(&m.view, TARGET_COPY_OF, &id))
            count_copy(c, (struct id){id.stream, id.seq}, &m);
        if (options_flag(c->o, "move"))
            move_note_delayed(c->move, &m.view);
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

/* A delayed message that has been carried is published in both clusters.  The notes of an earlier
 * move would replace those of this one.  A copy that has been removed from --to would be a new job
 * there; but other topics with `$` may have been outside the filters of the earlier run. */
static bool
is_left_out(struct copy *c, const struct source_message *m)
{
    const struct str topic = view_raw(&m->view, "topic");
    if (!options_flag(c->o, "move"))
        return false;
    const bool was_copied = vector_has(&c->move->record.copied, (struct mark){m->stream, m->seq}) &&
                            (!str_starts(topic, STR("$")) || is_made_by_group(topic));
    return str_starts(topic, STR(MOVE_NOTES)) ||
           ((was_copied || move_has_carried(c->move, &m->view)) &&
            !is_copied(c, (struct id){m->stream, m->seq}));
}

static int
copy_message(struct copy *c, const struct source_message *m)
{
    /* A retained or last message may be newer than the next ones of the log. */
    const struct source_stream *stream = source_stream(&c->from, m->stream);
    if (c->from.state == SOURCE_LOG || (stream && m->seq <= stream->floor))
        (void)!vector_raise(&c->reached, (struct mark){m->stream, m->seq});
    if (is_copied(c, (struct id){m->stream, m->seq}) || is_left_out(c, m))
        return EXIT_OK;
    if (options_flag(c->o, "move"))
        move_note_delayed(c->move, &m->view);
    if (view_get(&m->view, "key_hash"))
        left_behind_warn_of_keys(c->o, &c->keys);
    return target_put(&c->out, ++c->number,
                      copy_line_write(&c->line, &m->view, wall_now(), c->keys.copies_keep_hash));
}

static int
copy_all(struct copy *c)
{
    struct source_message m;
    uint64_t              count = 0;
    int                   code, sent = EXIT_OK;
    progress_init(&c->progress, !options_flag(c->o, "quiet"));
    while (sent == EXIT_OK && source_next(&c->from, &m, &code)) {
        if (source_has(&c->from, m.stream, m.seq) && !is_left_out(c, &m))
            add_sum(c, &c->originals, &m);
        sent = copy_message(c, &m);
        progress_share(&c->progress, "copying", ++count, c->from.expected);
    }
    progress_clear(&c->progress);
    if (sent == EXIT_OK)
        sent = target_flush(&c->out);
    return sent != EXIT_OK ? sent : code;
}

/* Copies one page of new messages.  Messages beyond the
 * initial heads that an earlier run has copied are in `outside_ids`, and are skipped. */
static int
copy_next_page(struct copy *c)
{
    struct source_message m;
    const uint64_t        missing = c->from.missing;
    int                   code = source_follow(&c->from), sent = EXIT_OK;
    while (code == EXIT_OK && sent == EXIT_OK && source_next(&c->from, &m, &code))
        sent = copy_message(c, &m);
    code = sent != EXIT_OK ? sent : code != EXIT_OK ? code : target_flush(&c->out);
    if (c->from.missing > missing)
        cli_sayf(c->o, "messages that were removed or lost before they could be read: %llu\n",
                 (unsigned long long)(c->from.missing - missing));
    return code;
}

/* Copies the messages that the old cluster has by now, although more may keep coming, and records
 * how far the copy has got. */
static int
catch_up(struct copy *c)
{
    struct source present;
    int           code = source_open(&present, NAME, c->from.h, options_value(c->o, "topic"));
    for (bool is_done = false; code == EXIT_OK && !is_done;) {
        code    = copy_next_page(c);
        is_done = source_has_passed(&c->from, &present);
    }
    source_close(&present);
    if (code != EXIT_OK || c->out.failed > 0)
        return code;
    move_record_add_copied(&c->move->record, &c->reached);
    return move_record_save(&c->move->record, c->to.h);
}

/* Every job that is finished at --from has to have its copy before the new group hears of it. */
static int
hand_over_groups(struct copy *c)
{
    int code = move_stop_groups(c->move);
    if (code == EXIT_OK)
        code = catch_up(c);
    if (code == EXIT_OK && c->out.failed > 0)
        return EXIT_ERROR;
    return code == EXIT_OK ? move_start_groups(c->move, &c->from) : code;
}

/* Programs that still use --from may have added users and groups. */
static int
move_additions(struct copy *c)
{
    const int code = move_prepare(c->move);
    return code == EXIT_OK ? hand_over_groups(c) : code;
}

/* Copies new messages until a signal arrives.  A new group at --from is handed over soon, because
 * workers that have moved may create it at --to as well, and would then run the same jobs. */
static int
copy_new(struct copy *c)
{
    enum { LOOK_MS = 2000 };
    uint64_t    before  = c->out.published;
    struct mono look_at = mono_after(mono_now(), LOOK_MS);
    int         code    = EXIT_OK;
    stop_catch();
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "copying new messages, until Ctrl-C\n");
    while (code == EXIT_OK && stop_signal() == 0) {
        code = copy_next_page(c);
        if (code != EXIT_OK || !options_flag(c->o, "move") || !mono_reached(mono_now(), look_at))
            continue;
        if (move_finds_new_group(c->move))
            code = move_additions(c);
        look_at = mono_after(mono_now(), LOOK_MS);
    }
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "%llu new messages copied\n",
                (unsigned long long)(c->out.published - before));
    return code;
}

/* A delayed message that becomes due while the others are carried is in the log afterwards. */
static int
end_move(struct copy *c)
{
    int code = options_flag(c->o, "follow") ? move_additions(c) : EXIT_OK;
    if (code == EXIT_OK)
        code = move_carry_delayed(c->move);
    return code == EXIT_OK ? catch_up(c) : code;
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
                (unsigned long long)a->count + a->expiring,
                (unsigned long long)b->count + a->expiring,
                a->count == b->count ? " with other contents" : "");
        return EXIT_ERROR;
    }
    if (c->duplicates > 0)
        fprintf(stderr, "hearsay " NAME ": messages that --to has twice: %llu\n",
                (unsigned long long)c->duplicates);
    if (!options_flag(c->o, "quiet"))
        fprintf(stderr, "%llu copied now; %llu messages are the same at both (digest %016llx)\n",
                (unsigned long long)c->out.published, (unsigned long long)a->count + a->expiring,
                (unsigned long long)(a->high ^ a->low));
    return c->out.failed > 0 ? EXIT_ERROR : EXIT_OK;
}

static int
run_once(struct copy *c, struct hearsay *from, struct hearsay *to)
{
    struct option_value same  = {0}; /* read the same topics at the new cluster */
    const bool          moves = options_flag(c->o, "move"), follows = options_flag(c->o, "follow");
    int                 code = moves ? move_check_brokers(c->move) : EXIT_OK;
    if (code == EXIT_USAGE)
        return code;
    if (code == EXIT_OK)
        code = source_open(&c->from, NAME, from, options_value(c->o, "topic"));
    if (moves) { /* the first job may die, or be retried, while the copy runs */
        source_add_filter(&c->from, "$dead/#");
        source_add_filter(&c->from, "$again/#");
        source_add_last(&c->from);
    }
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
    if (code == EXIT_OK && moves)
        code = move_check_direction(c->move, &c->to);
    if (code == EXIT_OK && moves)
        code = move_prepare(c->move);
    if (code == EXIT_USAGE && moves)
        return code;
    c->has_begun = code == EXIT_OK;
    if (code == EXIT_OK)
        c->keys = left_behind_judge_keys(from, to);
    c->copied_bits = mem_new((c->from.stream_count + 1) * sizeof *c->copied_bits);
    if (code == EXIT_OK)
        code = read_earlier_copies(c);
    if (code == EXIT_OK)
        code = copy_all(c);
    if (code == EXIT_OK)
        code = source_extend(&c->to);
    if (code == EXIT_OK)
        code = read_copies(c, "comparing");
    if (code == EXIT_OK) {
        copy_history_advise(c->o, from, to, c->first_time);
        left_behind_name_state(c->o, from, moves);
    }
    int verdict = code == EXIT_OK ? compare_sums(c) : code;
    if (code == EXIT_OK && moves && verdict != EXIT_OK) {
        cli_sayf(c->o,
                 "the work groups and the delayed messages stay at --from until all messages "
                 "are copied: raise the limit of --to that refuses a message, such as NATS's "
                 "max_payload, or remove the message with 'hearsay delete', and move again\n");
        return verdict;
    }
    if (code == EXIT_OK && moves)
        code = hand_over_groups(c);
    if (code == EXIT_OK && follows)
        code = copy_new(c);
    if (code == EXIT_OK && moves)
        code = end_move(c);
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
    vector_fini(&c->reached);
}

/* Runs the copy; with --follow, it starts over after each failure.  Only the new cluster knows
 * which copies were stored before a failure, so each attempt reads it again. */
static int
run_until_done(const struct options *o, struct hearsay *from, struct hearsay *to, struct move *move)
{
    enum { AGAIN_MS = 2000 };
    for (bool has_begun = false;; poll(NULL, 0, AGAIN_MS)) {
        struct copy c = {.o = o, .move = move};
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
    if (options_flag(&o, "move") && options_value(&o, "topic")->count > 0) {
        cli_sayf(
            &o,
            "--move carries all work groups, which need all their messages: leave out --topic\n");
        return EXIT_USAGE;
    }
    struct hearsay *from = open_side(&o, "from", "from-credentials");
    if (from)
        to = open_side(&o, "to", "to-credentials");
    struct move move = {.o = &o, .from = from, .to = to};
    code             = to ? run_until_done(&o, from, to, &move) : EXIT_USAGE;
    move_fini(&move);
    hearsay_close(to);
    hearsay_close(from);
    return code;
}
