#include "server/access/tokens.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/trace.h"
#include "front/refusal.h"
#include "io/clock.h"
#include "server/access/access_private.h"
#include "server/access/rights.h"
#include "server/jwt/jwt.h"

#include <stdio.h>

enum { CLOCK_CHECK_MS = 60000 }; /* a jump of the wall clock is noticed within this time */
enum { CLAIM_WARNING_MS = 60000 };

/* ---- the user of a token ---- */

static bool
read_subject(struct json_value claim, char subject[TOKEN_SUBJECT_BYTES_MAX + 1])
{
    uint8_t    room[JWT_BYTES_MAX];
    struct str text = claim.raw;
    if ((claim.kind != JSON_KIND_NUMBER && !json_text(&claim, room, &text)) || text.n == 0 ||
        text.n > TOKEN_SUBJECT_BYTES_MAX)
        return false;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] < ' ' || text.p[i] == 0x7f)
            return false;
    memcpy(subject, text.p, text.n);
    subject[text.n] = '\0';
    return true;
}

/* The second half of a long name is replaced with a digest.  Only such names have the full length,
 * so no subject can imitate one. */
static void
write_name(const struct token_login *t, char name[USER_NAME_BYTES_MAX + 1])
{
    char   digest[SECRET_HASH_BYTES];
    size_t kept = USER_NAME_BYTES_MAX / 2;
    if (snprintf(name, USER_NAME_BYTES_MAX + 1, "%s:%s", t->section->name, t->subject) <
        USER_NAME_BYTES_MAX)
        return;
    while (((uint8_t)name[kept] & 0xc0) == 0x80) /* in the middle of a character */
        kept--;
    name[kept++] = '~';
    secret_digest(str_of(t->subject), digest);
    memcpy(name + kept, digest + strlen("sha256:"), USER_NAME_BYTES_MAX - kept);
}

static const char *
copy_role(const struct users *users, const struct issuer_options *o, const struct jwt *jwt,
          struct token_login *t)
{
    for (uint32_t i = 0; i < o->roles.count; i++) {
        if (o->role_claim[0] != '\0' && !jwt_claim_has(jwt, o->role_claim, o->roles.at[i]))
            continue;
        struct user *role = users_find(users, str_of(o->roles.at[i]));
        if (!role || role->is_damaged)
            return "the user that serves as the token's role is missing or damaged; add it with "
                   "'hearsay user add'";
        user_keep(t->role = role);
        t->user = user_copy(role);
        return NULL;
    }
    return "the token has none of the roles of its [jwt] section; check role and role-claim";
}

/* A claim gives only rules for topics.  It cannot make a monitor or an administrator. */
static const char *
read_rights(struct json_value claim, struct token_login *t)
{
    t->user = user_new(0);
    if (claim.kind != JSON_KIND_OBJECT || user_apply_json(t->user, claim.raw))
        return "the claim that rights-claim names is missing or invalid; it has to be an object "
               "with lists of filters: publish, subscribe, deny_publish, deny_subscribe";
    t->user->role = ROLE_NONE;
    return NULL;
}

/* Such a token logs in, since a claim without lists is valid.  But most likely its issuer writes
 * the lists under other names, such as "pub" and "sub". */
static void
warn_of_foreign_claim(const struct server *s, struct issuer *issuer, const struct jwt *jwt)
{
    const struct json_value claim = jwt_claim(jwt, issuer->options.rights_claim);
    struct json_members     members;
    const char             *syntax;
    if (!mono_reached(server_now(s), issuer->next_claim_warning_at) ||
        claim.kind != JSON_KIND_OBJECT || json_parse(claim.raw, &members, &syntax) != ERR_OK ||
        members.count == 0)
        return;
    for (int list = 0; list < USER_LISTS; list++)
        if (json_member(&members, user_member_name((enum user_member)(USER_PUBLISH + list))))
            return;
    issuer->next_claim_warning_at = mono_after(server_now(s), CLAIM_WARNING_MS);
    tracef(TRACE_WARN,
           "a token of [jwt \"%s\"] gives no rights: its claim '%s' has none of the lists publish, "
           "subscribe, deny_publish and deny_subscribe. Have the issuer write them, or correct "
           "rights-claim",
           issuer->section->name, issuer->options.rights_claim);
}

