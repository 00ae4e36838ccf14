/* `hearsay tls init`: creates a private certificate authority (CA), and a broker certificate that
 * the CA signs.
 *
 * The CA's files stay in the folder, and later runs use the same CA.  So clients keep working with
 * their one ca.crt when a broker is added or a certificate is renewed. */
#include "cli/access/tls.h"

#include "base/host.h"
#include "cli/cli.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/rsa.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAME "tls"

enum {
    AUTHORITY_DAYS = 3650,
    BROKER_DAYS    = 825, /* the longest validity that Apple's devices accept */
    PATH_BYTES     = 600,
    RSA_BITS       = 2048, /* the largest size that many small devices accept */
    NAME_BYTES_MAX = 253,
    NAMES_BYTES    = OPTION_VALUES_MAX * (sizeof ",DNS:" + NAME_BYTES_MAX),
    /* The longest part of a host name that still fits into a file name. */
    STEM_BYTES_MAX = NAME_MAX - (sizeof ".crt" - 1),
};

static const struct option_row rows[] = {
    {"host", OPTION_LIST, NULL, "NAME",
     "name or address by which clients reach the broker; repeatable"},
    {"dir", OPTION_TEXT, "tls", "DIR", "folder for the files"},
    {"rsa", OPTION_FLAG, NULL, "",
     "generate RSA keys, for old devices without support for elliptic curves"},
};
static const struct command_line usage = {
    .name         = NAME,
    .operands     = "init",
    .about        = "Creates a certificate for a broker, signed by your own certificate\n"
                    "authority (CA), and prints the commands that use it. Give ca.crt to\n"
                    "clients. Keep ca.key private: it signs the certificates of other brokers.",
    .operands_max = 1,
    .examples     = "  hearsay tls init --host broker.lan --host 192.0.2.7\n",
    CLI_ROWS(rows),
};

enum key_type { KEY_EC, KEY_RSA };

/* A private key and its certificate. */
struct identity {
    EVP_PKEY *key;
    X509     *cert;
};

static bool
report_file_error(const char *what, const char *path)
{
    fprintf(stderr, "hearsay " NAME ": cannot %s '%s': %s\n", what, path, strerror(errno));
    return false;
}

static bool
report_openssl_error(void)
{
    const char *why = ERR_reason_error_string(ERR_peek_last_error());
    fprintf(stderr, "hearsay " NAME ": no certificate could be made: %s\n",
            why ? why : "OpenSSL gives no reason");
    return false;
}

static void
free_identity(struct identity *i)
{
    EVP_PKEY_free(i->key);
    X509_free(i->cert);
    *i = (struct identity){0};
}

/* ---- files ---- */

/* Creates a file, but never overwrites one: an existing key or certificate may be in use. */
static FILE *
create_file(const char *path, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0 && errno == EEXIST)
        fprintf(stderr, "hearsay " NAME ": '%s' exists: move it away to make another\n", path);
    else if (fd < 0)
        report_file_error("write", path);
    return fd < 0 ? NULL : fdopen(fd, "w");
}

static bool
finish_file(FILE *f, const char *path, bool is_written)
{
    bool is_flushed = fflush(f) == 0 && fsync(fileno(f)) == 0;
    if (fclose(f) == 0 && is_flushed && is_written)
        return true;
    report_file_error("write", path);
    unlink(path);
    return false;
}

static bool
write_key(const char *path, EVP_PKEY *key)
{
    FILE *f = create_file(path, 0600);
    return f && finish_file(f, path, PEM_write_PrivateKey(f, key, NULL, NULL, 0, NULL, NULL) == 1);
}

static bool
write_cert(const char *path, X509 *cert)
{
    FILE *f = create_file(path, 0644);
    return f && finish_file(f, path, PEM_write_X509(f, cert) == 1);
}

/* ---- certificates ---- */

static bool
add_extension(X509 *cert, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer, cert, NULL, NULL, 0);
    X509_EXTENSION *e  = X509V3_EXT_conf_nid(NULL, &ctx, nid, value);
    bool            ok = e && X509_add_ext(cert, e, -1) == 1;
    X509_EXTENSION_free(e);
    return ok;
}

static bool
set_serial(X509 *cert)
{
    unsigned char bytes[16];
    BIGNUM *n  = RAND_bytes(bytes, sizeof bytes) == 1 ? BN_bin2bn(bytes, sizeof bytes, NULL) : NULL;
    bool    ok = n && BN_to_ASN1_INTEGER(n, X509_get_serialNumber(cert));
    BN_free(n);
    return ok;
}

