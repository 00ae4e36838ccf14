#include "cli/init/bundle.h"

#include "base/text.h"
#include "codec/base64.h"
#include "io/file.h"

#include <ctype.h>
#include <openssl/sha.h>

#define DAMAGED "the invitation is damaged or incomplete: copy all of it, or invite again"

enum { NAME_BYTES_MAX = 200, COPY_NAME_BYTES_MAX = 100, LINE_BYTES = 64 };

static bool
is_name_byte(uint8_t byte)
{
    return isalnum(byte) || byte == '.' || byte == '-' || byte == '_' || byte == ':';
}

static bool
is_allowed_name(struct str name)
{
    size_t     slash  = str_index(name, '/');
    struct str folder = str_cut(name, 0, slash), file = str_cut(name, slash + 1, name.n);
    if (slash == name.n)
        return str_eq(name, STR(INIT_CONFIG)) || str_eq(name, STR(INIT_KEY));
    for (size_t i = 0; i < file.n; i++)
        if (!is_name_byte(file.p[i]))
            return false;
    return (str_eq(folder, STR(INIT_TLS)) || str_eq(folder, STR(INIT_COPIES))) && file.n > 0 &&
           file.n <= NAME_BYTES_MAX && file.p[0] != '.';
}

struct bundle_file *
bundle_find(const struct bundle *b, const char *name)
{
    struct bundle_file *f = b->first;
    while (f && strcmp(f->name, name) != 0)
        f = f->next;
    return f;
}

struct bundle_file *
bundle_add(struct bundle *b, const char *name, struct str text)
{
    if (b->count == BUNDLE_FILES_MAX || text.n > BUNDLE_BYTES_MAX - b->bytes)
        return NULL;
    struct bundle_file *f  = arena_take(&b->draft->arena, sizeof *f);
    uint8_t            *at = arena_take(&b->draft->arena, text.n + 1);
    *f = (struct bundle_file){.name = name, .text = {at, text.n}, .next = b->first};
    str_copy(&at, text);
    b->count++;
    b->bytes += text.n;
    return b->first = f;
}

static const char *
choose_name(const struct bundle *b, const char *path)
{
    char        plain[COPY_NAME_BYTES_MAX + 1] = "";
    const char *base                           = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
    for (size_t i = 0; base[i] != '\0' && i < COPY_NAME_BYTES_MAX; i++)
        plain[i] =
            (char)(is_name_byte((uint8_t)base[i]) && (i > 0 || base[i] != '.') ? base[i] : '_');
    const char *name = draft_format(b->draft, INIT_COPIES "/%s", plain);
    if (!bundle_find(b, name))
        return name;
    for (size_t number = b->count;; number++)
        if (!bundle_find(b, name = draft_format(b->draft, INIT_COPIES "/%zu-%s", number, plain)))
            return name;
}

struct bundle_file *
bundle_copy(struct bundle *b, const struct place *p, const char *path, const char *name)
{
    struct bundle_file *f = NULL;
    struct buf          text;
    const char         *why = "the files are too many or too large together";
    for (struct bundle_file *has = b->first; has && !name; has = has->next)
        if (has->source && strcmp(has->source, path) == 0)
            return has;
    buf_init(&text, BUNDLE_BYTES_MAX);
    const char *reason;
    if (file_read(path, &text, &reason) == ERR_OK)
        f = bundle_add(b, name ? name : choose_name(b, path), buf_str(&text));
    else
        why = reason;
    buf_fini(&text);
    if (f)
        f->source = path;
    else
        place_say(p, "cannot copy '%s', which the options name: %s", path, why);
    return f;
}

/* ---- invitations ---- */

void
bundle_write_invitation(const struct bundle *b, struct buf *out)
{
    uint8_t    hash[SHA256_DIGEST_LENGTH] = {0};
    struct buf bytes = {0}, letters = {0};
    CHECK(buf_add(&bytes, (struct str){hash, sizeof hash}) == ERR_OK);
    for (const struct bundle_file *f = b->first; f; f = f->next) {
        buf_sayf(&bytes, "%s %zu\n", f->name, f->text.n);
        CHECK(buf_add(&bytes, f->text) == ERR_OK);
    }
    SHA256(bytes.p + sizeof hash, bytes.n - sizeof hash, bytes.p);
    CHECK(base64_encode(&letters, buf_str(&bytes)) == ERR_OK);
    buf_sayf(out, INVITATION_BEGIN "\n");
    for (size_t at = 0; at < letters.n; at += LINE_BYTES)
        buf_sayf(out, "%.*s\n", STR_ARG(str_cut(buf_str(&letters), at, at + LINE_BYTES)));
    buf_sayf(out, INVITATION_END "\n");
    buf_fini(&letters);
    buf_fini(&bytes);
}

/* Appends the letters between the BEGIN and the END line to `letters`. */
static const char *
find_letters(struct str text, struct buf *letters)
{
    const char *why       = text_skip_bom(&text);
    bool        has_begun = false;
    for (struct str line; !why && text_next_line(&text, &line);) {
        if (has_begun && str_holds(line, STR(INVITATION_END)))
            return NULL;
        if (has_begun)
            CHECK(buf_add(letters, str_trim(line)) == ERR_OK);
        has_begun |= str_holds(line, STR(INVITATION_BEGIN));
    }
    return why         ? why
           : has_begun ? DAMAGED
                       : "standard input has no invitation: make one with 'hearsay invite' at a "
                         "broker of the cluster";
}

static bool
read_files(struct bundle *b, struct str rest)
{
    while (rest.n > 0) {
        size_t     end  = str_index(rest, '\n');
        struct str name = str_cut(rest, 0, str_index(str_cut(rest, 0, end), ' '));
        uint64_t   bytes;
        if (end == rest.n || !is_allowed_name(name) ||
            !str_to_u64(str_cut(rest, name.n + 1, end), &bytes) || bytes > rest.n - end - 1)
            return false;
        const char *copy = draft_format(b->draft, "%.*s", STR_ARG(name));
        size_t      next = end + 1 + (size_t)bytes;
        if (bundle_find(b, copy) || !bundle_add(b, copy, str_cut(rest, end + 1, next)))
            return false;
        rest = str_cut(rest, next, rest.n);
    }
    return bundle_find(b, INIT_CONFIG) && bundle_find(b, INIT_KEY);
}

const char *
bundle_read_invitation(struct bundle *b, struct str text)
{
    uint8_t     hash[SHA256_DIGEST_LENGTH];
    struct buf  letters = {0};
    struct str  bytes   = {0};
    const char *why     = find_letters(text, &letters);
    uint8_t    *room    = arena_take(&b->draft->arena, letters.n + 1);
    if (!why && (base64_decode(buf_str(&letters), room, &bytes) != ERR_OK || bytes.n < sizeof hash))
        why = DAMAGED;
    buf_fini(&letters);
    if (why)
        return why;
    struct str files = str_cut(bytes, sizeof hash, bytes.n);
    if (memcmp(SHA256(files.p, files.n, hash), room, sizeof hash) != 0)
        return DAMAGED;
    return read_files(b, files) ? NULL
                                : "this version does not understand the invitation: install the "
                                  "same version on both machines";
}