static const char *
make_user(const struct users *users, const struct issuer_options *o, const struct jwt *jwt,
          struct token_login *t)
{
    if (!read_subject(jwt_claim(jwt, o->user_claim), t->subject))
        return "the token names no user; the claim sub, or the one that user-claim names, needs 1 "
               "to 128 bytes without control characters";
    const char *why = o->roles.count > 0 ? copy_role(users, o, jwt, t)
                                         : read_rights(jwt_claim(jwt, o->rights_claim), t);
    if (why)
        return why;
    write_name(t, t->user->name);
    t->user->id      = hash64(str_of(t->user->name));
    t->user->subject = str_of(t->subject);
    snprintf(t->sender, sizeof t->sender, "%s%c%s%c%s", t->user->name, SENDER_SEPARATOR,
             t->role ? t->role->name : "", SENDER_SEPARATOR, t->subject);
    return NULL;
}

/* The rights in a claim cannot change, and were checked when the broker took the message. */
bool
token_sender_may_publish(const struct server *s, const struct login *who, struct str topic)
{
    const struct str name    = sender_name(who->user),
                     section = str_cut(name, 0, str_index(name, ':'));
    const struct str rest = str_cut(who->user, name.n + 1, who->user.n), role = sender_name(rest);
    const struct issuer *issuer = issuers_find(&s->access->issuers, section);
    const struct user   *stored = users_find(&s->access->users, role);
    if (!issuer || role.n == 0)
        return issuer && issuer->options.roles.count == 0;
    for (uint32_t i = 0; stored && i < issuer->options.roles.count; i++)
        if (str_eq(role, str_of(issuer->options.roles.at[i]))) {
            struct user holder = *stored;
            holder.subject     = str_cut(rest, role.n + 1, rest.n);
            return rights_allow_publish(&holder, who->client, topic);
        }
    return false;
}

/* ---- expiry ---- */

/* Returns 0 if the token has expired. */
static uint64_t
time_left_ms(const struct server *s, const struct token_login *t)
{
    int64_t by_wall = t->expires_s * 1000 - wall_now().ms;
    if (by_wall <= 0 || mono_reached(server_now(s), t->expires_at))
        return 0;
    uint64_t by_mono = mono_since(t->expires_at, server_now(s));
    return by_mono < (uint64_t)by_wall ? by_mono : (uint64_t)by_wall;
}

static void
schedule_check(struct server *s, struct token_login *t)
{
    uint64_t ms = time_left_ms(s, t);
    loop_timer_set(s->loop, &t->timer,
                   mono_after(server_now(s), ms < CLOCK_CHECK_MS ? ms : CLOCK_CHECK_MS));
}

/* An idle HTTP connection is only logged out, so the log has no line for it. */
static void
on_expiry_check(void *ctx)
{
    struct conn *c = ctx;
    if (conn_is_closing(c) || !c->front->ousted)
        return;
    if (time_left_ms(c->server, c->token) > 0) {
        schedule_check(c->server, c->token);
        return;
    }
    struct trace_about before = conn_about(c, 0);
    if (c->front != &front_http)
        conn_report_refusal(
            c, &(struct refusal){.kind = REFUSAL_CLOSED, .code = "token_expired"},
            "its token has expired; the client has to connect again with a new one");
    c->front->ousted(c);
    trace_about(before);
}

bool
token_is_outdated(const struct server *s, const struct token_login *t)
{
    const struct issuer *issuer = issuers_find(&s->access->issuers, str_of(t->section->name));
    return !issuer || issuer->section != t->section ||
           !jwt_keys_have(&issuer->keys, t->key_fingerprint) || time_left_ms(s, t) == 0 ||
           (t->role && users_find(&s->access->users, str_of(t->role->name)) != t->role);
}

