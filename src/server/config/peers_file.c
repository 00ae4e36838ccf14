#include "server/config/peers_file.h"

#include "base/foreign_file.h"
#include "base/host.h"
#include "base/text.h"

#include <string.h>

enum { CELLS_MAX = 64, SHOWN_BYTES = 60 };

/* ---- a place ---- */

static bool
is_host(struct str host)
{
    for (size_t i = 0; i < host.n; i++)
        if (host.p[i] <= ' ' || host.p[i] >= 0x7f || strchr("\"'/,;[]", host.p[i]))
            return false;
    return true;
}

/* NULL when it is fine. */
static const char *
place_problem(struct str host, struct str port, struct peer_place *place)
{
    uint64_t n;
    bool     bracketed = host.n > 0 && host.p[0] == '[';
    if (bracketed && host.p[host.n - 1] != ']')
        return "the bracket of an IPv6 address is not closed";
    if (bracketed)
        host = str_cut(host, 1, host.n - 1);
    if (host.n == 0)
        return "the host is empty";
    if (host.n > HOST_BYTES_MAX)
        return "the host is longer than 255 bytes";
    const char *wrong = host_problem(host);
    if (wrong)
        return wrong;
    if (!is_host(host))
        return "the host contains a character that no name or address has";
    if (port.n == 0)
        return "the port is missing";
    if (!str_to_u64(port, &n))
        return "the port is not a number";
    if (n < 1 || n > UINT16_MAX)
        return "the port is out of range (1 to 65535)";
    *place = (struct peer_place){host, (uint16_t)n};
    return NULL;
}

enum err
peer_place_parse(struct str text, struct peer_place *place, const char **why)
{
    size_t colon = text.n;
    while (colon > 0 && text.p[colon - 1] != ':')
        colon--;
    struct str host = str_cut(text, 0, colon > 0 ? colon - 1 : 0);
    if (colon > 0 && str_index(text, ';') < text.n)
        *why = "separate several addresses with commas, not with semicolons";
    else if (colon == 0)
        *why = "the colon between host and port is missing";
    else if (str_holds(text, STR("://")))
        *why = host_problem(text);
    else if (str_index(text, ' ') < text.n)
        *why = "there is a space in it";
    else if (str_index(host, ':') < host.n && host.p[0] != '[')
        *why = "an IPv6 address needs brackets, as in [::1]:3000";
    else
        *why = place_problem(host, str_cut(text, colon, text.n), place);
    return *why ? ERR_INVALID : ERR_OK;
}

enum err
peer_join_parse(struct str text, struct peer_place *place, const char **why)
{
    const struct str scheme = STR("http://");
    if (str_starts(text, scheme)) {
        text = str_cut(text, scheme.n, text.n);
        text = str_cut(text, 0, text.n - (text.n > 0 && text.p[text.n - 1] == '/'));
    }
    return peer_place_parse(text, place, why);
}

/* ---- a row ---- */

struct row {
    struct str cell[CELLS_MAX]; /* what lies between its separators */
    unsigned   count;           /* up to the last one that says anything */
    unsigned   filled;          /* of them, that say anything */
    bool       is_parted;       /* there is a separator */
};

/* The first separator is that of the row: a comma, or a semicolon or tab, as spreadsheets write
 * where a comma is part of a number. */
static void
split_row(struct str line, struct row *r)
{
    uint8_t separator = 0;
    *r                = (struct row){0};
    while (line.n > 0 && r->count < CELLS_MAX) {
        bool   quoted = false;
        size_t end    = 0;
        for (; end < line.n; end++) {
            uint8_t b = line.p[end];
            quoted ^= b == '"';
            if (!quoted && (separator ? b == separator : b == ',' || b == ';' || b == '\t'))
                break;
        }
        if (end < line.n)
            separator = line.p[end];
        r->cell[r->count] = text_clean_value(str_cut(line, 0, end));
        r->filled += r->cell[r->count++].n > 0;
        line = str_cut(line, end + 1, line.n);
    }
    r->is_parted = separator != 0;
    while (r->count > 0 && r->cell[r->count - 1].n == 0)
        r->count--;
}

static struct str
cell_at(const struct row *r, unsigned column)
{
    return column < r->count ? r->cell[column] : STR("");
}

static bool
has_digit(struct str s)
{
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] >= '0' && s.p[i] <= '9')
            return true;
    return false;
}

/* Above the table stands "Brokers of the shop", and nothing else. */
static bool
is_title(const struct row *r)
{
    struct str text = cell_at(r, r->count - 1);
    return r->filled == 1 && str_index(text, ' ') < text.n && !has_digit(text);
}

/* ---- the titles of columns ---- */

struct header {
    bool     is_known;
    unsigned host, port; /* columns; no others are looked at */
};

/* Does a word of the title begin so? */
static bool
has_word(struct str title, struct str word)
{
    for (size_t i = 0; i + word.n <= title.n; i++) {
        uint8_t before = i > 0 ? title.p[i - 1] | 0x20 : ' ';
        if (str_eq_nocase(str_cut(title, i, i + word.n), word) && !(before >= 'a' && before <= 'z'))
            return true;
    }
    return false;
}

