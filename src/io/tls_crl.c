#include "io/tls_crl.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/trace.h"

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <time.h>

enum { LISTS_MAX = 256, NAME_BYTES = 200 };
enum { REASON_BITS = 9, ALL_REASONS = (1 << REASON_BITS) - 2 }; /* bit 0 is unused */

struct list_entry {
    X509_CRL             *crl;
    X509                 *authority;
    ISSUING_DIST_POINT   *scope;   /* NULL: all certificates of the authority */
    unsigned              reasons; /* for which the list has all revocations in its scope */
    struct tls_crl_period period;
};

struct tls_crls {
    bool              is_required;
    uint32_t          count;
    struct list_entry at[LISTS_MAX];
};

/* The file that is being loaded. */
struct list_source {
    const char *path;
    bool        is_in_client_ca;
    const STACK_OF(X509_INFO) * authorities; /* the content of client_ca */
    struct buf *problem;
};

int64_t
tls_time_s(const ASN1_TIME *time)
{
    struct tm parts = {0};
    return time && ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : INT64_MAX;
}

/* ---- loading ---- */

/* Returns the certificates and lists in a PEM file, or NULL if one of them is damaged. */
static STACK_OF(X509_INFO) * read_pem(const char *path)
{
    static char no_passphrase[] = ""; /* with NULL, OpenSSL would ask at the terminal */
    BIO        *file            = BIO_new_file(path, "r");
    STACK_OF(X509_INFO) *items =
        file ? PEM_X509_INFO_read_bio(file, NULL, NULL, no_passphrase) : NULL;
    BIO_free(file);
    return items;
}

/* Returns the list in a file that holds exactly one list in DER format, as authorities publish
 * them.  Returns NULL for any other file. */
static X509_CRL *
read_der(const char *path)
{
    BIO      *file = BIO_new_file(path, "rb");
    X509_CRL *crl  = file ? d2i_X509_CRL_bio(file, NULL) : NULL;
    char      more;
    if (crl && BIO_read(file, &more, 1) > 0) {
        X509_CRL_free(crl);
        crl = NULL;
    }
    BIO_free(file);
    return crl;
}

static X509 *
find_signer(X509_CRL *crl, const STACK_OF(X509_INFO) * authorities)
{
    for (int i = 0; i < sk_X509_INFO_num(authorities); i++) {
        X509 *cert = sk_X509_INFO_value(authorities, i)->x509;
        if (cert && X509_NAME_cmp(X509_get_subject_name(cert), X509_CRL_get_issuer(crl)) == 0 &&
            X509_CRL_verify(crl, X509_get0_pubkey(cert)) == 1)
            return cert;
    }
    return NULL;
}

static bool
has_unknown_critical(const STACK_OF(X509_EXTENSION) * extensions)
{
    for (int i = 0; i < sk_X509_EXTENSION_num(extensions); i++) {
        X509_EXTENSION *one = sk_X509_EXTENSION_value(extensions, i);
        int             id  = OBJ_obj2nid(X509_EXTENSION_get_object(one));
        if (X509_EXTENSION_get_critical(one) && id != NID_issuing_distribution_point &&
            id != NID_authority_key_identifier && id != NID_certificate_issuer)
            return true;
    }
    return false;
}

/* A delta list is complete for no reason, and neither is one that we do not fully understand (RFC
 * 5280, sections 5.2 and 5.3). */
static unsigned
find_reasons(X509_CRL *crl, const ISSUING_DIST_POINT *scope)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    if (X509_CRL_get_ext_by_NID(crl, NID_delta_crl, -1) >= 0 ||
        (!scope && X509_CRL_get_ext_by_NID(crl, NID_issuing_distribution_point, -1) >= 0) ||
        has_unknown_critical(X509_CRL_get0_extensions(crl)))
        return 0;
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++)
        if (has_unknown_critical(X509_REVOKED_get0_extensions(sk_X509_REVOKED_value(entries, i))))
            return 0;
    unsigned reasons = 0;
    for (int bit = 1; bit < REASON_BITS; bit++)
        if (!scope || !scope->onlysomereasons ||
            ASN1_BIT_STRING_get_bit(scope->onlysomereasons, bit))
            reasons |= 1U << bit;
    return reasons;
}

static enum err
refuse_list(const X509_CRL *crl, const struct list_source *from, const char *why)
{
    char issuer[NAME_BYTES];
    X509_NAME_oneline(X509_CRL_get_issuer(crl), issuer, sizeof issuer);
    buf_sayf(from->problem, "%s: the revocation list of '%s' in '%s' %s",
             from->is_in_client_ca ? "tls-client-ca" : "tls-crl", issuer, from->path, why);
    return ERR_INVALID;
}

