#include "server/jwt/issuer.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/file.h"
#include "io/http_client.h"
#include "server/access/users.h"

/* An attacker who alters the keys in transit can log in as anybody.  So the URL needs TLS, unless
 * it names this machine. */
static const char *
check_url(struct str url)
{
    static const char *const local[] = {"http://localhost", "http://127.0.0.1", "http://[::1]"};
    if (str_starts(url, STR("https://")) && url.n > strlen("https://"))
        return NULL;
    for (size_t i = 0; i < sizeof local / sizeof *local; i++) {
        struct str rest = str_cut(url, strlen(local[i]), url.n);
        struct str port = str_cut(rest, 0, str_index(rest, '/'));
        uint64_t   number;
        if (str_starts(url, str_of(local[i])) &&
            (port.n == 0 || (port.p[0] == ':' && str_to_u64(str_cut(port, 1, port.n), &number))))
            return NULL;
    }
    return "write an address that begins with https://; http:// is allowed only for localhost";
}

#define FIELD(name) .offset = offsetof(struct issuer_options, name)

static const struct section_option options[] = {
    {"issuer", SECTION_TEXT, FIELD(issuer), .is_required = true},
    {"audience", SECTION_TEXT, FIELD(audience), .is_required = true, .refuses_list = true},
    {"key", SECTION_FILE, FIELD(key_file)},
    {"secret-file", SECTION_FILE, FIELD(secret_file)},
    {"keys-url", SECTION_TEXT, FIELD(keys_url), .check = check_url, .refuses_list = true},
    {"ca-file", SECTION_FILE, FIELD(ca_file)},
    {"refresh", SECTION_TIME, FIELD(refresh_ms), .fallback = "15m", .least = "1s", .most = "1d"},
    {"user-claim", SECTION_TEXT, FIELD(user_claim), .fallback = "sub", .refuses_list = true},
    {"rights-claim", SECTION_TEXT, FIELD(rights_claim), .refuses_list = true},
    {"role", SECTION_REPEATED, FIELD(roles), .check = user_name_problem, .refuses_list = true},
    {"role-claim", SECTION_TEXT, FIELD(role_claim), .refuses_list = true},
    {0},
};

/* The message does not repeat the path, in case somebody has written the secret in its place. */
static enum err
read_key_file(struct issuer *issuer, struct buf *problem)
{
    const struct issuer_options *o         = &issuer->options;
    const bool                   is_secret = o->secret_file[0] != '\0';
    const char                  *option = is_secret ? "secret-file" : "key", *why = NULL;
    struct buf                   text;
    buf_init(&text, JWT_KEYS_BYTES_MAX);
    jwt_keys_clear(&issuer->keys);
    enum err e = file_read(is_secret ? o->secret_file : o->key_file, &text, &why);
    if (e != ERR_OK)
        e = config_section_refuse(issuer->section, option, problem,
                                  "the file cannot be read (%s); name a file of at most 256 KiB "
                                  "that the broker's user may read",
                                  why);
    else if ((why = jwt_keys_parse(&issuer->keys, is_secret ? JWT_KEYS_SECRET : JWT_KEYS_FILE,
                                   buf_str(&text))))
        e = config_section_refuse(issuer->section, option, problem, "the file is unusable: %s",
                                  why);
    if (text.cap > 0)
        explicit_bzero(text.p, text.cap);
    buf_fini(&text);
    return e;
}

static const char *
find_conflict(const struct issuer *issuer)
{
    const struct issuer_options *o = &issuer->options;
    /* The users of tokens are called "SECTION:SUBJECT", and "local:admin" is taken. */
    if (strlen(issuer->section->name) > ISSUER_NAME_BYTES_MAX ||
        strcmp(issuer->section->name, "local") == 0)
        return "choose a name of at most 24 characters, other than \"local\"";
    if ((o->key_file[0] != '\0') + (o->secret_file[0] != '\0') + (o->keys_url[0] != '\0') != 1)
        return "give exactly one of key, secret-file and keys-url";
    if (o->role_claim[0] != '\0' && o->roles.count == 0)
        return "role-claim needs a line role = USER for each role that a token may name";
    if ((o->rights_claim[0] != '\0') == (o->roles.count > 0))
        return "say what the holder of a token may do: give either role = USER, or rights-claim = "
               "CLAIM";
    if (o->roles.count > 1 && o->role_claim[0] == '\0')
        return "there are several roles; name the claim that chooses among them with role-claim";
    return o->keys_url[0] != '\0' ? http_client_load() : NULL;
}

