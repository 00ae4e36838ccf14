/* erase_spared.c - keeps an upgrade from erasing history.
 *
 * Releases before schema 5 left the bodies of expired messages to retention, and `keep` did not
 * touch what a topic had before it got the rule.  A user who only installs a new version has asked
 * for no more.  So the conversion notes the end of the log in the row `spared_lsn` of `meta`, and
 * neither expiry nor the rules with `keep` of the first start erase a message up to there.
 *
 * The row `spared_rules` has the hashes of these rules, 8 bytes each.  A rule leaves that list for
 * good when it is changed or removed, so any rule that is added later acts on the whole log. */
#include "store/erase/eraser.h"

#include "base/big_endian.h"
#include "base/hash.h"
#include "base/trace.h"

enum { HASH_BYTES = 8 };

static void
hash_rule(const struct topic_rule *rule, uint8_t hash[HASH_BYTES])
{
    be_put(hash, hash64(rule->filter) + rule->keep, HASH_BYTES);
}

static bool
has_rule(struct str list, const struct topic_rule *rule)
{
    uint8_t hash[HASH_BYTES];
    hash_rule(rule, hash);
    for (size_t at = 0; at + HASH_BYTES <= list.n; at += HASH_BYTES)
        if (memcmp(list.p + at, hash, HASH_BYTES) == 0)
            return true;
    return false;
}

bool
erase_rule_spares(const struct eraser *x, const struct topic_rule *rule)
{
    return x->spared_rules.n > 0 && has_rule(buf_str(&x->spared_rules), rule);
}

bool
erase_is_spared(const struct store *s, uint64_t lsn)
{
    return lsn <= s->eraser->spared_lsn && lsn >= s->lsn_first;
}

/* Returns true if the list in the file has to be written. */
static bool
choose_rules(struct eraser *x, bool is_first, struct str saved)
{
    buf_reset(&x->spared_rules);
    for (const struct topic_rule *rule = x->rules.all; rule < x->rules.all + x->rules.count;
         rule++) {
        uint8_t hash[HASH_BYTES];
        hash_rule(rule, hash);
        if (rule->keep > 0 && (is_first || has_rule(saved, rule)))
            CHECK(buf_add(&x->spared_rules, (struct str){hash, sizeof hash}) == ERR_OK);
    }
    return is_first || !str_eq(buf_str(&x->spared_rules), saved);
}

enum err
erase_load_spared(struct store *s)
{
    static const char rows[] = "SELECT value, (SELECT value FROM meta WHERE name = 'spared_rules')"
                               " FROM meta WHERE name = 'spared_lsn'";
    struct eraser    *x      = s->eraser;
    sqlite3_stmt     *q      = NULL;
    bool              is_first = false, is_changed = false;
    enum err          e = sql_prepare(s->db, rows, &q);
    while (e == ERR_OK && sql_next(s->db, q, &e)) {
        x->spared_lsn = sql_u64(q, 0);
        is_first      = sqlite3_column_type(q, 1) == SQLITE_NULL;
        is_changed    = x->rules.find && choose_rules(x, is_first, sql_bytes(q, 1));
    }
    sqlite3_finalize(q);
    if (e != ERR_OK || !is_changed)
        return e;
    sql_bind_text(s->sql[SQL_META], 1, STR("spared_rules"));
    sql_bind_blob(s->sql[SQL_META], 2, buf_str(&x->spared_rules).p, x->spared_rules.n);
    /* On a full disk, the list in memory serves until a later load writes it. */
    if (sql_run(s->db, s->sql[SQL_META]) == ERR_OK && is_first)
        tracef(TRACE_INFO,
               "store: %s comes from an earlier release. Expiry and the present rules with keep "
               "leave its old messages to retention; 'hearsay delete --messages-only' removes them "
               "sooner",
               s->path);
    return ERR_OK;
}
