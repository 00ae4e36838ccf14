#include "history/server/renaming.h"

#include "base/blob.h"
#include "base/digits.h"
#include "base/mem.h"
#include "base/when.h"
#include "core/types/types_text.h"
#include "history/server/renames.h"
#include "front/users.h"
#include "server/embedded/embedded.h"
#include "history/state.h"

#include <stdio.h>

enum {
    RECORDS_MAX = 16 * RENAMES_MAX, /* including those of undone renames */
    KEY_BYTES   = sizeof METER_RECORDS + DIGITS_HEX64,
};

struct rename_record {
    uint64_t      lamport;
    struct mark   mark;
    bool          is_valid; /* false if the rename is undone, or the declaration is withdrawn */
    struct rename rename;   /* its texts follow the struct */
};

static struct str
write_key(const char *prefix, struct series_name from, char key[KEY_BYTES])
{
    struct buf name = {0};
    series_name_write(from, &name);
    snprintf(key, KEY_BYTES, "%s%016llx", prefix, (unsigned long long)hash64(buf_str(&name)));
    buf_fini(&name);
    return str_of(key);
}

static bool
parse_names(const char *prefix, struct str key, struct str *body, struct rename *r)
{
    char expected[KEY_BYTES];
    return !series_name_parse(str_take_until(body, '\n'), &r->from) &&
           !series_name_parse(str_take_until(body, '\n'), &r->to) &&
           !r->from.field.p == !r->to.field.p && str_eq(key, write_key(prefix, r->from, expected));
}

static bool
parse_rename(struct str key, struct str body, struct rename *r)
{
    struct wall until    = {0};
    bool        is_valid = parse_names(RENAME_RECORDS, key, &body, r) &&
                    when_parse(str_take_until(&body, '\n'), until, &until) &&
                    (body.n == 0 || rename_parse_factor(body, &r->factor));
    r->until_ms = until.ms;
    return is_valid;
}

static bool
is_newer(const struct record *r, const struct rename_record *old)
{
    if (r->lamport != old->lamport)
        return r->lamport > old->lamport;
    return r->mark.stream != old->mark.stream ? r->mark.stream > old->mark.stream
                                              : r->mark.seq > old->mark.seq;
}

void
renaming_on_record(void *server, const struct record *r)
{
    struct renaming      *x              = &((struct server *)server)->history->renaming;
    bool                  is_declaration = str_starts(r->key, STR(METER_RECORDS));
    struct map           *records        = is_declaration ? &x->declarations : &x->records;
    struct rename_record *old            = map_get(records, hash64(r->key));
    if (old && !is_newer(r, old))
        return;
    struct rename_record *fresh = mem_new(sizeof *fresh + r->body.n);
    uint8_t              *text  = (uint8_t *)(fresh + 1);
    *fresh          = (struct rename_record){r->lamport, r->mark, .rename.made = r->wall};
    struct str body = r->body.n > 0 ? str_copy(&text, r->body) : STR("");
    fresh->is_valid = is_declaration ? parse_names(METER_RECORDS, r->key, &body, &fresh->rename)
                                     : parse_rename(r->key, body, &fresh->rename);
    if (old)
        map_remove(records, hash64(r->key), old);
    mem_free(old);
    map_add(records, hash64(r->key), fresh);
    blob_drop(x->renames);
    x->renames = NULL;
}

enum err
renaming_open(struct server *s, struct buf *problem)
{
    enum err e = store_promises_each(server_store(s), STR(RENAME_RECORDS), renaming_on_record, s);
    if (e == ERR_OK || e == ERR_CORRUPT) /* a broker replaces a corrupt file only if it runs */
        return ERR_OK;
    buf_sayf(problem, "the renames in '%s' cannot be read: %s. Check the disk", s->data_dir,
             err_text(e));
    return e;
}

static void
free_records(struct map *records)
{
    size_t at = 0;
    for (struct rename_record *r; (r = map_next(records, &at));)
        mem_free(r);
    map_fini(records);
}

