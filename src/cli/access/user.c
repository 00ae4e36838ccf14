/* `hearsay user`: the subcommands that manage users and their rights.  See user.h. */
#include "cli/access/user.h"

#include "base/nearest.h"
#include "base/text.h"
#include "base/utf8.h"
#include "cli/print/table.h"
#include "io/secret.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define NAME USER_COMMAND

static const struct option_row rows[] = {
    CLI_ADMIN_ROWS,
    {"publish", OPTION_SET, NULL, "FILTER",
     "topics to which the user may publish; repeatable; '' for none"},
    {"subscribe", OPTION_SET, NULL, "FILTER",
     "topics that the user may read; repeatable; '' for none"},
    {"deny-publish", OPTION_SET, NULL, "FILTER",
     "exceptions to --publish; repeatable; '' for none"},
    {"deny-subscribe", OPTION_SET, NULL, "FILTER",
     "exceptions to --subscribe; repeatable; '' for none"},
    {"role", OPTION_TEXT, NULL, "ROLE",
     "admin (full access), viewer (read-only), monitor (may also see the status) or none"},
    {"password-stdin", OPTION_FLAG, NULL, "",
     "read the user's password from standard input instead of generating a secret"},
    {"new-secret", OPTION_FLAG, NULL, "", "set: generate and print a new secret"},
    {"yes", OPTION_FLAG, NULL, "", "remove anonymous: do not ask for confirmation; flag only"},
    {"allow-anonymous", OPTION_FLAG, NULL, "",
     "import: like Mosquitto's allow_anonymous true; flag only"},
    {"certificate-users", OPTION_FLAG, NULL, "",
     "import: also add users without a password, who log in by certificate; flag only"},
    {"client-id", OPTION_TEXT, NULL, "ID", "check: the MQTT client id, for filters with %c"},
    {"json", OPTION_FLAG, NULL, "", "list, check: print the broker's JSON answer unchanged"},
};
static const struct command_line usage = {
    .name     = NAME,
    .operands = "add|set|remove NAME | list | check NAME ACTION TOPIC | import PASSWORDS [ACLS]",
    .about =
        "Manages users, and the topics that they may publish and subscribe to. Changes\n"
        "apply to all brokers of the cluster.\n\n"
        "  add NAME       add a user, and print a secret to use as password or token\n"
        "  set NAME       change the given settings, and keep the others\n"
        "  remove NAME    revoke the user's access\n"
        "  list           show all users\n"
        "  check          show which rule allows or denies NAME access to TOPIC\n"
        "  import         import Mosquitto's password_file and acl_file, or its\n"
        "                 dynamic-security.json\n\n"
        "The user 'anonymous' stands for clients without a login. If a broker has\n"
        "neither that user nor require-login, such clients may do everything. In\n"
        "filters, + matches one level and # the rest; %u stands for the user's name, and\n"
        "%c for the MQTT client id. A client chooses its own id, so a user with a %c\n"
        "filter can read the history of any client id.\n\n"
        "Mosquitto refuses clients without a login by default, so import adds 'anonymous' without\n"
        "rights, unless you give --allow-anonymous.",
    .operands_max = 4,
    .examples     = "  hearsay user add lamp --publish 'lamps/%u/#' --subscribe 'lamps/%u/set'\n"
                    "  hearsay user add ada --role admin --password-stdin\n"
                    "  hearsay user add wall --role viewer\n"
                    "  hearsay user add anonymous\n"
                    "  hearsay user check lamp publish lamps/lamp/state\n",
    CLI_ROWS(rows),
};

/* Returns true only if the flag is on the command line.  An environment variable may be meant for
 * another program, so it must not be able to open a broker to anonymous clients. */
static bool
is_given_as_flag(const struct options *o, const char *name)
{
    return options_is_typed(o, name) && options_flag(o, name);
}

/* ---- add and set ---- */

static const char *const list_option[USER_LISTS] = {"publish", "subscribe", "deny-publish",
                                                    "deny-subscribe"};

bool
user_warn_of_client_ids(const struct user_change *change)
{
    for (int list = 0; list < USER_LISTS; list++)
        for (unsigned i = 0; i < change->may[list].count; i++) {
            if (!strstr(change->may[list].at[i], "%c"))
                continue;
            fprintf(stderr,
                    "hearsay " NAME ": warning: '%s' has %%c: a client chooses its own id, so '%s' "
                    "can use these topics of any client id, and read their history; to keep "
                    "devices apart, give each its own user and write %%u\n",
                    change->may[list].at[i], change->name);
            return true;
        }
    return false;
}

/* Reads the option `name` (such as --publish) into a filter list.  Prints an error and
 * returns false if a filter is not UTF-8. */