static bool
set_subject(X509 *cert, const char *common_name)
{
    const unsigned char *text = (const unsigned char *)common_name;
    X509_NAME           *name = X509_NAME_new();
    bool ok = name && X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, text, -1, -1, 0) == 1 &&
              X509_set_subject_name(cert, name) == 1;
    X509_NAME_free(name);
    return ok;
}

/* Generates a key and its certificate.  With an `issuer`, the result is a broker certificate for
 * `names`, which are in subjectAltName syntax.  Without one, it is a self-signed CA. */
static bool
make_identity(struct identity *out, enum key_type type, const char *common_name, int days,
              const char *names, const struct identity *issuer)
{
    X509     *cert = X509_new();
    EVP_PKEY *key  = type == KEY_RSA ? EVP_RSA_gen(RSA_BITS) : EVP_EC_gen("P-256");
    X509     *by   = issuer ? issuer->cert : cert;
    /* Old devices may exchange keys by RSA encryption, which the certificate has to allow. */
    const char *broker_usage =
        type == KEY_RSA ? "critical,digitalSignature,keyEncipherment" : "critical,digitalSignature";
    out->cert = cert;
    out->key  = key;
    return cert && key && X509_set_version(cert, X509_VERSION_3) == 1 && set_serial(cert) &&
           X509_gmtime_adj(X509_getm_notBefore(cert), -3600) && /* allows for clock skew */
           X509_time_adj_ex(X509_getm_notAfter(cert), days, 0, NULL) &&
           set_subject(cert, common_name) &&
           X509_set_issuer_name(cert, X509_get_subject_name(by)) == 1 &&
           X509_set_pubkey(cert, key) == 1 &&
           add_extension(cert, by, NID_subject_key_identifier, "hash") &&
           add_extension(cert, by, NID_authority_key_identifier, "keyid") &&
           add_extension(cert, by, NID_basic_constraints,
                         issuer ? "critical,CA:FALSE" : "critical,CA:TRUE,pathlen:0") &&
           add_extension(cert, by, NID_key_usage,
                         issuer ? broker_usage : "critical,keyCertSign,cRLSign") &&
           (!issuer || (add_extension(cert, by, NID_ext_key_usage, "serverAuth") &&
                        add_extension(cert, by, NID_subject_alt_name, names))) &&
           X509_sign(cert, issuer ? issuer->key : key, EVP_sha256()) > 0;
}

/* Loads a certificate and its key.  If neither file exists, it succeeds with *exists set to false.
 * It prints an error and fails if only one exists, or if they do not belong together. */
static bool
load_identity(struct identity *out, const char *cert_path, const char *key_path, bool *exists)
{
    FILE *cert = fopen(cert_path, "re"), *key = fopen(key_path, "re");
    *exists = cert || key;
    if (cert)
        out->cert = PEM_read_X509(cert, NULL, NULL, NULL);
    if (key)
        out->key = PEM_read_PrivateKey(key, NULL, NULL, NULL);
    if (cert)
        fclose(cert);
    if (key)
        fclose(key);
    if (!*exists || (out->cert && out->key && X509_check_private_key(out->cert, out->key) == 1))
        return true;
    fprintf(stderr,
            "hearsay " NAME ": '%s' and '%s' have to be a certificate and its key: move what is "
            "left of them away to make others\n",
            cert_path, key_path);
    return false;
}

static bool
load_or_make_authority(struct identity *out, enum key_type type, const char *dir)
{
    char cert[PATH_BYTES], key[PATH_BYTES];
    bool exists;
    snprintf(cert, sizeof cert, "%s/ca.crt", dir);
    snprintf(key, sizeof key, "%s/ca.key", dir);
    if (!load_identity(out, cert, key, &exists))
        return false;
    if (exists && type == KEY_RSA && !EVP_PKEY_is_a(out->key, "RSA"))
        fprintf(stderr,
                "hearsay " NAME
                ": warning: the authority '%s' has no RSA key, so a device that knows "
                "only RSA cannot verify the new certificate; for a new authority, name an empty "
                "folder with --dir\n",
                cert);
    if (exists)
        return true;
    return (make_identity(out, type, "Hearsay CA", AUTHORITY_DAYS, NULL, NULL) ||
            report_openssl_error()) &&
           write_key(key, out->key) && write_cert(cert, out->cert);
}

