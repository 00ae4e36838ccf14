/* Random histories, after which the samples, rows and figures of each file have to equal those of a
 * plain list.  All numbers are sixteenths, so no sum depends on its order.  MODEL_SEEDS=1000 runs
 * more histories. */
#include "tests/long_test.h"
#include "tests/readings_kit.h"

#include "base/mem.h"

#include <stdlib.h>

enum {
    SITES_MAX = 3,
    TOPICS    = 2,
    FIELDS    = 3,
    STREAMS   = 3,
    NOTES_MAX = 400,
    ACTIONS   = 150,
    SEEDS     = 12
};
enum { BRIEF_DAYS = 3 };

static const char *const topics[] = {"a", "b"}, *const fields[] = {"x", "y", "z"};

/* A bare row has its own rules for points, deletions and peers, which blocks_test.c shows.  So a
 * history in which readings age and expire has none of the three. */
struct plot {
    uint32_t site_count;
    bool     has_points, has_deletions, has_ageing;
};

/* A published message. */
struct note {
    struct sample  sample;
    struct reading reading[FIELDS];
    const char    *topic;
    uint32_t       held_by; /* a bit for each site */
    bool           is_deleted;
};

struct model {
    struct plot plot;
    uint64_t    seed;
    struct prng random;
    struct site site[SITES_MAX];
    struct mark heads[STREAMS];
    struct note note[NOTES_MAX];
    size_t      count;
};

#define NOTES_EACH(n, m) for (struct note * (n) = (m)->note; (n) < (m)->note + (m)->count; (n)++)
#define EXPECT(m, condition) expect_at(m, condition, #condition, __LINE__)

static void
expect_at(const struct model *m, bool holds, const char *text, int line)
{
    if (!holds)
        fail_msg("seed %llu, line %d: %s", (unsigned long long)m->seed, line, text);
}

static int64_t
draw(struct model *m, int64_t below)
{
    return (int64_t)prng_below(&m->random, (uint64_t)below);
}

static struct note *
draw_note(struct model *m)
{
    return &m->note[draw(m, (int64_t)m->count)];
}

/* ---- what the list says ---- */

static bool
is_before(const struct sample *a, const struct sample *b)
{
    if (a->ms != b->ms)
        return a->ms < b->ms;
    return a->ns != b->ns ? a->ns < b->ns : a->lamport < b->lamport;
}

static const struct reading *
find_reading(const struct sample *s, struct str field)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (str_eq(s->reading[i].field, field))
            return &s->reading[i];
    return NULL;
}

static void
list_expected(struct model *m, uint32_t site, const char *topic, struct samples *list)
{
    NOTES_EACH(n, m)
    {
        if (n->topic != topic || n->is_deleted || !(n->held_by >> site & 1))
            continue;
        samples_add(list, &n->sample);
        const struct sample copy = list->at[list->count - 1];
        for (size_t i = list->count - 1; i > 0 && is_before(&copy, &list->at[i - 1]); i--) {
            list->at[i]     = list->at[i - 1];
            list->at[i - 1] = copy;
        }
    }
    for (size_t i = 0; i < list->count; i++)
        for (const struct sample *s = &list->at[i], *later = s + 1; later < list->at + list->count;
             later++)
            for (uint32_t k = 0; k < s->count; k++)
                s->reading[k].is_hidden |= later->is_point && later->ms == s->ms &&
                                           later->ns == s->ns &&
                                           find_reading(later, s->reading[k].field);
}

static bool
may_be_gone(const struct site *f, const struct sample *s)
{
    return (s->expires_ms != 0 && s->expires_ms <= f->now.wall.ms) ||
           time_max(s->ms, s->message_ms) < f->now.wall.ms - (int64_t)f->settings.readings_ms;
}

/* The columns of a row, as check_rows() selects them.  The figures begin with FIRST. */
enum {
    COUNT,
    LOWEST,
    HIGHEST,
    SUM,
    LAST,
    LAST_AGE,
    FIRST,
    FIRST_AGE,
    AREA,
    COVERED,
    ENDED,
    HAS_RUNS,
    COLUMNS
};

