/* The broker's local state, from which it restores MQTT sessions after a restart. */
#include "tests/store_kit.h"

#include "core/types/types_local_state.h"
#include "io/portable.h"
#include "store/records/store_fallback.h"

static void
commit_notes(struct disk *d, const struct local_state *note, uint32_t count)
{
    struct buf bytes;
    buf_init(&bytes, 0);
    for (uint32_t i = 0; i < count; i++)
        local_state_add(&bytes, &note[i]);
    struct local_state_list *list = blob_new(sizeof *list + bytes.n);
    list->bytes                   = bytes.n;
    memcpy(list->at, buf_str(&bytes).p, bytes.n);
    buf_fini(&bytes);
    struct commit_result r;
    disk_commit(d, &(struct commit){.kind = COMMIT_NOTES, .notes = list}, 1, 1, &r);
    assert_int_equal(r.err, ERR_OK);
    blob_drop(list);
}

static void
write_down(void *ctx, struct str key, struct str body)
{
    char  *text = ctx;
    size_t n    = strlen(text);
    for (size_t i = 0; i < key.n; i++)
        snprintf(text + n++, 2, "%c", key.p[i] ? key.p[i] : '.');
    snprintf(text + n, 100 - n, "=%.*s ", STR_ARG(body));
}

static void
assert_notes(struct disk *d, const char *wanted)
{
    char text[100] = "";
    assert_int_equal(store_notes(d->s, write_down, text), ERR_OK);
    assert_string_equal(text, wanted);
}

/* Broken when a session comes back with filters that its client gave up, or not at all. */
static void
the_last_word_counts(void **state)
{
    struct disk d;
    (void)state;
    disk_open(&d, false);
    commit_notes(&d,
                 (struct local_state[]){{LOCAL_STATE_PUT, STR("a\0"), STR("1")},
                                        {LOCAL_STATE_PUT, STR("a\0x"), STR("2")},
                                        {LOCAL_STATE_PUT, STR("a\0xy"), STR("3")},
                                        {LOCAL_STATE_PUT, STR("ab\0"), STR("4")}},
                 4);
    commit_notes(&d,
                 (struct local_state[]){{LOCAL_STATE_PUT, STR("a\0"), STR("5")},
                                        {LOCAL_STATE_DROP, STR("a\0x"), STR("")}},
                 2);
    disk_stop(&d);
    disk_start(&d);
    assert_notes(&d, "a.=5 a.xy=3 ab.=4 ");
    commit_notes(&d,
                 (struct local_state[]){{LOCAL_STATE_DROP_ALL, STR("a\0"), STR("")},
                                        {LOCAL_STATE_PUT, STR("a\0z"), STR("6")}},
                 2);
    assert_notes(&d, "a.z=6 ab.=4 ");
    disk_close(&d);
}

/* Broken when a flipped bit gives a client another place in the log. */
static void
a_damaged_note_counts_as_none(void **state)
{
    struct disk d;
    (void)state;
    disk_open(&d, false);
    commit_notes(&d,
                 (struct local_state[]){{LOCAL_STATE_PUT, STR("a"), STR("1")},
                                        {LOCAL_STATE_PUT, STR("b"), STR("2")}},
                 2);
    disk_stop(&d);
    disk_execute(&d, "UPDATE notes SET body = x'33' WHERE key = x'61'");
    disk_start(&d);
    kit_quiet();
    assert_notes(&d, "b=2 ");
    disk_close(&d);
}

static void
commit_fallback(struct disk *d, const char *keys)
{
    struct buf bytes = {0};
    for (const char *key = keys; *key; key++)
        local_state_add(&bytes, &(struct local_state){.key = {(const uint8_t *)key, 1}});
    struct local_state_list *list = blob_new(sizeof *list + bytes.n);
    struct commit_result     r;
    uint8_t                 *to = list->at;
    list->bytes                 = bytes.n;
    list->fallback_room         = 1000;
    str_copy(&to, buf_str(&bytes));
    disk_commit(d, &(struct commit){.kind = COMMIT_NOTES, .notes = list}, 1, 1, &r);
    blob_drop(list);
    buf_fini(&bytes);
}

/* Broken when a shorter list keeps the end of a longer one, or damage to one key costs others. */
static void
the_fallback_file_has_its_last_keys(void **state)
{
    struct disk d;
    char        path[100], text[100] = "";
    (void)state;
    disk_open(&d, false);
    commit_fallback(&d, "abcd");
    commit_fallback(&d, "xyz");
    assert_notes(&d, "x= y= z= ");
    assert_true(fallback_read(d.dir, write_down, text));

    snprintf(path, sizeof path, "%s/fallback", d.dir);
    assert_true(portable_file_bytes(path) > 64000);
    FILE *f = fopen(path, "r+");
    assert_non_null(f);
    assert_int_equal(fseek(f, 65, SEEK_SET), 0);
    assert_int_equal(fputc('q', f), 'q');
    assert_int_equal(fclose(f), 0);
    assert_notes(&d, "x= z= ");
    assert_false(fallback_read(d.dir, write_down, text));

    commit_fallback(&d, "");
    assert_notes(&d, "");
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_word_counts),
        cmocka_unit_test(a_damaged_note_counts_as_none),
        cmocka_unit_test(the_fallback_file_has_its_last_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