/* The first word that a title has counts; r->count: none has. */
static unsigned
find_column(const struct row *r, const char *const *word, unsigned but)
{
    for (; *word; word++)
        for (unsigned i = 0; i < r->count; i++)
            if (i != but && has_word(r->cell[i], str_of(*word)))
                return i;
    return r->count;
}

/* "Host,Port", "IP address;TCP port", "Nr;Port;Server;Room": false when it is none of that. */
static bool
read_header(struct header *h, const struct row *r)
{
    static const char *const port[] = {"port", "puerto", NULL};
    static const char *const host[] = {"host",   "ip",   "addr", "server",
                                       "broker", "node", "name", NULL};
    for (unsigned i = 0; i < r->count; i++)
        if (has_digit(r->cell[i]))
            return false;
    h->port     = find_column(r, port, r->count);
    h->host     = find_column(r, host, h->port);
    h->is_known = h->port < r->count && h->host < r->count;
    return h->is_known;
}

/* ---- the file ---- */

/* Where a cell of the column is empty, some programs write all numbers as 3000.0. */
static struct str
whole_number(struct str s)
{
    size_t point = str_index(s, '.');
    return str_eq(str_cut(s, point, s.n), STR(".0")) ? str_cut(s, 0, point) : s;
}

/* NULL when it is fine. */
static const char *
row_problem(const struct header *h, const struct row *r, struct peer_place *place)
{
    struct str  last  = cell_at(r, r->count - 1);
    unsigned    first = 0;
    const char *why;
    if (h->is_known)
        return place_problem(cell_at(r, h->host), whole_number(cell_at(r, h->port)), place);
    if (r->filled == 1 && str_index(last, ':') < last.n)
        return peer_place_parse(last, place, &why) == ERR_OK ? NULL : why;
    if (!r->is_parted)
        return "the comma is missing: write host,port";
    if (r->filled > 2)
        return "there is more than host,port: remove the rest, or name the columns in the first "
               "line";
    while (r->filled == 2 && r->cell[first].n == 0) /* the sheet begins in column B */
        first++;
    return place_problem(cell_at(r, first), whole_number(cell_at(r, first + 1)), place);
}

static const char *
add_place(struct peer_places *places, const struct peer_place *place)
{
    for (uint32_t i = 0; i < places->count; i++)
        if (places->at[i].port == place->port && str_eq_nocase(places->at[i].host, place->host))
            return NULL;
    if (places->count == MEMBERS_MAX)
        return "a cluster has at most 16 members";
    places->at[places->count++] = *place;
    return NULL;
}

struct fault {
    unsigned    number; /* of the line; 0: none */
    struct str  line;
    const char *why;
};

static enum err
say(struct buf *problem, const char *file, const struct fault *f)
{
    char   shown[SHOWN_BYTES + 1];
    size_t n = f->line.n < SHOWN_BYTES ? f->line.n : SHOWN_BYTES;
    for (size_t i = 0; i < n; i++)
        shown[i] = f->line.p[i] < ' ' || f->line.p[i] >= 0x7f ? '?' : (char)f->line.p[i];
    shown[n] = '\0';
    buf_sayf(problem, n > 0 ? "%s:%u: '%s': %s" : "%s:%u: %s%s", file, f->number, shown, f->why);
    return ERR_INVALID;
}

enum err
peers_parse(struct str text, const char *file, struct peer_places *places, struct buf *problem)
{
    bool          at_top = true; /* nothing but titles so far */
    struct header h      = {0};
    struct fault  fault  = {.number = 1, .why = text_skip_bom(&text)};
    struct str    line, whole = text;
    places->count = 0;
    if (fault.why)
        return say(problem, file, &fault);
    fault.number = 0;
    for (unsigned number = 1; text_next_line(&text, &line); number++) {
        struct row        r;
        struct peer_place place;
        if (number == 1 && line.n == 5 && str_starts(line, STR("sep="))) /* Excel's own */
            continue;
        split_row(str_cut(line, 0, str_index(line, '#')), &r);
        if (r.filled == 0 || (at_top && is_title(&r)))
            continue;
        if (at_top && read_header(&h, &r)) {
            at_top       = false;
            fault.number = 0; /* that was a title too */
            continue;
        }
        const char *why = row_problem(&h, &r, &place);
        at_top          = at_top && why;
        if (!why && fault.number == 0)
            why = add_place(places, &place);
        if (why && fault.number == 0)
            fault = (struct fault){number, text_clean_value(line), why};
        if (fault.number != 0 && !at_top)
            break;
    }
    if (fault.number == 0)
        return ERR_OK;
    const char *advice = foreign_file_advice(foreign_file_kind(whole));
    return say(problem, file,
               advice ? &(struct fault){.number = fault.number, .why = advice} : &fault);
}
