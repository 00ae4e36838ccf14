/* `hearsay clients`: lists the MQTT clients, the programs or the refusals of all brokers, or
 * disconnects a client. */
#include "cli/cli.h"

#include "base/mem.h"
#include "base/printable.h"
#include "cli/cli.h"
#include "cli/print/table.h"

#include <stdio.h>
#include <stdlib.h>

#define NAME "clients"

enum { NEXT_BYTES = 24, CELL_BYTES = 100, RATE_COLUMNS = 2 };

static const struct option_row rows[] = {
    CLI_ADMIN_ROWS,
    {"ended", OPTION_FLAG, NULL, "",
     "also list clients whose sessions have ended, as a search does"},
    {"programs", OPTION_FLAG, NULL, "",
     "list the clients of HTTP and JSON sockets instead; flag only"},
    {"sort", OPTION_TEXT, NULL, "messages|bytes",
     "show each client's publish rate, and list the busiest first; with --programs, also reads or "
     "lag"},
    {"json", OPTION_FLAG, NULL, "", "print one JSON object per line"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "[[list] TEXT | refused [TEXT] | kick ID | end ID]",
    .operands_max = 2,
    .about    = "Lists the MQTT clients of all brokers. TEXT is any part of a client id, user,\n"
                "address or reason. 'refused' shows the last 1000 refusals and lost connections,\n"
                "each with its cause and remedy. 'kick' disconnects a client, and 'end' also\n"
                "ends its session. Listing requires the monitor role, and everything else the\n"
                "admin role.",
    .examples = "  hearsay clients 192.168.1.\n"
                "  hearsay clients --sort bytes\n"
                "  hearsay clients --programs --sort lag\n"
                "  hearsay clients refused plug\n"
                "  hearsay clients kick plug-7\n",
    CLI_ROWS(rows),
};

static const struct table_column column[] = {
    {.key = "client", .title = "CLIENT"},
    {.key = "state", .title = "STATE"},
    {.key = "user", .title = "USER"},
    {.key = "address", .title = "ADDRESS"},
    {.key = "mqtt", .title = "MQTT"},
    {.key = "broker", .title = "BROKER"},
    {.key = "connected_at", .title = "CONNECTED"},
    {.key = "backlog", .title = "BACKLOG", .right = true},
    {.key = "left_reason", .title = "LAST LEFT"},
    /* Only with --sort. */
    {.key = "messages_per_second", .title = "MESSAGES/S", .right = true},
    {.key = "bytes_per_second", .title = "BYTES/S", .right = true},
};

/* ---- answers ---- */

static bool
is_true(const struct view *v, const char *key)
{
    return view_get(v, key) && view_get(v, key)->kind == JSON_KIND_TRUE;
}

/* Prints the member between two texts, if the object has it. */
static void
print_member(FILE *to, const char *before, const struct view *v, const char *key, const char *after)
{
    struct buf text;
    if (!view_get(v, key))
        return;
    buf_init(&text, 0);
    view_show(view_get(v, key), &text);
    fprintf(to, "%s%.*s%s", before, STR_ARG(buf_str(&text)), after);
    buf_fini(&text);
}

/* Opens an answer, and returns -1 or the exit code.  A broker of an older release would list only
 * its own clients, and ignore the search. */
static int
open_answer(struct hearsay *h, enum hearsay_status status, const char *body, struct view *answer)
{
    if (status != HEARSAY_OK)
        return cli_fail(NAME, h, status);
    if (view_open(answer, str_of(body)) && view_get(answer, "missing"))
        return -1;
    fprintf(stderr, "hearsay " NAME ": %s does not know this request; upgrade that broker\n",
            hearsay_broker(h));
    return EXIT_ERROR;
}

/* Returns true if there was anything to warn of. */
static bool
warn_of_missing(const struct view *answer)
{
    struct json_value item;
    struct view       missing;
    bool              has_warned = false;
    for (struct str rest = view_items(view_get(answer, "missing"));
         view_next(&rest, &item) && view_open(&missing, item.raw); has_warned = true) {
        print_member(stderr, "hearsay " NAME ": the clients of ", &missing, "broker",
                     " are left out: ");
        print_member(stderr, "", &missing, "detail", "\n");
    }
    return has_warned;
}

/* Returns the items of a list as an array, which the caller frees with mem_free(). */
static struct str *
split_items(struct str items, size_t *count)
{
    struct json_value item;
    *count = 0;
    for (struct str rest = items; view_next(&rest, &item);)
        ++*count;
    struct str *all = mem_new((*count + 1) * sizeof *all);
    for (size_t i = 0; view_next(&items, &item); i++)
        all[i] = item.raw;
    return all;
}

/* ---- the list of clients ---- */

static int
fetch_sessions(struct hearsay *h, const char *search, bool wants_ended, struct buf *items)
{
    char                      from[NEXT_BYTES] = "0";
    const struct hearsay_pair query[]          = {{"all", "1"},
                                                  {"limit", "1000"},
                                                  {"search", search},
                                                  {"ended", wants_ended ? "1" : "0"},
                                                  {"from", from}};
    for (bool has_warned = false;;) {
        const char         *body = NULL;
        size_t              bytes;
        struct view         part;
        uint64_t            next;
        enum hearsay_status status =
            hearsay_get(h, "/sessions", query, sizeof query / sizeof *query, &body, &bytes);
        int code = open_answer(h, status, body, &part);
        if (code >= 0)
            return code;
        has_warned      = has_warned || warn_of_missing(&part);
        struct str more = view_items(view_get(&part, "sessions"));
        if (more.n > 0)
            buf_sayf(items, "%s%.*s", items->n > 0 ? "," : "", STR_ARG(more));
        if (!view_get(&part, "next") || !json_u64(view_get(&part, "next"), &next))
            return -1;
        snprintf(from, sizeof from, "%llu", (unsigned long long)next);
    }
}

struct listed_session {
    struct str object;
    double     rate;
};

/* Each object begins with its client id, so equal rates are sorted by that. */
static int
compare_sessions(const void *first, const void *second)
{
    const struct listed_session *a = first, *b = second;
    return a->rate > b->rate ? -1 : a->rate < b->rate ? 1 : str_compare(a->object, b->object);
}

/* `sort` is the value of --sort, or NULL.  The caller frees the result with mem_free(). */
static struct listed_session *
sort_sessions(struct str items, const char *sort, size_t *count)
{
    struct str            *item = split_items(items, count);
    struct listed_session *all  = mem_new((*count + 1) * sizeof *all);
    struct view            session;
    char                   key[CELL_BYTES];
    snprintf(key, sizeof key, "%s_per_second", sort ? sort : "");
    for (size_t i = 0; i < *count; i++) {
        all[i].object = item[i];
        if (sort && view_open(&session, item[i]) && view_get(&session, key))
            all[i].rate = strtod((const char *)view_get(&session, key)->raw.p, NULL);
    }
    qsort(all, *count, sizeof *all, compare_sessions);
    mem_free(item);
    return all;
}

/* Appends a member of the session as a cell.  A longer text is cut, and ends with "...". */
static void
add_cell(struct buf *table, const struct view *session, const char *key, const char *prefix)
{
    struct buf text;
    char       cut[CELL_BYTES];
    buf_init(&text, 0);
    view_show(view_get(session, key), &text);
    if (text.n == 0 && strcmp(key, "user") == 0) /* a client of an open broker */
        buf_sayf(&text, "anonymous");
    printable_copy(buf_str(&text), cut, sizeof cut);
    buf_fini(&text);
    buf_sayf(table, ",\"%s\":\"%s", key, prefix);
    for (const char *c = cut; *c != '\0'; c++)
        buf_sayf(table, "%s%c", *c == '"' || *c == '\\' ? "\\" : "", *c);
    buf_sayf(table, "\"");
}

/* Appends the object that table_print() shows for a session. */
static void
add_table_row(struct buf *table, const struct view *session)
{
    static const char *const copied[]       = {"client",
                                               "user",
                                               "address",
                                               "broker",
                                               "connected_at",
                                               "left_reason",
                                               "messages_per_second",
                                               "bytes_per_second"};
    static const char *const version_name[] = {"-", "-", "-", "3.1", "3.1.1", "5.0"};
    const char              *state          = is_true(session, "ended") ? "ended" : "away";
    uint64_t                 version;
    if (!view_get(session, "version") || !json_u64(view_get(session, "version"), &version) ||
        version >= sizeof version_name / sizeof *version_name)
        version = 0;
    buf_sayf(table, "%s{\"state\":\"%s\",\"mqtt\":\"%s\"", table->n > 0 ? "," : "",
             is_true(session, "connected") ? "connected" : state, version_name[version]);
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        add_cell(table, session, copied[i], "");
    add_cell(table, session, "backlog", is_true(session, "backlog_at_most") ? "<=" : "");
    buf_sayf(table, "}");
}

static void
print_sessions(struct str items, const char *sort, bool is_json)
{
    struct buf             table;
    struct view            session;
    size_t                 count;
    struct listed_session *item = sort_sessions(items, sort, &count);
    buf_init(&table, 0);
    for (size_t i = 0; i < count; i++)
        if (is_json)
            printf("%.*s\n", STR_ARG(item[i].object));
        else if (view_open(&session, item[i].object))
            add_table_row(&table, &session);
    if (table.n > 0)
        table_print(buf_str(&table), column,
                    sizeof column / sizeof *column - (sort ? 0 : RATE_COLUMNS));
    else if (!is_json)
        fprintf(
            stderr,
            "no client was found; 'hearsay clients refused' shows those that could not connect\n");
    buf_fini(&table);
    mem_free(item);
}

static int
list_clients(struct hearsay *h, const struct options *o, const char *search)
{
    struct buf items;
    /* Scripts that read the table may use HEARSAY_SORT for another purpose. */
    const char *sort = options_is_typed(o, "sort") ? options_text(o, "sort") : NULL;
    if (sort && strcmp(sort, "messages") != 0 && strcmp(sort, "bytes") != 0) {
        cli_sayf(o, "--sort takes messages or bytes, not '%s'\n", sort);
        return EXIT_USAGE;
    }
    buf_init(&items, 0);
    int code = fetch_sessions(h, search, search[0] != '\0' || options_flag(o, "ended"), &items);
    if (code < 0)
        print_sessions(buf_str(&items), sort, options_flag(o, "json"));
    buf_fini(&items);
    return code < 0 ? cli_finish(NAME) : code;
}

/* ---- programs ---- */

static const struct table_column program_column[] = {
    {.key = "user", .title = "USER"},
    {.key = "address", .title = "ADDRESS"},
    {.key = "protocol", .title = "PROTOCOL"},
    {.key = "broker", .title = "BROKER"},
    {.key = "connections", .title = "CONNECTIONS", .right = true},
    {.key = "messages_per_second", .title = "MESSAGES/S", .right = true},
    {.key = "bytes_per_second", .title = "BYTES/S", .right = true},
    {.key = "reads_per_second", .title = "READS/S", .right = true},
    {.key = "lag_ms", .title = "LAG (MS)", .right = true},
    {.key = "idle_ms", .title = "ACTIVE", .ago = true},
};

static int
list_programs(struct hearsay *h, const struct options *o, const char *search)
{
    const char *sort = options_is_typed(o, "sort") ? options_text(o, "sort") : "messages";
    if (strcmp(sort, "messages") != 0 && strcmp(sort, "bytes") != 0 && strcmp(sort, "reads") != 0 &&
        strcmp(sort, "lag") != 0) {
        cli_sayf(o, "--sort takes messages, bytes, reads or lag, not '%s'\n", sort);
        return EXIT_USAGE;
    }
    const struct hearsay_pair query[] = {
        {"all", "1"}, {"limit", "1000"}, {"search", search}, {"sort", sort}};
    const char         *body = NULL;
    size_t              bytes, count;
    struct view         answer;
    enum hearsay_status status =
        hearsay_get(h, "/programs", query, sizeof query / sizeof *query, &body, &bytes);
    bool is_older = status == HEARSAY_REFUSED && hearsay_http_status(h) == 404;
    int  code     = open_answer(h, is_older ? HEARSAY_OK : status, is_older ? "" : body, &answer);
    if (code >= 0)
        return code;
    struct str  items = view_items(view_get(&answer, "programs"));
    struct str *item  = split_items(items, &count);
    if (options_flag(o, "json"))
        for (size_t i = 0; i < count; i++)
            printf("%.*s\n", STR_ARG(item[i]));
    else if (count > 0)
        table_print(items, program_column, sizeof program_column / sizeof *program_column);
    else
        fprintf(stderr, "no program was found; a broker forgets those that are idle for 5 min\n");
    mem_free(item);
    if (view_count(&answer, "total") > count)
        fprintf(stderr, "these are the first %zu of %llu programs; search for the others\n", count,
                (unsigned long long)view_count(&answer, "total"));
    warn_of_missing(&answer);
    return cli_finish(NAME);
}

/* ---- refusals ---- */

/* Prints the broker's host with the port to which the client had connected.  The main port stands
 * in for a Unix socket, and for a broker of an earlier release. */
static void
print_refusing_port(const struct view *r)
{
    struct buf broker = {0};
    view_show(view_get(r, "broker"), &broker);
    struct str host = buf_str(&broker);
    while (view_get(r, "port") && host.n > 0 && host.p[host.n - 1] != ':')
        host.n--;
    printf("  at %.*s", STR_ARG(host));
    print_member(stdout, "", r, "port", "");
    buf_fini(&broker);
}

static void
print_refusal(const struct view *r)
{
    const struct json_value *count = view_get(r, "count");
    print_member(stdout, "", r, "time", "");
    print_member(stdout, "  ", r, "address", "");
    print_member(stdout, "  client '", r, "client", "'");
    print_member(stdout, "  user '", r, "user", "'");
    print_refusing_port(r);
    if (count && !str_eq(count->raw, STR("1")))
        print_member(stdout, "  (", r, "count", " times)");
    print_member(stdout, "\n    ", r, "kind", "");
    print_member(stdout, " '", r, "subject", "'");
    print_member(stdout, ": ", r, "detail", "\n");
}

/* The newest refusal comes last, where a terminal still shows it. */
static int
list_refusals(struct hearsay *h, const struct options *o, const char *search)
{
    const struct hearsay_pair query[] = {{"all", "1"}, {"search", search}};
    const char               *body    = NULL;
    size_t                    bytes, count;
    struct view               answer, refusal;
    enum hearsay_status       status =
        hearsay_get(h, "/refusals", query, sizeof query / sizeof *query, &body, &bytes);
    int code = open_answer(h, status, body, &answer);
    if (code >= 0)
        return code;
    struct str *item = split_items(view_items(view_get(&answer, "refusals")), &count);
    if (count == 0 && !options_flag(o, "json"))
        fprintf(stderr, "no refusal was found; a broker forgets its refusals when it stops\n");
    while (count-- > 0)
        if (options_flag(o, "json"))
            printf("%.*s\n", STR_ARG(item[count]));
        else if (view_open(&refusal, item[count]))
            print_refusal(&refusal);
    mem_free(item);
    warn_of_missing(&answer);
    return cli_finish(NAME);
}

/* ---- kick and end ---- */

static int
kick_client(struct hearsay *h, const struct options *o, const char *client, bool ends_session)
{
    struct buf  path;
    struct view answer;
    const char *body = NULL;
    size_t      bytes;
    buf_init(&path, 0);
    buf_sayf(&path, "/sessions/%s%c", client, '\0');
    enum hearsay_status status =
        hearsay_delete(h, (const char *)buf_str(&path).p,
                       &(struct hearsay_pair){"end", ends_session ? "1" : "0"}, 1, &body, &bytes);
    buf_fini(&path);
    int code = open_answer(h, status, body, &answer);
    if (code >= 0)
        return code;
    if (options_flag(o, "json"))
        fputs(body, stdout);
    else if (ends_session)
        print_member(stderr, "the session at ", &answer, "broker", " has ended\n");
    else if (is_true(&answer, "disconnected"))
        print_member(stderr, "the client is disconnected from ", &answer, "broker",
                     "; it may connect again\n");
    else
        print_member(stderr,
                     "the client is not connected; 'hearsay clients end ID' ends its session at ",
                     &answer, "broker", "\n");
    warn_of_missing(&answer);
    return cli_finish(NAME);
}

int
cli_clients(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    const char *first = o.operand_count > 0 ? o.operand[0] : "list";
    const char *text  = o.operand_count > 1 ? o.operand[1] : "";
    bool        ends = strcmp(first, "end") == 0, kicks = ends || strcmp(first, "kick") == 0;
    bool        is_refused = strcmp(first, "refused") == 0, is_list = strcmp(first, "list") == 0;
    if (kicks && text[0] == '\0') {
        cli_sayf(&o, "'%s' needs a client id; 'hearsay clients' lists them\n", first);
        return EXIT_USAGE;
    }
    if (o.operand_count > 1 && !kicks && !is_refused && !is_list) {
        cli_sayf(
            &o, "'%s' is not list, refused, kick or end; put a search text with spaces in quotes\n",
            first);
        return EXIT_USAGE;
    }
    bool wants_programs = options_is_typed(&o, "programs") && options_flag(&o, "programs");
    if (wants_programs && (kicks || is_refused || options_is_typed(&o, "ended"))) {
        cli_sayf(&o, "--programs only lists programs: leave out kick, end, refused and --ended\n");
        return EXIT_USAGE;
    }
    struct hearsay *h = cli_open(&o, NAME);
    if (!h)
        return EXIT_USAGE;
    if (kicks)
        code = kick_client(h, &o, text, ends);
    else if (is_refused)
        code = list_refusals(h, &o, text);
    else if (wants_programs)
        code = list_programs(h, &o, is_list ? text : first);
    else
        code = list_clients(h, &o, is_list ? text : first);
    hearsay_close(h);
    return code;
}