void
renaming_fini(struct renaming *x)
{
    free_records(&x->records);
    free_records(&x->declarations);
    blob_drop(x->renames);
}

/* ---- the calls of history/server/renames.h ---- */

static bool
is_declared_same_meter(const struct renaming *x, const struct rename_record *r)
{
    char                        key[KEY_BYTES];
    const struct rename_record *declared =
        map_get(&x->declarations, hash64(write_key(METER_RECORDS, r->rename.from, key)));
    return declared && declared->is_valid && declared->lamport > r->lamport &&
           series_names_are_equal(declared->rename.to, r->rename.to);
}

struct renames *
server_renames(struct server *s)
{
    struct renaming *x     = &s->history->renaming;
    uint32_t         count = 0;
    size_t           at    = 0;
    if (x->renames || x->records.count == 0)
        return x->renames;
    struct rename *list = mem_new(x->records.count * sizeof *list);
    for (const struct rename_record *r; (r = map_next(&x->records, &at));)
        if (r->is_valid) {
            list[count]                 = r->rename;
            list[count++].is_same_meter = is_declared_same_meter(x, r);
        }
    x->renames = renames_new(list, count);
    mem_free(list);
    return x->renames;
}

const char *
server_check_rename(struct server *s, const struct rename *r)
{
    const struct map *records = &s->history->renaming.records;
    char              key[KEY_BYTES];
    if (records->count >= RECORDS_MAX &&
        !map_get(records, hash64(write_key(RENAME_RECORDS, r->from, key))))
        return "16384 different names have been renamed, which is the limit: export the old "
               "readings, and import them under the new name";
    return renames_check(server_renames(s), r);
}

enum err
server_rename(struct conn *c, const struct rename *r, uint64_t ref)
{
    char       key[KEY_BYTES], line[sizeof RECORD_LINE + KEY_BYTES], until[WALL_TEXT_BYTES];
    struct buf body = {0};
    struct str user = conn_caller_name(c);
    (void)write_key(RENAME_RECORDS, r->from, key);
    snprintf(line, sizeof line, RECORD_LINE "%s\n", key);
    series_name_write(r->from, &body);
    if (r->to.topic.n > 0) {
        wall_text((struct wall){r->until_ms}, until);
        buf_sayf(&body, "\n");
        series_name_write(r->to, &body);
        buf_sayf(&body, "\n%s", until);
        if (r->factor > 0)
            buf_sayf(&body, "\n%.17g", r->factor);
    }
    const struct publish_args args = publish_record_args(str_of(line), buf_str(&body));
    enum err                  e    = server_publish(c, &args, ref);
    if (e == ERR_OK)
        tracef(TRACE_INFO, "%.*s %s a rename with the record %s", STR_ARG(user),
               r->to.topic.n > 0 ? "makes" : "undoes", key);
    buf_fini(&body);
    return e;
}

enum err
server_declare_meter(struct conn *c, const struct rename *r, uint64_t ref)
{
    char       key[KEY_BYTES], line[sizeof RECORD_LINE + KEY_BYTES];
    struct buf body = {0};
    struct str user = conn_caller_name(c);
    (void)write_key(METER_RECORDS, r->from, key);
    snprintf(line, sizeof line, RECORD_LINE "%s\n", key);
    series_name_write(r->from, &body);
    if (r->is_same_meter) {
        buf_sayf(&body, "\n");
        series_name_write(r->to, &body);
    }
    const struct publish_args args = publish_record_args(str_of(line), buf_str(&body));
    enum err                  e    = server_publish(c, &args, ref);
    if (e == ERR_OK)
        tracef(TRACE_INFO, "%.*s declares that a rename joins %s, with the record %s",
               STR_ARG(user), r->is_same_meter ? "the names of one meter" : "two meters", key);
    buf_fini(&body);
    return e;
}