static bool
read_filters(const struct options *o, const char *name, struct user_filters *f)
{
    const struct option_value *v = options_value(o, name);
    f->is_given                  = v->count > 0;
    for (unsigned i = 0; i < v->count; i++) {
        if (!utf8_is_valid(str_of(v->text[i]))) {
            fprintf(stderr, "hearsay " NAME ": --%s is not UTF-8\n", name);
            return false;
        }
        if (v->text[i][0] != '\0')
            user_filters_add(f, v->text[i]);
    }
    return true;
}

static bool
read_role(const struct options *o, const char **role)
{
    *role = options_text(o, "role");
    if (*role && strcmp(*role, "none") == 0)
        *role = "";
    if (!*role || **role == '\0' || strcmp(*role, "admin") == 0 || strcmp(*role, "viewer") == 0 ||
        strcmp(*role, "monitor") == 0)
        return true;
    fprintf(stderr, "hearsay " NAME ": --role %s: there is admin, monitor, viewer and none\n",
            *role);
    return false;
}

/* Reads a password from standard input and hashes it.  The input must be a single line, which empty
 * lines may follow.  At a terminal, the password is not echoed. */
static bool
read_password(const char *name, char hash[SECRET_HASH_BYTES])
{
    char        text[2 * SECRET_PASSWORD_BYTES_MAX];
    const char *typed = isatty(STDIN_FILENO) ? credentials_prompt(name) : NULL;
    size_t      n     = typed ? strlen(typed) : 0;
    if (!isatty(STDIN_FILENO))
        n = fread(text, 1, sizeof text, stdin);
    struct str all  = {(const uint8_t *)(typed ? typed : text), n};
    bool       ok   = n < sizeof text && !text_skip_bom(&all);
    struct str line = str_cut(all, 0, str_index(all, '\n'));
    size_t     end  = line.n > 0 && line.p[line.n - 1] == '\r' ? line.n - 1 : line.n;
    ok              = ok && text_clean_value(str_cut(all, line.n, all.n)).n == 0 &&
         secret_hash(str_cut(line, 0, end), hash);
    explicit_bzero(text, sizeof text);
    if (!ok)
        fprintf(stderr,
                "hearsay " NAME ": --password-stdin wants a line of 1 to %d bytes, in UTF-8\n",
                SECRET_PASSWORD_BYTES_MAX);
    return ok;
}

/* Sets user->hash from a password on standard input or from a newly generated `secret`, as the
 * options ask.  Returns EXIT_OK, or prints an error and returns EXIT_USAGE. */
static int
choose_secret(const struct options *o, struct user_change *user, bool add,
              char secret[SECRET_TEXT_BYTES], char hash[SECRET_HASH_BYTES])
{
    bool is_anonymous = strcmp(user->name, USER_ANONYMOUS) == 0;
    bool is_typed = options_flag(o, "password-stdin"), is_made = options_flag(o, "new-secret");
    if (is_anonymous && (is_typed || is_made)) {
        fprintf(stderr, "hearsay " NAME ": '" USER_ANONYMOUS
                        "' stands for callers without a login: it has no secret\n");
        return EXIT_USAGE;
    }
    if (is_typed && is_made) {
        fprintf(stderr, "hearsay " NAME ": give --password-stdin or --new-secret, not both\n");
        return EXIT_USAGE;
    }
    if (is_typed && !read_password(user->name, hash))
        return EXIT_USAGE;
    if (is_made || (add && !is_typed && !is_anonymous))
        secret_make(secret, hash);
    user->hash = hash[0] != '\0' ? hash : NULL;
    return EXIT_OK;
}

/* After a successful add or set, prints the generated secret, if any, and advice on the user's
 * rights.  Returns the exit code. */
static int
report_change(const struct options *o, const struct user_change *user, bool add, const char *secret)
{
    int  code = EXIT_OK;
    bool has_any =
        user->role || user->may[USER_PUBLISH].count + user->may[USER_SUBSCRIBE].count > 0;
    if (secret[0] != '\0') {
        printf("%s\n", secret);
        code = cli_finish(NAME);
        fprintf(stderr, "hearsay " NAME ": this secret of '%s' is shown only now\n", user->name);
    }
    if (add && !has_any && strcmp(user->name, USER_ANONYMOUS) != 0) {
        fprintf(stderr, "hearsay " NAME ": '%s' may do nothing yet: ", user->name);
        user_suggest_command(o, "set", user->name, " --publish FILTER --subscribe FILTER");
    }
    for (int list = 0; !add && list < USER_LISTS; list++)
        if (user->may[list].count > 0)
            fprintf(stderr, "hearsay " NAME ": these %s filters replace all earlier ones of '%s'\n",
                    list_option[list], user->name);
    user_warn_of_client_ids(user);
    return code;
}

