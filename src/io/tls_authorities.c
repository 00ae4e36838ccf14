#include "io/tls_authorities.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <unistd.h>

static X509_STORE *system_authorities;

static X509_STORE *
new_store(void)
{
    X509_STORE *store = X509_STORE_new();
    CHECK(store && X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN) == 1);
    return store;
}

static X509_STORE *
load_system(void)
{
    if (!system_authorities) {
        system_authorities = new_store();
        X509_STORE_set_default_paths(system_authorities);
    }
    CHECK(X509_STORE_up_ref(system_authorities) == 1);
    return system_authorities;
}

static X509_STORE *
load_file(const char *path, struct buf *problem)
{
    X509_STORE *store = new_store();
    if (access(path, R_OK) != 0)
        buf_sayf(problem,
                 "the file cannot be read (%s); a relative path starts at the folder of the config "
                 "file",
                 strerror(errno));
    else if (X509_STORE_load_file(store, path) != 1)
        buf_sayf(problem, "'%s' has no certificate, or a damaged one: give a file in PEM format",
                 path);
    else
        return store;
    X509_STORE_free(store);
    return NULL;
}

X509_STORE *
tls_authorities_load(const char *ca_file, struct buf *problem)
{
    X509_STORE *store = ca_file[0] != '\0' ? load_file(ca_file, problem) : load_system();
    ERR_clear_error();
    return store;
}

void
tls_authorities_drop(X509_STORE *authorities)
{
    X509_STORE_free(authorities);
}

void
tls_authorities_forget_system(void)
{
    X509_STORE_free(system_authorities);
    system_authorities = NULL;
}
