/* runtime.c - makes a statically linked hearsay independent of the machine that it runs on.
 *
 * A static program that loads one of the machine's shared libraries gets a second C library, of
 * another version, and may crash.  Debian's archives also expect Debian's paths.  `make static`
 * links this file beside the ordinary objects, and the linker's option --wrap=NAME sends every call
 * of NAME to __wrap_NAME, including the calls from libraries. */
#include <curl/curl.h>
#include <dlfcn.h>
#include <netdb.h>
#include <nss.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>
#include <unistd.h>

/* Every sysroot has libnats, but a machine that only lints this file may not. */
#if __has_include(<nats/nats.h>)
#include <nats/nats.h>
#endif

/* NOLINTBEGIN(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp): the linker's names */
typeof(dlopen)                     __wrap_dlopen;
typeof(dlsym)                      __wrap_dlsym;
typeof(dlclose)                    __wrap_dlclose;
typeof(getaddrinfo)                __wrap_getaddrinfo, __real_getaddrinfo;
typeof(X509_get_default_cert_file) __wrap_X509_get_default_cert_file;
typeof(X509_get_default_cert_dir)  __wrap_X509_get_default_cert_dir;

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

/* nsswitch.conf and openssl.cnf may name modules, which are shared libraries. */
__attribute__((constructor)) static void
ignore_system_modules(void)
{
    __nss_configure_lookup("hosts", "files dns");
    __nss_configure_lookup("services", "files");
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}

/* ---- the libraries that an ordinary build loads when it needs them ---- */

static const struct {
    const char *name;
    void       *address;
} functions[] = {
#define FUNCTION(name) {#name, (void *)(name)},
#include "io/openssl.def"
#ifdef NATS_VERSION_MAJOR
#include "jetstream/libnats.def"
#endif
#undef FUNCTION
#define FUNCTION(name) {"curl_" #name, (void *)curl_##name},
#include "io/libcurl.def"
#undef FUNCTION
};

void *
__wrap_dlopen(const char *file, int mode)
{
    static const char *const built_in[] = {"libssl.so.", "libcurl.so.", "libnats.so."};
    static char              handle;
    (void)mode;
    for (size_t i = 0; file && i < COUNT_OF(built_in); i++)
        if (strncmp(file, built_in[i], strlen(built_in[i])) == 0)
            return &handle;
    return NULL;
}

void *
__wrap_dlsym(void *handle, const char *name)
{
    (void)handle;
    for (size_t i = 0; i < COUNT_OF(functions); i++)
        if (strcmp(functions[i].name, name) == 0)
            return functions[i].address;
    return NULL;
}

int
__wrap_dlclose(void *handle)
{
    (void)handle;
    return 0;
}

/* ---- names ---- */

/* localhost is the default of every command, so it has to work without /etc/hosts. */
int
__wrap_getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                   struct addrinfo **list)
{
    if (name && strcasecmp(name, "localhost") == 0 && access("/etc/hosts", R_OK) != 0)
        name = hints && hints->ai_family == AF_INET6 ? "::1" : "127.0.0.1";
    return __real_getaddrinfo(name, service, hints, list);
}

/* ---- certificate authorities, unless SSL_CERT_FILE and SSL_CERT_DIR name them ---- */

const char *
__wrap_X509_get_default_cert_file(void)
{
    static const char *const bundles[] = {
        "/etc/ssl/certs/ca-certificates.crt", /* Debian, Alpine, Arch */
        "/etc/pki/tls/certs/ca-bundle.crt",   /* Fedora, Red Hat */
        "/etc/ssl/ca-bundle.pem",             /* SUSE */
    };
    for (size_t i = 0; i < COUNT_OF(bundles); i++)
        if (access(bundles[i], R_OK) == 0)
            return bundles[i];
    return "/etc/ssl/cert.pem";
}

const char *
__wrap_X509_get_default_cert_dir(void)
{
    return "/etc/ssl/certs";
}
/* NOLINTEND(bugprone-reserved-identifier, cert-dcl37-c, cert-dcl51-cpp) */
