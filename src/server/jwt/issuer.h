/* issuer.h - the sections [jwt "NAME"]: whose tokens the broker accepts, and with which keys.
 *
 * Keys come from a file, which is read at the start and at SIGHUP, or from a URL (key_fetch.c).  An
 * issuer lives as long as its section stays the same. */
#ifndef SERVER_JWT_ISSUER_H
#define SERVER_JWT_ISSUER_H

#include "io/loop.h"
#include "server/config/config_sections.h"
#include "server/jwt/jwt_keys.h"

enum { ISSUERS_MAX = 16, ISSUER_NAME_BYTES_MAX = 24 };

/* The texts belong to the section, and are empty if the option is not given. */
struct issuer_options {
    const char           *issuer, *audience;
    const char           *key_file, *secret_file, *keys_url, *ca_file;
    const char           *user_claim, *rights_claim, *role_claim;
    struct section_values roles;
    uint64_t              refresh_ms;
};

struct issuer {
    struct issuers        *all;
    struct config_section *section;
    struct issuer_options  options;
    struct jwt_keys        keys;
    struct mono            next_claim_warning_at;
    struct key_fetch      *fetch; /* NULL unless the keys come from a URL */
};

struct issuers {
    struct loop *loop;
    const char  *data_dir; /* empty if the engine has no data folder */
    /* Called when a fetch has replaced the keys of an issuer. */
    void (*on_keys_changed)(void *ctx);
    void *ctx;

    struct issuer *at[ISSUERS_MAX]; /* in the order of the file */
    uint32_t       count;
};

/* Checks the sections and their key files.  INVALID appends one line to `problem`. */
MUST_USE enum err issuers_check(const struct config_sections *sections, struct buf *problem);
/* Replaces the issuers with those of the sections, which must have been checked. */
void issuers_load(struct issuers *all, const struct config_sections *sections);
/* Frees all issuers.  Call it before the loop is freed. */
void issuers_close(struct issuers *all);
/* Returns the issuer whose section has this name, or NULL. */
struct issuer *issuers_find(const struct issuers *all, struct str name);

/* ---- key_fetch.c ---- */

/* Gives the issuer the keys that were saved on disk, if there are any. */
struct key_fetch *key_fetch_new(struct issuer *issuer);
void              key_fetch_free(struct key_fetch *fetch); /* accepts NULL */
/* Fetches the keys in the next turn of the loop, and from then on regularly. */
void key_fetch_refresh(struct key_fetch *fetch);
/* Reports a token that the keys do not verify.  Returns true if its login should wait, because new
 * keys may be about to arrive. */
bool key_fetch_on_unknown_key(struct key_fetch *fetch);

#endif
