#include "base/foreign_file.h"

#include "base/text.h"

enum { LINES_MAX = 30 }; /* that are examined, not counting comments and empty lines */

static enum foreign_file
classify_line(struct str line)
{
    /* "user" is missing, because it begins lines in two kinds of files. */
    static const char *const directive[] = {
        "listener",    "allow_anonymous",       "password_file", "acl_file",
        "persistence", "include_dir",           "log_dest",      "pid_file",
        "connection",  "per_listener_settings", "bind_address",  "plugin",
    };
    struct str word = str_cut(line, 0, str_index(line, ' '));
    struct str rest = str_trim(str_cut(line, word.n, line.n));
    struct str hash = str_cut(line, str_index(line, ':'), line.n);
    if (str_starts(hash, STR(":$7$")) || str_starts(hash, STR(":$6$")))
        return FOREIGN_PASSWORDS;
    if (rest.n == 0 || rest.p[0] == '=')
        return FOREIGN_NONE;
    for (size_t i = 0; i < sizeof directive / sizeof *directive; i++)
        if (str_eq(word, str_of(directive[i])))
            return FOREIGN_CONFIG;
    return str_eq(word, STR("topic")) || str_eq(word, STR("pattern")) ? FOREIGN_ACLS : FOREIGN_NONE;
}

enum foreign_file
foreign_file_kind(struct str text)
{
    enum foreign_file kind = FOREIGN_NONE;
    struct str        line;
    if (str_eq(str_cut(text, 3, 15), STR("mosquitto db")))
        return FOREIGN_DATABASE;
    (void)text_skip_bom(&text);
    if (str_starts(text_clean_value(text), STR("{")))
        return str_holds(text, STR("\"defaultACLAccess\"")) || str_holds(text, STR("\"rolename\""))
                   ? FOREIGN_DYNAMIC
                   : FOREIGN_NONE;
    for (int count = 0;
         kind == FOREIGN_NONE && count < LINES_MAX && text_next_line(&text, &line);) {
        line = str_trim(line);
        if (line.n == 0 || line.p[0] == '#')
            continue;
        if (str_starts(str_cut(line, str_index(line, ' '), line.n), STR(" = ")))
            break; /* a hearsay.conf, into which somebody may have pasted a line of Mosquitto */
        kind = classify_line(line);
        count++;
    }
    return kind;
}

const char *
foreign_file_advice(enum foreign_file kind)
{
    switch (kind) {
    case FOREIGN_NONE:
        break;
    case FOREIGN_CONFIG:
        return "it is a configuration of Mosquitto; translate it with 'hearsay init "
               "--from-mosquitto FILE'";
    case FOREIGN_PASSWORDS:
        return "it is a password_file of Mosquitto; take it over with 'hearsay user import FILE'";
    case FOREIGN_ACLS:
        return "it is an acl_file of Mosquitto; take it over with 'hearsay user import PASSWORDS "
               "FILE'";
    case FOREIGN_DYNAMIC:
        return "it is a dynamic-security.json of Mosquitto; take it over with 'hearsay user import "
               "FILE'";
    case FOREIGN_DATABASE:
        return "it is the database of Mosquitto; while Mosquitto runs, copy its retained messages "
               "with 'hearsay import --from mqtt://HOST'";
    }
    return NULL;
}