enum err
issuers_check(const struct config_sections *sections, struct buf *problem)
{
    struct issuer_options earlier[ISSUERS_MAX];
    struct issuer         issuer = {0};
    for (uint32_t at = 0, count = 0;
         (issuer.section = config_sections_next(sections, "jwt", &at));) {
        if (config_section_read(issuer.section, options, &issuer.options, problem) != ERR_OK)
            return ERR_INVALID;
        const char *why = count < ISSUERS_MAX
                              ? find_conflict(&issuer)
                              : "there are more than 16 such sections; leave some out";
        for (uint32_t i = 0; i < count; i++)
            if (strcmp(earlier[i].issuer, issuer.options.issuer) == 0 &&
                strcmp(earlier[i].audience, issuer.options.audience) == 0)
                why = "an earlier section has the same issuer and audience; put all their keys "
                      "into one file";
        if (why)
            return config_section_refuse(issuer.section, NULL, problem, "%s", why);
        if (issuer.options.keys_url[0] == '\0' && read_key_file(&issuer, problem) != ERR_OK)
            return ERR_INVALID;
        jwt_keys_clear(&issuer.keys);
        earlier[count++] = issuer.options;
    }
    return ERR_OK;
}

/* Removes the issuer of an unchanged section from `all`, or makes a new one. */
static struct issuer *
take_issuer(struct issuers *all, struct config_section *section, struct buf *problem)
{
    for (uint32_t i = 0; i < all->count; i++) {
        struct issuer *old = all->at[i];
        if (strcmp(old->section->name, section->name) == 0 &&
            config_section_is_same(old->section, section)) {
            all->at[i] = all->at[--all->count];
            return old;
        }
    }
    struct issuer *issuer = mem_new(sizeof *issuer);
    issuer->all           = all;
    issuer->section       = config_section_hold(section);
    CHECK(config_section_read(section, options, &issuer->options, problem) == ERR_OK);
    if (issuer->options.keys_url[0] != '\0')
        issuer->fetch = key_fetch_new(issuer);
    return issuer;
}

void
issuers_load(struct issuers *all, const struct config_sections *sections)
{
    struct issuers loaded = *all;
    struct buf     problem;
    uint32_t       at = 0;
    loaded.count      = 0;
    buf_init(&problem, 0);
    for (struct config_section *section; (section = config_sections_next(sections, "jwt", &at));) {
        struct issuer *issuer     = take_issuer(all, section, &problem);
        loaded.at[loaded.count++] = issuer;
        if (issuer->fetch)
            key_fetch_refresh(issuer->fetch);
        else if (read_key_file(issuer, &problem) != ERR_OK) /* it has changed since the check */
            tracef(TRACE_ERROR,
                   "tokens are refused until you correct this and send the broker SIGHUP: %.*s",
                   STR_ARG(buf_str(&problem)));
        buf_reset(&problem);
    }
    buf_fini(&problem);
    issuers_close(all);
    *all = loaded;
}

void
issuers_close(struct issuers *all)
{
    while (all->count > 0) {
        struct issuer *issuer = all->at[--all->count];
        key_fetch_free(issuer->fetch);
        jwt_keys_clear(&issuer->keys);
        config_section_drop(issuer->section);
        mem_free(issuer);
    }
}

struct issuer *
issuers_find(const struct issuers *all, struct str name)
{
    for (uint32_t i = 0; i < all->count; i++)
        if (str_eq(str_of(all->at[i]->section->name), name))
            return all->at[i];
    return NULL;
}
