#include "automation/expressions/threshold.h"

#include "base/mem.h"
#include "history/decode/reading.h"
#include "automation/expressions/expression_form.h"

#include <sqlite3.h>
#include <stdio.h>

enum { BELOW = 1, EQUAL = 2, ABOVE = 4 };
enum { LIMIT_BYTES_MAX = 15 }; /* a double holds each integer of this length exactly */

struct threshold {
    double   limit;
    unsigned sides; /* of the limit on which the condition holds */
    size_t   path_bytes;
    uint8_t  path[];
};

/* Returns 0 unless the token is a comparison. */
static unsigned
read_sides(struct str token)
{
    static const struct {
        const char *token;
        unsigned    sides;
    } all[] = {{"<", BELOW}, {"<=", BELOW | EQUAL}, {">", ABOVE},          {">=", ABOVE | EQUAL},
               {"=", EQUAL}, {"==", EQUAL},         {"!=", BELOW | ABOVE}, {"<>", BELOW | ABOVE}};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (str_eq(token, str_of(all[i].token)))
            return all[i].sides;
    return 0;
}

/* SQLite converts the number, because it may round the last bit differently from strtod(). */
static bool
read_limit(struct str text, sqlite3 *db, double *limit)
{
    char          sql[sizeof "SELECT " + LIMIT_BYTES_MAX];
    sqlite3_stmt *statement = NULL;
    if (text.n > LIMIT_BYTES_MAX)
        return false;
    for (size_t i = str_starts(text, STR("-")); i < text.n; i++)
        if ((text.p[i] < '0' || text.p[i] > '9') && text.p[i] != '.')
            return false;
    snprintf(sql, sizeof sql, "SELECT %.*s", STR_ARG(text));
    bool is_read = sqlite3_prepare_v2(db, sql, -1, &statement, NULL) == SQLITE_OK &&
                   sqlite3_step(statement) == SQLITE_ROW;
    *limit = is_read ? sqlite3_column_double(statement, 0) : 0;
    sqlite3_finalize(statement);
    return is_read;
}

struct threshold *
threshold_read(struct str text, sqlite3 *db)
{
    if (!str_eq_nocase(expression_form_token(&text), STR("value")) ||
        !str_eq(expression_form_token(&text), STR("(")))
        return NULL;
    struct str path = STR(""), token = expression_form_token(&text);
    if (str_starts(token, STR("'"))) {
        path  = str_cut(token, 1, token.n - 1);
        token = expression_form_token(&text);
    }
    unsigned sides = read_sides(expression_form_token(&text));
    double   limit;
    if (!str_eq(token, STR(")")) || str_index(path, '\'') < path.n || sides == 0 ||
        !read_limit(str_trim(text), db, &limit))
        return NULL;
    struct threshold *t = mem_new(sizeof *t + path.n);
    *t                  = (struct threshold){limit, sides, path.n};
    if (path.n > 0)
        memcpy(t->path, path.p, path.n);
    return t;
}

struct expression_result
threshold_run(const struct threshold *t, struct fields_cache *cache, struct str body)
{
    struct field_text field = {0};
    double            value;
    bool is_found = fields_find(cache, body, (struct str){t->path, t->path_bytes}, &field);
    if (!is_found || !reading_parse(field.text, &value))
        return (struct expression_result){.is_null         = true,
                                          .lacks_field     = !is_found,
                                          .has_placeholder = field.text.p != NULL,
                                          .text            = STR("")};
    bool holds = (t->sides & (value < t->limit ? BELOW : value > t->limit ? ABOVE : EQUAL)) != 0;
    return (struct expression_result){
        .is_number = true, .has_field = true, .number = holds, .text = holds ? STR("1") : STR("0")};
}