static enum err
add_list(struct tls_crls *lists, X509_CRL *crl, const struct list_source *from)
{
    X509 *authority = find_signer(crl, from->authorities);
    if (!authority)
        return refuse_list(crl, from,
                           "is not signed by any authority in tls-client-ca; add the certificate "
                           "of its authority to that file, or remove the list");
    ISSUING_DIST_POINT *scope =
        X509_CRL_get_ext_d2i(crl, NID_issuing_distribution_point, NULL, NULL);
    bool is_indirect = scope && scope->indirectCRL > 0;
    if (is_indirect || lists->count == LISTS_MAX)
        ISSUING_DIST_POINT_free(scope);
    if (is_indirect)
        return refuse_list(crl, from,
                           "is an indirect list, which speaks for other authorities; use a list "
                           "that each authority has signed itself");
    if (lists->count == LISTS_MAX)
        return refuse_list(crl, from,
                           "is one more than the 256 lists that a broker loads; keep only the "
                           "newest list of each authority");
    /* The first search sorts the entries, which must not happen on two threads at once. */
    (void)X509_CRL_get0_by_cert(crl, NULL, authority);
    CHECK(X509_CRL_up_ref(crl) == 1 && X509_up_ref(authority) == 1);
    lists->at[lists->count++] = (struct list_entry){
        .crl       = crl,
        .authority = authority,
        .scope     = scope,
        .reasons   = find_reasons(crl, scope),
        .period    = {.begin_s         = tls_time_s(X509_CRL_get0_lastUpdate(crl)),
                      .end_s           = tls_time_s(X509_CRL_get0_nextUpdate(crl)),
                      .is_in_client_ca = from->is_in_client_ca},
    };
    return ERR_OK;
}

static enum err
add_lists(struct tls_crls *lists, const STACK_OF(X509_INFO) * items, const struct list_source *from)
{
    enum err e = ERR_OK;
    for (int i = 0; e == ERR_OK && i < sk_X509_INFO_num(items); i++)
        if (sk_X509_INFO_value(items, i)->crl)
            e = add_list(lists, sk_X509_INFO_value(items, i)->crl, from);
    return e;
}

/* A file without a list is refused: it may be the empty result of a download that failed. */
static enum err
add_crl_file(struct tls_crls *lists, const struct list_source *from)
{
    uint32_t  count_before     = lists->count;
    X509_CRL *der              = read_der(from->path);
    STACK_OF(X509_INFO) *items = der ? NULL : read_pem(from->path);
    enum err e                 = der ? add_list(lists, der, from) : add_lists(lists, items, from);
    X509_CRL_free(der);
    sk_X509_INFO_pop_free(items, X509_INFO_free);
    if (e != ERR_OK || lists->count > count_before)
        return e;
    buf_sayf(from->problem,
             "tls-crl: '%s' is damaged or holds no revocation list; it has to hold lists in PEM "
             "format, with -----BEGIN X509 CRL-----, or one list in DER format",
             from->path);
    return ERR_INVALID;
}

/* An authority may have several certificates, with one name and one key. */
static bool
is_same_authority(const X509 *a, const X509 *b)
{
    return X509_subject_name_cmp(a, b) == 0 &&
           EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1;
}

/* Without tls-crl-required, nothing else would show that the wrong list was installed. */
static void
warn_of_partial_lists(const struct tls_crls *lists)
{
    for (const struct list_entry *list = lists->at; list < lists->at + lists->count; list++) {
        unsigned reasons = 0;
        char     issuer[NAME_BYTES];
        for (const struct list_entry *other = lists->at; other < lists->at + lists->count; other++)
            if (is_same_authority(other->authority, list->authority) &&
                !(other->scope && (other->scope->onlyCA > 0 || other->scope->onlyattr > 0)))
                reasons |= other->reasons;
        if (reasons == ALL_REASONS)
            continue;
        X509_NAME_oneline(X509_CRL_get_issuer(list->crl), issuer, sizeof issuer);
        tracef(TRACE_WARN,
               "the revocation list of '%s' is partial: it may lack revoked certificates of "
               "clients. If that authority signs any, add its full list",
               issuer);
        return;
    }
}