void
token_free(struct server *s, struct token_login *t)
{
    if (!t)
        return;
    loop_timer_stop(s->loop, &t->timer);
    config_section_drop(t->section);
    user_drop(t->user);
    user_drop(t->role);
    mem_free(t);
}

/* ---- the login ---- */

static enum err
refuse_token(struct conn *c, const struct login *l, const char *code, const char *why)
{
    /* The user name is left out, because some clients send the token there, too. */
    const struct refusal refusal = {.kind = REFUSAL_LOGIN, .code = code, .client = l->client};
    conn_report_refusal(c, &refusal, "%s", why);
    if (l->why)
        *l->why = why;
    return ERR_REFUSED;
}

/* Returns NULL and sets *why if no section is for this token. */
static struct issuer *
choose_issuer(const struct issuers *all, const struct jwt *jwt, const char **why)
{
    const struct json_value named = jwt_claim(jwt, "iss");
    *why = "no [jwt] section has the token's issuer; the option issuer has to equal the claim iss, "
           "including a final slash";
    for (uint32_t i = 0; i < all->count; i++) {
        if (!json_text_is(&named, str_of(all->at[i]->options.issuer)))
            continue;
        if (jwt_claim_has(jwt, "aud", all->at[i]->options.audience))
            return all->at[i];
        *why = "the token is meant for another service; its claim aud has to contain the audience "
               "of the [jwt] section";
    }
    return NULL;
}

/* The cheap checks come first, so that most bad tokens cost no signature. */
enum err
token_check(struct conn *c, const struct login *l, struct token_login **out)
{
    struct server        *s      = c->server;
    const int64_t         now_ms = wall_now().ms;
    const struct jwt_key *key    = NULL;
    struct jwt            jwt;
    int64_t               expires_s;
    const char           *why = jwt_decode(l->secret, &jwt);
    if (why)
        return refuse_token(c, l, "token_malformed", why);
    struct issuer *issuer = choose_issuer(&s->access->issuers, &jwt, &why);
    if (!issuer)
        return refuse_token(c, l, "token_issuer", why);
    if ((why = jwt_check_times(&jwt, now_ms / 1000, &expires_s)))
        return refuse_token(c, l, "token_time", why);
    enum err e      = jwt_verify(&jwt, &issuer->keys, &key);
    bool may_be_new = e == ERR_NOTFOUND || (e == ERR_REFUSED && (jwt.key_id == 0 || key->id == 0));
    if (may_be_new && issuer->fetch && key_fetch_on_unknown_key(issuer->fetch)) {
        login_wait(c, server_now(s));
        return ERR_BUSY;
    }
    if (e == ERR_NOTFOUND)
        return refuse_token(c, l, "token_key",
                            "the broker has no key with the token's key id and algorithm; check "
                            "the keys of the [jwt] section");
    if (e != ERR_OK)
        return refuse_token(c, l, "token_signature",
                            "the token's signature is wrong; check that the [jwt] section has the "
                            "issuer's current key");
    struct token_login *t = mem_new(sizeof *t);
    t->section            = config_section_hold(issuer->section);
    t->key_fingerprint    = key->fingerprint;
    t->expires_s          = expires_s;
    t->expires_at         = mono_after(server_now(s), (uint64_t)(expires_s * 1000 - now_ms));
    t->timer              = (struct loop_timer){.fire = on_expiry_check, .ctx = c};
    if ((why = make_user(&s->access->users, &issuer->options, &jwt, t))) {
        token_free(s, t);
        return refuse_token(c, l, "token_claims", why);
    }
    if (!t->role)
        warn_of_foreign_claim(s, issuer, &jwt);
    schedule_check(s, t);
    *out = t;
    return ERR_OK;
}
