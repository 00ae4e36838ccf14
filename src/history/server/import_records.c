#include "history/server/import_records.h"

#include "base/digits.h"
#include "base/mem.h"
#include "front/own_publish.h"
#include "front/take.h"
#include "server/server_private.h"

#include <stdio.h>

#define RUNNING "running"
#define FINISHED "finished"

enum {
    HEAD_KEY_BYTES = sizeof IMPORT_RECORDS - 1 + DIGITS_HEX64,
    RECORD_BYTES   = 160, /* about what a record takes besides its body */
};

/* ---- reading ---- */

static bool
read_id(struct str key, struct mark *import)
{
    import->seq = 1;
    return key.n >= HEAD_KEY_BYTES &&
           digits_read_hex64(key.p + HEAD_KEY_BYTES - DIGITS_HEX64, &import->stream);
}

bool
import_records_read_page(const struct record *r, struct mark *import, struct mark *id)
{
    *id = (struct mark){r->mark.stream, r->mark.seq - 1};
    return r->key.n > HEAD_KEY_BYTES && r->mark.seq > 1 && r->body.n > 0 && read_id(r->key, import);
}

bool
import_records_read_head(const struct record *r, struct mark *import)
{
    return r->key.n == HEAD_KEY_BYTES && r->body.n > 0 && read_id(r->key, import);
}

struct mark
import_records_choose_id(const struct record_set *all, const struct deletions *set,
                         struct mark proposed)
{
    struct mark import;
    for (const struct record *r = all->row; r < all->row + all->rows; r++)
        if (import_records_read_head(r, &import) && str_eq(r->body, STR(RUNNING)) &&
            import.stream >> 32 == proposed.stream >> 32 &&
            !deletions_cover_readings(set, &(struct entry){.mark = import, .topic = r->key}))
            return import;
    return proposed;
}

static bool
have_same_import(const struct record *a, const struct record *b)
{
    return str_eq(str_cut(a->key, 0, HEAD_KEY_BYTES), str_cut(b->key, 0, HEAD_KEY_BYTES));
}

void
import_records_choose_forgotten(const struct record_set *all, size_t bytes_max, struct buf *keys)
{
    /* The Lamport time of each import's first row, and the index of that row. */
    struct mark *by_age = mem_new((all->rows + 1) * sizeof *by_age);
    uint32_t     count  = 0;
    size_t       bytes  = 0;
    for (uint32_t i = 0; i < all->rows; i++) {
        bytes += RECORD_BYTES + all->row[i].body.n;
        if (i == 0 || !have_same_import(&all->row[i - 1], &all->row[i]))
            by_age[count++] = (struct mark){all->row[i].lamport, i};
    }
    (void)deletion_sort_marks(by_age, count, false);
    for (uint32_t i = 0; i + 1 < count && bytes > bytes_max; i++) {
        const struct record *first = &all->row[by_age[i].seq];
        for (const struct record *r = first; r < all->row + all->rows && have_same_import(first, r);
             r++) {
            bytes -= RECORD_BYTES + r->body.n;
            buf_sayf(keys, "%.*s\n", STR_ARG(r->key));
        }
    }
    mem_free(by_age);
}

/* ---- writing ---- */

static enum err
put_record(struct server *s, struct str key, struct str body)
{
    char line[sizeof RECORD_LINE + RECORD_KEY_BYTES_MAX + 1];
    snprintf(line, sizeof line, RECORD_LINE "%.*s\n", STR_ARG(key));
    return server_publish_own(
        s, &(struct publish_args){STR(RECORD_TOPIC), str_of(line), body, .keep = true});
}

enum err
import_records_put_head(struct server *s, struct mark import, bool is_finished)
{
    char key[HEAD_KEY_BYTES + 1];
    snprintf(key, sizeof key, IMPORT_RECORDS "%016llx", (unsigned long long)import.stream);
    return put_record(s, str_of(key), is_finished ? STR(FINISHED) : STR(RUNNING));
}

enum err
import_records_put_page(struct server *s, struct mark import, struct str footprint)
{
    char key[RECORD_KEY_BYTES_MAX];
    snprintf(key, sizeof key, IMPORT_RECORDS "%016llx/%llx-%llu", (unsigned long long)import.stream,
             (unsigned long long)server_nonce(s), (unsigned long long)own_receipt_of_last(s).last);
    return put_record(s, str_of(key), footprint);
}

enum err
import_records_remove(struct server *s, struct str key)
{
    return put_record(s, key, STR(""));
}
