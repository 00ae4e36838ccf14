/* Completes the chain of the broker's certificate.
 *
 * If a certfile holds only one certificate, Mosquitto also sends the intermediate certificates that
 * it finds in cafile and capath.  Most guides for Let's Encrypt rely on that, with "certfile
 * cert.pem" and "cafile chain.pem".  Hearsay needs the whole chain in the file of tls-cert. */
#include "cli/mosquitto/chain.h"

#include "cli/mosquitto/files.h"

#include <openssl/err.h>
#include <openssl/pem.h>

/* Returns the first certificate of a file, which the caller frees, or NULL.  Sets *has_more to
 * whether another certificate follows it. */
static X509 *
read_first_certificate(const char *path, bool *has_more)
{
    BIO  *file   = BIO_new_file(path, "r");
    X509 *first  = file ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    X509 *second = first ? PEM_read_bio_X509(file, NULL, NULL, NULL) : NULL;
    *has_more    = second != NULL;
    X509_free(second);
    BIO_free(file);
    return first;
}

/* Returns `leaf` and its intermediate certificates as PEM, or NULL if there are none of those.
 * Either path may be NULL. */
static const char *
build_chain(struct findings *f, X509 *leaf, const char *cafile, const char *capath)
{
    X509_STORE     *store  = X509_STORE_new();
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    BIO            *pem    = BIO_new(BIO_s_mem());
    int             count  = 0;
    char           *text   = NULL;
    CHECK(store && search && pem && X509_STORE_CTX_init(search, store, leaf, NULL) == 1);
    if (X509_STORE_load_locations(store, cafile, capath) == 1)
        (void)X509_verify_cert(search); /* it fails without the root, which clients have */
    const STACK_OF(X509) *chain = X509_STORE_CTX_get0_chain(search);
    for (; count < sk_X509_num(chain) && X509_self_signed(sk_X509_value(chain, count), 0) != 1;
         count++)
        CHECK(PEM_write_bio_X509(pem, sk_X509_value(chain, count)) == 1);
    size_t      bytes = (size_t)BIO_get_mem_data(pem, &text);
    const char *copy =
        count > 1 ? findings_copy(f, (struct str){(const uint8_t *)text, bytes}) : NULL;
    BIO_free(pem);
    X509_STORE_CTX_free(search);
    X509_STORE_free(store);
    return copy;
}

/* Returns the path of certbot's fullchain.pem if it lies beside `certfile` and belongs to `leaf`.
 */
static const char *
find_full_chain(struct findings *f, const char *certfile, const X509 *leaf)
{
    const char *slash = strrchr(certfile, '/');
    const char *path =
        findings_format(f, "%.*sfullchain.pem", slash ? (int)(slash - certfile) + 1 : 0, certfile);
    bool  has_more;
    X509 *first   = read_first_certificate(path, &has_more);
    bool  is_same = has_more && X509_cmp(first, leaf) == 0;
    X509_free(first);
    return is_same ? path : NULL;
}

const char *
chain_complete(struct translation *t, const struct mosquitto_listener *l)
{
    struct findings  *f      = &t->findings;
    struct directive *cafile = conf_find(&t->conf, l->section, "cafile");
    struct directive *capath = conf_find(&t->conf, l->section, "capath");
    const char       *chain  = NULL;
    bool              has_more;
    X509             *leaf = read_first_certificate(l->cert.path, &has_more);
    if (leaf && !has_more)
        chain = build_chain(f, leaf, cafile ? files_locate(f, t->conf.path, cafile->value) : NULL,
                            capath ? files_locate(f, t->conf.path, capath->value) : NULL);
    const char *path = chain ? find_full_chain(f, l->cert.path, leaf) : l->cert.path;
    X509_free(leaf);
    ERR_clear_error();
    if (!path) {
        path = translation_add_file(t, "chain.crt", chain);
        findings_add_gap(f, l->cert.source->at,
                         "tls-cert is a copy of this certificate with its intermediate ones; for "
                         "renewals, set it to a file that has the whole chain");
    }
    if (chain)
        directive_judge(cafile ? cafile : capath, VERDICT_TAKEN,
                        findings_format(f, "the intermediate certificates in %s", path));
    return path;
}