static void
add_number(double row[COLUMNS], double value, double age)
{
    if (row[COUNT]++ == 0) {
        row[LOWEST] = row[HIGHEST] = row[FIRST] = row[LAST] = value;
        row[FIRST_AGE]                                      = age;
    }
    row[LOWEST]   = value < row[LOWEST] ? value : row[LOWEST];
    row[HIGHEST]  = value > row[HIGHEST] ? value : row[HIGHEST];
    row[HAS_RUNS] = 1;
    row[SUM] += value;
    row[LAST]     = value;
    row[LAST_AGE] = age;
}

/* Returns false if the row may be bare. */
static bool
compute_row(const struct site *f, const struct samples *list, struct str field, struct span times,
            double row[COLUMNS])
{
    bool is_whole = true;
    for (size_t i = 0; i < list->count; i++) {
        const struct sample  *s = &list->at[i];
        const struct reading *r = span_has(times, s->ms) ? find_reading(s, field) : NULL;
        if (!r || r->is_hidden)
            continue;
        double age  = (double)(times.until - 1 - s->ms);
        double held = row[COUNT] > 0 && row[ENDED] == 0 ? row[LAST_AGE] - age : 0;
        row[AREA] += held * row[LAST];
        row[COVERED] += held;
        row[ENDED] = r->kind == READING_TEXT;
        if (r->kind != READING_TEXT)
            add_number(row, reading_number(r), age);
        is_whole &= !may_be_gone(f, s);
    }
    return is_whole;
}

/* ---- comparing ---- */

static void
check_sample(struct model *m, const struct sample *s, const struct sample *found)
{
    EXPECT(m, sample_compare(s, found) == 0 && s->count == found->count);
    EXPECT(m, s->message_ms == found->message_ms && s->expires_ms == found->expires_ms);
    EXPECT(m, s->is_point == found->is_point);
    for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
        const struct reading *other = find_reading(found, r->field);
        EXPECT(m, other && other->kind == r->kind && other->is_hidden == r->is_hidden &&
                      (r->kind == READING_TEXT ? str_eq(r->text, other->text)
                                               : r->integer == other->integer));
    }
}

static void
check_samples(struct model *m, uint32_t site, const char *topic, struct span times)
{
    struct samples expected = {0}, found = {0};
    size_t         at = 0;
    list_expected(m, site, topic, &expected);
    site_scan(&m->site[site], topic, times, &found);
    for (size_t i = 0; i < expected.count; i++) {
        const struct sample *s = &expected.at[i];
        if (!span_has(times, s->ms))
            continue;
        if (at < found.count && found.at[at].lamport == s->lamport)
            check_sample(m, s, &found.at[at++]);
        else
            EXPECT(m, may_be_gone(&m->site[site], s));
    }
    EXPECT(m, at == found.count);
    samples_fini(&expected);
    samples_fini(&found);
}

#define OF_SERIES " JOIN statistics_series ON id = series WHERE topic = ?1 AND field = ?2"

static void
check_rows(struct model *m, struct site *f, const char *topic, struct str field,
           enum row_table table)
{
    static const char *const texts[] = {
        "SELECT step, count, min, max, sum, last, last_age FROM statistics_steps" OF_SERIES,
        "SELECT day * 24 + hour, count, min, max, sum, last, last_age, ifnull(first, last), "
        "ifnull(first_age, last_age), area, covered_ms, has_ended, runs NOT NULL "
        "FROM statistics_hours" OF_SERIES};
    struct samples list         = {0};
    double         all[COLUMNS] = {0};
    sqlite3_stmt  *q;
    list_expected(m, (uint32_t)(f - m->site), topic, &list);
    compute_row(f, &list, field,
                (struct span){table == STEPS ? f->st->state.steps_from_ms : 0, FAR_MS}, all);
    assert_int_equal(sqlite3_prepare_v2(f->st->db, texts[table], -1, &q, NULL), SQLITE_OK);
    keeper_bind_text(q, 1, str_of(topic));
    keeper_bind_text(q, 2, field);
    while (sqlite3_step(q) == SQLITE_ROW) {
        double row[COLUMNS] = {0};
        bool   is_whole =
            compute_row(f, &list, field, row_span(table, sqlite3_column_int64(q, 0)), row);
        for (int i = 0; i < (is_whole && table == HOURS ? COLUMNS : FIRST); i++)
            if (sqlite3_column_double(q, i + 1) != row[i])
                fail_msg("seed %llu: row %lld of %s#%.*s has %s = %g instead of %g",
                         (unsigned long long)m->seed, sqlite3_column_int64(q, 0), topic,
                         STR_ARG(field), sqlite3_column_name(q, i + 1),
                         sqlite3_column_double(q, i + 1), row[i]);
        all[COUNT] -= row[COUNT];
    }
    EXPECT(m, all[COUNT] == 0);
    sqlite3_finalize(q);
    samples_fini(&list);
}