static bool
make_broker(struct identity *out, enum key_type type, const char *host, const char *names,
            const struct identity *authority)
{
    /* A common name has at most 64 characters (RFC 5280, appendix A.1).  Clients look for the host
     * among the alternative names, which have no such limit. */
    const char *common_name = strlen(host) <= ub_common_name ? host : "Hearsay broker";
    return make_identity(out, type, common_name, BROKER_DAYS, names, authority) ||
           report_openssl_error();
}

static X509 *
read_cert(const char *path)
{
    FILE *file = fopen(path, "re");
    X509 *cert = file ? PEM_read_X509(file, NULL, NULL, NULL) : NULL;
    if (file)
        fclose(file);
    return cert;
}

bool
tls_is_signed_in(const char *cert_path, const char *dir)
{
    char path[PATH_BYTES], no_password[] = "";
    snprintf(path, sizeof path, "%s/ca.key", dir);
    FILE           *file  = fopen(path, "re");
    struct identity found = {file ? PEM_read_PrivateKey(file, NULL, NULL, no_password) : NULL,
                             read_cert(cert_path)};
    bool is_signed = found.key && found.cert && X509_verify(found.cert, found.key) == 1;
    if (file)
        fclose(file);
    free_identity(&found);
    ERR_clear_error();
    return is_signed;
}

void
tls_read_names(const char *cert_path, struct buf *names)
{
    X509          *cert = read_cert(cert_path);
    GENERAL_NAMES *all  = cert ? X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL) : NULL;
    char           address[INET6_ADDRSTRLEN];
    for (int i = 0; i < sk_GENERAL_NAME_num(all); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(all, i);
        const ASN1_STRING  *ip   = name->type == GEN_IPADD ? name->d.iPAddress : NULL;
        if (name->type == GEN_DNS)
            buf_sayf(names, "%.*s,", name->d.dNSName->length, (const char *)name->d.dNSName->data);
        if (ip && (ip->length == 4 || ip->length == 16))
            buf_sayf(
                names, "%s,",
                inet_ntop(ip->length == 4 ? AF_INET : AF_INET6, ip->data, address, sizeof address));
    }
    /* Clients take the common name only from a certificate that has no other names. */
    char common[NAME_BYTES_MAX + 1];
    if (cert && !all &&
        X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, common,
                                  sizeof common) > 0)
        buf_sayf(names, "%s,", common);
    GENERAL_NAMES_free(all);
    X509_free(cert);
}

/* ---- the command ---- */

static bool
is_address(const char *host)
{
    unsigned char to[16];
    return inet_pton(AF_INET, host, to) == 1 || inet_pton(AF_INET6, host, to) == 1;
}

static bool
is_name(const char *host)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.*_";
    return host[0] != '\0' && strlen(host) <= NAME_BYTES_MAX &&
           host[strspn(host, allowed)] == '\0' && !host_problem(str_of(host));
}

bool
tls_is_host(const char *host)
{
    return is_address(host) || is_name(host);
}

/* Writes the --host values in subjectAltName syntax: "DNS:broker.lan,IP:192.0.2.7".  Prints an
 * error and returns false if there is no value, or an invalid one. */
static bool
list_names(const struct option_value *host, char names[NAMES_BYTES])
{
    size_t n = 0;
    if (host->count == 0)
        fprintf(stderr, "hearsay " NAME ": name the broker as clients do: --host broker.lan\n");
    for (unsigned i = 0; i < host->count; i++) {
        const char *text = host->text[i];
        if (!tls_is_host(text)) {
            fprintf(stderr,
                    "hearsay " NAME ": --host '%.80s' is neither a name nor an address; write it "
                    "without scheme and port, such as broker.lan\n",
                    text);
            return false;
        }
        if (i == 0 && strchr(text, '*')) {
            fprintf(stderr,
                    "hearsay " NAME ": --host '%s' names no single broker: put the name of one "
                    "before it\n",
                    text);
            return false;
        }
        n += (size_t)snprintf(names + n, NAMES_BYTES - n, "%s%s:%s", i > 0 ? "," : "",
                              is_address(text) ? "IP" : "DNS", text);
    }
    return host->count > 0;
}