static int
send_change(const struct options *o, const struct user_change *user, bool add, const char *secret)
{
    struct hearsay *h = cli_open(o, o->command);
    if (!h)
        return EXIT_USAGE;
    enum hearsay_status status = user_send(h, user, add);
    int code = status == HEARSAY_OK ? report_change(o, user, add, secret) : user_fail(h, status);
    if (status == HEARSAY_OK && add)
        user_fetch_warnings(o, h);
    hearsay_close(h);
    return code;
}

static int
add_or_set_user(const struct options *o, const char *name, bool add)
{
    struct user_change user                      = {.name = name};
    char               secret[SECRET_TEXT_BYTES] = "", hash[SECRET_HASH_BYTES] = "";
    bool               is_valid = true, has_filters = false;
    for (int list = 0; is_valid && list < USER_LISTS; list++) {
        is_valid = read_filters(o, list_option[list], &user.may[list]);
        has_filters |= user.may[list].is_given;
    }
    is_valid = is_valid && read_role(o, &user.role) &&
               choose_secret(o, &user, add, secret, hash) == EXIT_OK;
    if (is_valid && !add && !user.hash && !user.role && !has_filters) {
        fprintf(stderr,
                "hearsay " NAME ": say what to set: --publish, --subscribe, --deny-publish, "
                "--deny-subscribe, --role, --password-stdin or --new-secret\n");
        is_valid = false;
    }
    int code = is_valid ? send_change(o, &user, add, secret) : EXIT_USAGE;
    user_change_fini(&user);
    return code;
}

/* ---- remove and list ---- */

#define OPENS_CLUSTER                                                                              \
    "callers without a login may do everything, even add administrators, at every broker of the "  \
    "cluster that does not have require-login"

/* Asks the person at the terminal.  A script without a terminal is not asked. */
static bool
confirm_opening(const struct options *o)
{
    char answer[16];
    if (is_given_as_flag(o, "yes") || !isatty(STDIN_FILENO) || !isatty(STDERR_FILENO))
        return true;
    fprintf(stderr, "Without '" USER_ANONYMOUS "', " OPENS_CLUSTER ".\n"
                    "To take away its rights instead: ");
    user_suggest_command(o, "set", USER_ANONYMOUS, " --publish '' --subscribe '' --role none");
    fprintf(stderr, "Remove '" USER_ANONYMOUS "' and open the cluster? [y/N] ");
    struct str word =
        fgets(answer, sizeof answer, stdin) ? text_clean_value(str_of(answer)) : STR("");
    if (str_eq_nocase(word, STR("y")) || str_eq_nocase(word, STR("yes")))
        return true;
    fprintf(stderr, "hearsay " NAME ": nothing was removed\n");
    return false;
}

/* The list of users is not consulted: a broker that has lost the record of 'anonymous' stays closed
 * until it gets this request. */
static int
remove_user(const struct options *o, const char *name)
{
    char        path[4 * USER_NAME_BYTES_MAX];
    const char *body;
    size_t      n;
    if ((size_t)snprintf(path, sizeof path, "/users/%s", name) >= sizeof path) {
        fprintf(stderr, "hearsay " NAME ": a name has at most %d bytes\n", USER_NAME_BYTES_MAX);
        return EXIT_USAGE;
    }
    bool opens = strcmp(name, USER_ANONYMOUS) == 0;
    if (opens && !confirm_opening(o))
        return EXIT_ERROR;
    struct hearsay *h = cli_open(o, o->command);
    if (!h)
        return EXIT_USAGE;
    enum hearsay_status status = hearsay_call(h, "DELETE", path, &body, &n);
    int                 code   = status == HEARSAY_OK ? EXIT_OK : user_fail(h, status);
    if (status == HEARSAY_OK && opens)
        fprintf(stderr, "hearsay " NAME ": warning: '" USER_ANONYMOUS
                        "' was removed, so " OPENS_CLUSTER "\n");
    if (status == HEARSAY_OK) /* the command's own rights may have changed */
        user_fetch_warnings(o, h);
    hearsay_close(h);
    return code;
}

static const struct table_column column[] = {
    {.key = "name", .title = "NAME"},
    {.key = "role", .title = "ROLE", .texts = true},
    {.key = "secret", .title = "SECRET"},
    {.key = "publish", .title = "PUBLISH", .texts = true},
    {.key = "subscribe", .title = "SUBSCRIBE", .texts = true},
    {.key = "deny_publish", .title = "DENY PUBLISH", .texts = true},
    {.key = "deny_subscribe", .title = "DENY SUBSCRIBE", .texts = true},
};

