#include "server/config/config_reload.h"

#include "base/text.h"
#include "server/config/config_value.h"

/* ---- files that were not saved whole ---- */

bool
config_file_is_empty(const struct config *c)
{
    return c->file_text && c->file_text[strspn(c->file_text, " \t\r\n")] == '\0';
}

static bool
has_settings(struct str text)
{
    for (struct config_line line = {0}; config_next_line(&text, &line);)
        if (line.type != CONFIG_COMMENT)
            return true;
    return false;
}

static bool
is_header(struct str line)
{
    return str_starts(line, STR("["));
}

bool
config_text_is_cut(struct str former, struct str text)
{
    struct str line, last = STR(""), last_header = STR(""), header = STR("");
    if (text.n == 0 || text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\r')
        return false;
    if (str_starts(former, text))
        return former.n > text.n && former.p[text.n] != '\n' && former.p[text.n] != '\r';

    /* The file was edited, too.  Its last line counts as whole if its section had that line. */
    while (text_next_line(&text, &line)) {
        last        = str_trim(line);
        last_header = is_header(last) ? last : last_header;
    }
    bool is_beginning = false;
    while (last.n > 0 && text_next_line(&former, &line)) {
        line   = str_trim(line);
        header = is_header(line) ? line : header;
        if (str_eq(line, last) && str_eq(header, last_header))
            return false;
        is_beginning |= line.n > last.n && str_starts(line, last);
    }
    return is_beginning;
}

enum err
config_read_again(const struct config *current, struct config *fresh, struct buf *problem)
{
    enum config_do what = config_load(fresh, current->argc, current->argv, current->env, problem);
    if (fresh->file_text && current->file_text) {
        struct str  former = str_of(current->file_text);
        const char *why    = NULL;
        if (config_file_is_empty(fresh) && has_settings(former))
            why = "it has become empty, as after a save on a full disk. Restore it, or write a "
                  "comment into it if you want all defaults";
        else if (config_text_is_cut(former, str_of(fresh->file_text)))
            why = "it ends in the middle of one of its former lines, as after a save on a full "
                  "disk. Restore it, or add a line break at its end if it is complete";
        if (why) {
            buf_reset(problem);
            buf_sayf(problem, "config file '%s': %s", current->config, why);
            return ERR_INVALID;
        }
    }
    return what == CONFIG_RUN ? ERR_OK : ERR_INVALID;
}

/* ---- exchanging the options ---- */

static void
swap_bytes(void *a, void *b, size_t bytes)
{
    uint8_t *x = a, *y = b;
    for (size_t i = 0; i < bytes; i++) {
        uint8_t kept = x[i];
        x[i]         = y[i];
        y[i]         = kept;
    }
}

#define SWAP(member) swap_bytes(&current->member, &fresh->member, sizeof current->member)

void
config_swap(struct config *current, struct config *fresh)
{
#define OPTION(field, kind, name, fallback, least, most, when, scope, shape, help)                 \
    if ((when) == AT_SIGHUP) {                                                                     \
        SWAP(field);                                                                               \
        SWAP(given.field);                                                                         \
    }
#include "server/config/config.def"
#undef OPTION
    SWAP(topics);
    SWAP(users);
    SWAP(sections);
    SWAP(file_text);
}

/* The log may have been opened under the literal name of its folder or cluster. */
static bool
is_literal(const struct config *c, const struct config_row *r, struct str text)
{
    const char *literal = strcmp(r->name, "data") == 0      ? c->literal_data
                          : strcmp(r->name, "cluster") == 0 ? c->literal_cluster
                                                            : NULL;
    return literal && str_eq(str_of(literal), text);
}

void
config_name_pending(const struct config *current, const struct config *fresh, struct buf *out)
{
    struct buf now, wanted;
    buf_init(&now, 0);
    buf_init(&wanted, 0);
    for (const struct config_row *r = row; r < row + CONFIG_ROWS; r++) {
        buf_reset(&now);
        buf_reset(&wanted);
        config_value_text(current, r, &now);
        config_value_text(fresh, r, &wanted);
        if (r->when == AT_START && !str_eq(buf_str(&now), buf_str(&wanted)) &&
            !is_literal(fresh, r, buf_str(&now)))
            buf_sayf(out, "%s--%s", out->n > 0 ? ", " : "", r->name);
    }
    buf_fini(&now);
    buf_fini(&wanted);
}