static void
print_next_steps(const char *dir, const char *host, const char *cert, const char *key)
{
    const char *open = strchr(host, ':') ? "[" : "", *shut = *open ? "]" : "";
    printf("The broker's certificate is %s, and its key %s.\n"
           "If you have a broker already, 'hearsay init --add-tls' adds TLS and port 8883 to its "
           "options.\n"
           "This command starts a new broker, which requires no login:\n"
           "  hearsay broker --host %s --tls-cert %s --tls-key %s\n"
           "Clients need %s/ca.crt:\n"
           "  curl --cacert %s/ca.crt https://%s%s%s:3000/topics/hello -d 'hello, world'\n"
           "  hearsay status --cafile %s/ca.crt --host %s\n"
           "  mosquitto_pub --cafile %s/ca.crt -h %s -p 3000 -t hello -m 'hello, world'\n"
           "Keep %s/ca.key to yourself: it signs what your clients trust.\n",
           cert, key, host, cert, key, dir, dir, open, host, shut, dir, host, dir, host, dir);
}

/* Returns an exit code, and sets `cert` and `key` to the paths of the broker's files. */
static int
make_files(const char *dir, const struct option_value *host, enum key_type type,
           char cert[PATH_BYTES], char key[PATH_BYTES])
{
    char            names[NAMES_BYTES];
    struct identity authority = {0}, broker = {0};
    if (!list_names(host, names))
        return EXIT_USAGE;
    if (strlen(dir) + strlen(host->text[0]) + 8 > PATH_BYTES ||
        snprintf(cert, PATH_BYTES, "%s/%.*s.crt", dir, STEM_BYTES_MAX, host->text[0]) >=
            PATH_BYTES ||
        snprintf(key, PATH_BYTES, "%s/%.*s.key", dir, STEM_BYTES_MAX, host->text[0]) >=
            PATH_BYTES) {
        fprintf(stderr, "hearsay " NAME ": --dir is too long; choose a shorter path\n");
        return EXIT_USAGE;
    }
    bool ok =
        (mkdir(dir, 0755) == 0 || errno == EEXIST || report_file_error("make the folder", dir)) &&
        load_or_make_authority(&authority, type, dir) &&
        make_broker(&broker, type, host->text[0], names, &authority) &&
        write_key(key, broker.key) && write_cert(cert, broker.cert);
    free_identity(&authority);
    free_identity(&broker);
    return ok ? EXIT_OK : EXIT_ERROR;
}

static bool
take_pem(BIO *pem, struct buf *out)
{
    char  *text;
    size_t bytes = (size_t)BIO_get_mem_data(pem, &text);
    return buf_add(out, (struct str){(const uint8_t *)text, bytes}) == ERR_OK &&
           BIO_reset(pem) == 1;
}

bool
tls_issue(const char *dir, const struct option_value *hosts, struct buf *cert, struct buf *key)
{
    char            names[NAMES_BYTES];
    struct identity authority = {0}, broker = {0};
    BIO            *pem = BIO_new(BIO_s_mem());
    CHECK(pem);
    /* Devices that need an authority with an RSA key need such a key at the broker, too. */
    bool ok = list_names(hosts, names) && load_or_make_authority(&authority, KEY_EC, dir) &&
              make_broker(&broker, EVP_PKEY_is_a(authority.key, "RSA") ? KEY_RSA : KEY_EC,
                          hosts->text[0], names, &authority) &&
              PEM_write_bio_X509(pem, broker.cert) == 1 && take_pem(pem, cert) &&
              PEM_write_bio_PrivateKey(pem, broker.key, NULL, NULL, 0, NULL, NULL) == 1 &&
              take_pem(pem, key);
    BIO_free(pem);
    free_identity(&authority);
    free_identity(&broker);
    return ok;
}

static int
run_init(const char *dir, const struct option_value *host, enum key_type type)
{
    char cert[PATH_BYTES], key[PATH_BYTES];
    int  code = make_files(dir, host, type, cert, key);
    if (code != EXIT_OK)
        return code;
    print_next_steps(dir, host->text[0], cert, key);
    return cli_finish(NAME);
}

int
cli_tls(int argc, char **argv)
{
    struct options o;
    int            code = options_parse(&o, &usage, argc, argv);
    if (code >= 0)
        return code;
    if (o.operand_count == 1 && strcmp(o.operand[0], "init") == 0)
        return run_init(options_text(&o, "dir"), options_value(&o, "host"),
                        options_flag(&o, "rsa") ? KEY_RSA : KEY_EC);
    fprintf(stderr, "hearsay " NAME ": write 'hearsay tls init --host NAME'\n");
    return EXIT_USAGE;
}
