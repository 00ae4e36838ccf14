#include "server/access/admin_password.h"

#include "base/hash.h"
#include "io/file.h"
#include "server/access/access_private.h"

#include <string.h>

#define ADMIN_NAME "admin"
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* Removes what editors and `echo` put around a line.  Spaces belong to the password. */
static struct str
strip_line(struct str text)
{
    if (str_starts(text, STR(BYTE_ORDER_MARK)))
        text = str_cut(text, sizeof BYTE_ORDER_MARK - 1, text.n);
    while (text.n > 0 && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == '\r'))
        text.n--;
    return text;
}

/* Returns NULL, or what is wrong with the file. */
static const char *
hash_file(const char *path, char hash[SECRET_HASH_BYTES])
{
    struct buf  text;
    const char *why = NULL;
    buf_init(&text, 64 << 10);
    if (file_read(path, &text, &why) == ERR_OK) {
        struct str password = strip_line(buf_str(&text));
        if (password.n == 0)
            why = "it is empty";
        else if (memchr(password.p, '\n', password.n) || memchr(password.p, '\0', password.n))
            why = "it is not a single line of text";
        else
            why = secret_hash(password, hash) ? NULL : "the password is longer than 1024 bytes";
    }
    buf_fini(&text);
    return why;
}

enum err
admin_password_load(struct server *s, struct buf *problem)
{
    const struct config *c = s->config;
    if (c->admin_password_file[0] == '\0')
        return ERR_OK;
    if (c->join[0] != '\0' && c->cluster_key[0] == '\0' && !s->facts.engine.lacks[FEATURE_PEERS]) {
        buf_sayf(problem, "with admin-password-file, join needs a cluster-key: make one with "
                          "'hearsay key', and give it to all brokers");
        return ERR_INVALID;
    }
    /* The id is the same at every broker and start, because delayed messages refer to it. */
    struct user *admin = user_new(hash64(STR(ADMIN_NAME)));
    const char  *why   = hash_file(c->admin_password_file, admin->hash);
    if (why) {
        buf_sayf(problem,
                 "admin-password-file '%s': %s; name a file that the broker's user can read, with "
                 "the password as its only line",
                 c->admin_password_file, why);
        user_drop(admin);
        return ERR_INVALID;
    }
    memcpy(admin->name, ADMIN_NAME, sizeof ADMIN_NAME);
    admin->role                 = ROLE_ADMIN;
    s->access->users.file_admin = admin;
    return ERR_OK;
}