static int
print_users(const struct options *o, struct str answer, bool as_json)
{
    struct view all;
    if (as_json)
        return cli_write(NAME, answer) ? EXIT_OK : EXIT_ERROR;
    if (!view_open(&all, answer)) {
        fprintf(stderr, "hearsay " NAME ": the answer is not from a Hearsay broker\n");
        return EXIT_ERROR;
    }
    unsigned count = sizeof column / sizeof *column;
    if (!str_holds(answer, STR("],\"deny_"))) /* no user needs the last two columns */
        count -= 2;
    table_print(view_items(view_get(&all, "users")), column, count);
    int code = cli_finish(NAME);
    user_print_warnings(o, &all);
    return code;
}

static int
list_users(const struct options *o)
{
    const char     *body = NULL;
    size_t          n    = 0;
    struct hearsay *h    = cli_open(o, o->command);
    if (!h)
        return EXIT_USAGE;
    enum hearsay_status status = hearsay_get(h, "/users", NULL, 0, &body, &n);
    struct str          answer = {(const uint8_t *)body, n};
    int code = status == HEARSAY_OK ? print_users(o, answer, options_flag(o, "json"))
                                    : user_fail(h, status);
    hearsay_close(h);
    return code;
}

/* ---- the command ---- */

/* Refuses the options that change a user, which only add and set accept.  `what` is the
 * subcommand. */
static bool
check_no_change_options(const struct options *o, const char *what)
{
    static const char *const only[] = {"publish",        "subscribe", "deny-publish",
                                       "deny-subscribe", "role",      "password-stdin",
                                       "new-secret"};
    for (size_t i = 0; i < sizeof only / sizeof *only; i++)
        if (options_is_typed(o, only[i])) {
            fprintf(stderr, "hearsay " NAME ": --%s goes with add and set, not with %s\n", only[i],
                    what);
            return false;
        }
    return true;
}

/* Returns the subcommand that an unknown word probably means, or NULL.  The word may be another
 * tool's name for the subcommand, or a typo. */
static const char *
suggest_subcommand(const char *word)
{
    static const char *const own[]     = {"add", "set", "remove", "list", "check", "import"};
    static const char *const same[][2] = {
        {"create", "add"}, {"new", "add"},   {"change", "set"},    {"passwd", "set"},
        {"grant", "set"},  {"rm", "remove"}, {"delete", "remove"}, {"del", "remove"},
        {"ls", "list"},    {"show", "list"},
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++)
        if (strcmp(word, same[i][0]) == 0)
            return same[i][1];
    return nearest_name(word, own, sizeof own / sizeof *own);
}

/* Prints a usage error and returns EXIT_USAGE.  `word` is the unknown subcommand, or NULL. */
static int
print_usage_error(const char *word)
{
    const char *near = word ? suggest_subcommand(word) : NULL;
    if (near)
        fprintf(stderr, "hearsay " NAME ": unknown word '%.40s'; did you mean '%s'?", word, near);
    else
        fprintf(stderr, "hearsay " NAME ": write 'hearsay " NAME " %s'", usage.operands);
    fprintf(stderr, " (hearsay " NAME " --help)\n");
    return EXIT_USAGE;
}

int
cli_user(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    const char *what   = o.operand_count > 0 ? o.operand[0] : "";
    const char *name   = o.operand_count > 1 ? o.operand[1] : NULL;
    bool        is_one = o.operand_count == 2 && name[0] != '\0';
    if (strcmp(what, "add") == 0 || strcmp(what, "set") == 0)
        return is_one ? add_or_set_user(&o, name, what[0] == 'a') : print_usage_error(NULL);
    if (strcmp(what, "remove") != 0 && strcmp(what, "list") != 0 && strcmp(what, "check") != 0 &&
        strcmp(what, "import") != 0)
        return print_usage_error(what[0] != '\0' ? what : NULL);
    if (!check_no_change_options(&o, what))
        return EXIT_USAGE;
    if (what[0] == 'r' && is_one)
        return remove_user(&o, name);
    if (what[0] == 'l' && o.operand_count == 1)
        return list_users(&o);
    if (what[0] == 'c')
        return user_check(&o);
    if (what[0] == 'i' && name && o.operand_count <= 3)
        return user_import(&o, name, o.operand_count > 2 ? o.operand[2] : NULL,
                           is_given_as_flag(&o, "allow-anonymous"),
                           is_given_as_flag(&o, "certificate-users"));
    return print_usage_error(NULL);
}