static void
pass_time(struct model *m, int64_t ms)
{
    for (uint32_t i = 0; i < m->plot.site_count; i++)
        site_wait(&m->site[i], ms);
}

/* The hours first have to end, and to get their figures. */
static void
check_files(struct model *m)
{
    pass_time(m, 2 * HOUR_MS);
    for (uint32_t site = 0; site < m->plot.site_count; site++) {
        struct site *f = &m->site[site];
        int64_t bytes  = site_query(f, "SELECT total(length(data) + 64) FROM statistics_blocks");
        EXPECT(m, bytes == (int64_t)statistics_status(f->st).block_bytes);
        EXPECT(m, site_query(f, "SELECT ifnull(min(expires_ms), 1e15) FROM statistics_blocks") >
                      f->now.wall.ms);
        for (int t = 0; t < TOPICS; t++) {
            check_samples(m, site, topics[t], SPAN_ALL);
            for (int i = 0; i < FIELDS * ROW_TABLES; i++)
                check_rows(m, f, topics[t], str_of(fields[i % FIELDS]),
                           (enum row_table)(i / FIELDS));
        }
    }
}

/* ---- actions ---- */

/* Readings crowd together, so that they share their rows and even their times. */
static int64_t
draw_time(struct model *m, int64_t now_ms)
{
    static const int64_t delays[] = {1, STEP_MS, 3 * HOUR_MS, 2 * DAY_MS, 9 * DAY_MS};
    if (m->count == 0 || draw(m, 3) == 0)
        return now_ms + STEP_MS - draw(m, delays[draw(m, 5)]);
    int64_t ms = time_max(draw_note(m)->sample.ms, now_ms - 29 * DAY_MS);
    return draw(m, 2) ? ms : ms - draw(m, 2 * STEP_MS);
}

static struct note *
publish(struct model *m)
{
    struct note   *n    = &m->note[m->count];
    struct sample *s    = &n->sample;
    struct mark   *head = &m->heads[draw(m, STREAMS)];
    head->seq += draw(m, 10) == 0 ? 700 : 1;
    *s          = (struct sample){.id         = *head,
                                  .lamport    = m->count + 1,
                                  .message_ms = m->site->now.wall.ms,
                                  .reading    = n->reading};
    n->topic    = topics[draw(m, TOPICS)];
    s->ms       = draw_time(m, s->message_ms);
    s->is_point = m->plot.has_points && draw(m, 3) == 0;
    s->ns       = s->is_point && draw(m, 5) == 0;
    if (m->plot.has_ageing) { /* a bare row cannot tell the order of two readings with one time */
        s->ms         = time_floor(s->ms, NOTES_MAX) + (int64_t)m->count;
        s->expires_ms = draw(m, 5) == 0 ? s->message_ms + 1000 * (1 + draw(m, 20000)) : 0;
    }
    for (int64_t i = 0, chosen = 1 + draw(m, (1 << FIELDS) - 1); i < FIELDS; i++) {
        struct reading r = {str_of(fields[i]), .number = (double)(draw(m, 2000) - 500) / 16};
        if (draw(m, 4) == 0)
            r = (struct reading){r.field, .text = draw(m, 2) ? STR("heat") : STR("unavailable"),
                                 .kind = READING_TEXT};
        else if (s->is_point && draw(m, 2))
            r = (struct reading){r.field, .integer = draw(m, 100), .kind = READING_INTEGER};
        if (chosen >> i & 1)
            n->reading[s->count++] = r;
    }
    m->count++;
    return n;
}

