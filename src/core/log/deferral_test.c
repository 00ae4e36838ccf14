/* No batch is deferred that a crash or a slow disk could not afford. */
#include "core/log/deferral.h"

#include "tests/core_kit.h"

static struct deferral deferral;
static struct commits  commits;
static struct out      out;
static struct writer   writer;

static void
open_fixture(void)
{
    deferral    = (struct deferral){.interval_ms = 10000, .is_allowed = true};
    writer      = writer_of(7);
    writer.next = 2;
    commits_init(&commits);
    out_init(&out);
}

static void
close_fixture(void)
{
    commits_fini(&commits);
    out_fini(&out);
}

static bool
is_admitted(struct batch *b)
{
    bool is = deferral_admit(&deferral, &commits, &out, b);
    blob_drop(b);
    return is;
}

static void
answer_ceiling(enum err err)
{
    deferral_commit(&deferral, &commits, &out);
    const struct pending p = commits_take(&commits, commits.id_next - 1);
    assert_int_equal(p.commit.kind, COMMIT_CEILING);
    deferral_on_ceiling(&deferral, &p.commit, err);
}

/* A message would be visible with a stamp that the next process uses again. */
static void
test_only_stamps_below_the_stored_ceiling_are_deferred(void **state)
{
    (void)state;
    open_fixture();
    assert_false(is_admitted(write_one(&writer)));
    answer_ceiling(ERR_IO);
    assert_false(is_admitted(write_one(&writer)));
    answer_ceiling(ERR_OK);
    assert_true(is_admitted(write_one(&writer)));
    assert_int_equal(commits.count, 0);
    assert_true(
        is_admitted(write_batch(&writer, (struct writing){.lamport = deferral.ceiling - 1})));
    assert_false(is_admitted(write_one(&writer)));
    answer_ceiling(ERR_OK);
    assert_true(is_admitted(write_one(&writer)));
    close_fixture();
}

/* A subscriber would look on the disk for a digest that is not there yet. */
static void
test_a_digest_is_urgent(void **state)
{
    (void)state;
    open_fixture();
    deferral.ceiling = deferral.next_ceiling = CEILING_STEP;
    struct batch *large =
        write_batch(&writer, (struct writing){.body_n = BATCH_BODY_BYTES_MAX + 1});
    assert_false(is_admitted(batch_without_long(large)));
    assert_false(is_admitted(large));
    close_fixture();
}

/* Housekeeping would cause a commit within the interval, or commits would pile up without end. */
static void
test_the_number_of_commits_is_bounded(void **state)
{
    (void)state;
    const struct pending known = {.commit = {.kind = COMMIT_KNOWN}, .is_deferred = true};
    open_fixture();
    deferral.ceiling = deferral.next_ceiling = CEILING_STEP;
    for (uint32_t count = 1; count <= DEFERRED_COMMITS_MAX; count++) {
        commits_add(&commits, &out, &known);
        assert_int_equal(deferral_deadline(&deferral, &commits).ms,
                         count < DEFERRED_COMMITS_MAX / 2 ? deferral.interval_ms : 0);
    }
    assert_false(is_admitted(write_one(&writer)));
    close_fixture();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_stamps_below_the_stored_ceiling_are_deferred),
        cmocka_unit_test(test_a_digest_is_urgent),
        cmocka_unit_test(test_the_number_of_commits_is_bounded),
    };
    return cmocka_run_group_tests_name("deferral", tests, NULL, NULL);
}