enum err
tls_crls_load(struct tls_crls **out, const struct tls_files *files, struct buf *problem)
{
    STACK_OF(X509_INFO) *authorities = read_pem(files->client_ca);
    if (!authorities) {
        buf_sayf(problem,
                 "tls-client-ca: a certificate or revocation list in '%s' is damaged; replace it",
                 files->client_ca);
        return ERR_INVALID;
    }
    struct tls_crls   *lists      = mem_new(sizeof *lists);
    struct list_source in_ca_file = {files->client_ca, true, authorities, problem};
    struct list_source in_own     = {files->crl, false, authorities, problem};
    enum err           e          = add_lists(lists, authorities, &in_ca_file);
    lists->is_required            = files->requires_crl;
    if (e == ERR_OK && files->crl[0] != '\0')
        e = add_crl_file(lists, &in_own);
    sk_X509_INFO_pop_free(authorities, X509_INFO_free);
    if (e == ERR_OK)
        warn_of_partial_lists(lists);
    if (e == ERR_OK)
        *out = lists;
    else
        tls_crls_free(lists);
    return e;
}

void
tls_crls_free(struct tls_crls *lists)
{
    for (uint32_t i = 0; lists && i < lists->count; i++) {
        X509_CRL_free(lists->at[i].crl);
        X509_free(lists->at[i].authority);
        ISSUING_DIST_POINT_free(lists->at[i].scope);
    }
    mem_free(lists);
}

/* ---- checking ---- */

int
tls_crls_check(const struct tls_crls *lists, X509 *cert, const X509 *issuer, int64_t now_s,
               int64_t *until_s)
{
    int verdict = X509_V_OK;
    for (uint32_t i = 0; i < lists->count; i++) {
        const struct list_entry *list = &lists->at[i];
        if (!is_same_authority(list->authority, issuer))
            continue;
        /* The result 2 would mean an entry that cancels a revocation. */
        if (X509_CRL_get0_by_cert(list->crl, NULL, cert) == 1)
            return X509_V_ERR_CERT_REVOKED;
        if (list->period.end_s <= now_s)
            verdict = X509_V_ERR_CRL_HAS_EXPIRED;
        if (list->period.end_s < *until_s)
            *until_s = list->period.end_s;
    }
    return verdict;
}

static bool
has_name(const GENERAL_NAMES *names, GENERAL_NAME *name)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (GENERAL_NAME_cmp(sk_GENERAL_NAME_value(names, i), name) == 0)
            return true;
    return false;
}

/* An authority may divide its certificates among several lists.  Each certificate then names the
 * place of its own list.  Only the full names of places are compared. */
static bool
names_place(const X509 *cert, const DIST_POINT_NAME *place)
{
    CRL_DIST_POINTS *points   = X509_get_ext_d2i(cert, NID_crl_distribution_points, NULL, NULL);
    bool             is_named = false;
    for (int i = 0; place->type == 0 && i < sk_DIST_POINT_num(points); i++) {
        const DIST_POINT_NAME *own = sk_DIST_POINT_value(points, i)->distpoint;
        for (int k = 0; own && own->type == 0 && k < sk_GENERAL_NAME_num(own->name.fullname); k++)
            is_named |=
                has_name(place->name.fullname, sk_GENERAL_NAME_value(own->name.fullname, k));
    }
    CRL_DIST_POINTS_free(points);
    return is_named;
}

/* RFC 5280, section 6.3.3 (b) */
static bool
is_in_scope(X509 *cert, const ISSUING_DIST_POINT *scope)
{
    bool is_authority = X509_get_extension_flags(cert) & EXFLAG_CA;
    return !scope ||
           (scope->onlyattr <= 0 && (is_authority ? scope->onlyuser : scope->onlyCA) <= 0 &&
            (!scope->distpoint || names_place(cert, scope->distpoint)));
}

bool
tls_crls_is_missing(const struct tls_crls *lists, X509 *cert, const X509 *issuer)
{
    unsigned reasons = 0;
    for (uint32_t i = 0; lists->is_required && i < lists->count; i++)
        if (is_same_authority(lists->at[i].authority, issuer) &&
            is_in_scope(cert, lists->at[i].scope))
            reasons |= lists->at[i].reasons;
    return lists->is_required && reasons != ALL_REASONS;
}

struct tls_crl_period
tls_crls_first_period(const struct tls_crls *lists)
{
    struct tls_crl_period first = {.end_s = INT64_MAX};
    for (uint32_t i = 0; lists && i < lists->count; i++)
        if (lists->at[i].period.end_s < first.end_s)
            first = lists->at[i].period;
    return first;
}