static void
deliver(struct model *m, uint32_t site, struct note *n)
{
    site_count(&m->site[site], n->topic, &n->sample);
    n->held_by |= 1U << site;
}

/* The log has the messages that were not committed. */
static void
crash(struct model *m, uint32_t site)
{
    site_roll_back(&m->site[site]);
    NOTES_EACH(n, m)
    if (n->held_by >> site & 1 &&
        (m->plot.site_count > 1 || !ids_meet(&m->site[site].st->seen, id_range_of(n->sample.id))))
        deliver(m, site, n);
}

static void
delete_some(struct model *m)
{
    const struct note *chosen = draw_note(m);
    int64_t            kind   = draw(m, 8);
    struct deletion    d      = {
                (uint64_t)draw(m, INT64_MAX), m->site->now.wall, DELETION_ANY_TIME, STR(""),
                &chosen->sample.id,           .mark_count = 1};
    if (kind < 3) {
        d.filter     = kind == 1 ? STR("+") : str_of(chosen->topic);
        d.before.ms  = kind == 0 ? d.before.ms : chosen->sample.ms;
        d.marks      = m->heads;
        d.mark_count = STREAMS;
    }
    NOTES_EACH(n, m)
    n->is_deleted |= kind >= 3
                         ? n == chosen
                         : (kind == 1 || n->topic == chosen->topic) &&
                               (n->sample.ms < d.before.ms || n->sample.message_ms < d.before.ms);
    for (uint32_t site = 0; site < m->plot.site_count; site++) {
        site_delete(&m->site[site], &d);
        for (int64_t steps = draw(m, 4); steps > 0; steps--)
            site_step(&m->site[site]);
        if (draw(m, 2))
            site_commit(&m->site[site]);
        if (draw(m, 2))
            crash(m, site);
    }
    pass_time(m, 0);
}

/* The link has a checksum for the rest of a frame, so only its last block is garbled. */
static void
carry_badly(struct site *asker, struct site *peer, struct str question, void *model)
{
    struct buf answer = {0};
    int64_t    fault  = draw(model, 12);
    uint64_t   number, type = 0;
    struct str bookmark;
    statistics_answer(peer->st, question, &(struct vector){0}, &answer);
    struct str page = buf_str(&answer);
    assert_true(varint_take(&page, &number) && varint_take(&page, &type) &&
                varint_take_text(&page, &bookmark));
    if (fault == 0 && type != 0 && page.n > 0)
        answer.p[answer.n - 1 - (size_t)draw(model, 12)] ^= 4;
    answer.n -= fault == 1;
    for (int i = fault == 2; i < 1 + (fault == 3); i++)
        statistics_take_answer(asker->st, peer->settings.nonce, buf_str(&answer));
    if (fault == 4)
        carry_faithfully(asker, peer, question, NULL);
    if (fault == 5 && draw(model, 2))
        site_roll_back(draw(model, 2) ? asker : peer);
    buf_fini(&answer);
}

/* Each message is at some site by then, as it is at the broker that has accepted it. */
static void
fetch(struct model *m, uint32_t site)
{
    NOTES_EACH(n, m)
    if (n->held_by == 0)
        deliver(m, (uint32_t)draw(m, m->plot.site_count), n);
    for (uint32_t i = 0; i < m->plot.site_count; i++)
        site_commit(&m->site[i]);
    site_fetch(&m->site[site], m->site, m->plot.site_count, carry_badly, m);
    EXPECT(m, statistics_status(m->site[site].st).hole_messages == 0);
    NOTES_EACH(n, m)
    n->held_by |= 1U << site;
}

static void
act(struct model *m)
{
    static const int64_t waits[] = {STEP_MS, HOUR_MS, HOUR_MS, 2 * DAY_MS};
    uint32_t             site    = (uint32_t)draw(m, m->plot.site_count);
    int64_t              ms = draw_note(m)->sample.ms, action = draw(m, 100);
    if (action < 35)
        deliver(m, site, publish(m));
    else if (action < 50)
        publish(m);
    else if (action < 70)
        deliver(m, site, draw_note(m));
    else if (action < 78)
        pass_time(m, draw(m, waits[draw(m, 4)]));
    else if (action < 82)
        site_commit(&m->site[site]);
    else if (action < 83)
        site_restart(&m->site[site]);
    else if (action < 85)
        crash(m, site);
    else if (action < 88 && m->plot.has_deletions)
        delete_some(m);
    else if (action < 90 && m->plot.site_count > 1)
        fetch(m, site);
    else if (action < 98)
        check_samples(m, site, topics[action % TOPICS],
                      (struct span){ms, ms + 1 + draw(m, 2 * DAY_MS)});
    else
        check_files(m);
}

static void
run_history(struct model *m)
{
    for (uint64_t i = 0; i < STREAMS; i++)
        m->heads[i] = (struct mark){i + 1, 1};
    for (uint32_t i = 0; i < m->plot.site_count; i++)
        site_open(&m->site[i], m->plot.has_ageing ? BRIEF_DAYS : 400);
    publish(m);
    for (int i = 0; i < ACTIONS; i++)
        act(m);
    for (uint32_t i = 0; i < m->plot.site_count; i++)
        fetch(m, i);
    check_files(m);
    pass_time(m, 27 * DAY_MS);
    check_files(m);
    for (struct site *f = m->site; f < m->site + m->plot.site_count; f++) {
        EXPECT(
            m,
            site_query(
                f, "SELECT count(*) FROM statistics_blocks GROUP BY day, topic ORDER BY 1 DESC") <=
                (m->plot.has_ageing ? 0 : 1));
        site_close(f);
    }
}

static void
run_histories(struct plot plot)
{
    const char *seeds = getenv("MODEL_SEEDS");
    for (uint64_t seed = 1; seed <= (seeds ? strtoull(seeds, NULL, 10) : SEEDS); seed++) {
        struct model *m = mem_new(sizeof *m);
        m->plot         = plot;
        m->seed = m->random.state = seed;
        run_history(m);
        mem_free(m);
    }
}

/* Broken if a late or repeated message, a crash or a merge lost a reading, or left a wrong figure.
 */
static void
messages_count_once_in_any_order(void **state)
{
    (void)state;
    run_histories((struct plot){.site_count = 1});
}

/* Broken if the order of arrival decided which reading a point hides. */
static void
points_replace_in_any_order(void **state)
{
    (void)state;
    run_histories((struct plot){1, .has_points = true});
}

/* Broken if a deletion took too much or too little, or if a deleted point went on hiding. */
static void
deletions_remove_exactly_their_readings(void **state)
{
    (void)state;
    run_histories((struct plot){1, .has_points = true, .has_deletions = true});
}

/* Broken if a reading left too early or never, or took its rows along. */
static void
rows_outlast_old_and_expired_readings(void **state)
{
    (void)state;
    run_histories((struct plot){1, .has_ageing = true});
}

/* Broken if a lost, repeated or garbled frame, or a crash during a pass, cost a reading. */
static void
two_files_end_with_all_readings(void **state)
{
    (void)state;
    run_histories((struct plot){.site_count = 2});
}

/* Broken if one member's answer closed the hole, or if a peer brought a deleted reading back. */
LONG_TEST(three_files_agree_on_points_and_deletions);
static void
three_files_agree_on_points_and_deletions(void **state)
{
    (void)state;
    run_histories((struct plot){3, .has_points = true, .has_deletions = true});
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_count_once_in_any_order),
        cmocka_unit_test(points_replace_in_any_order),
        cmocka_unit_test(deletions_remove_exactly_their_readings),
        cmocka_unit_test(rows_outlast_old_and_expired_readings),
        cmocka_unit_test(two_files_end_with_all_readings),
        cmocka_unit_test(three_files_agree_on_points_and_deletions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
