/* http_client.h - outgoing HTTP and HTTPS requests on the loop, made by libcurl.
 *
 * libcurl brings some thirty other libraries with it, and most brokers never make a request.  So
 * the program is not linked with libcurl, and http_client_load() loads it on first use.  A program
 * that was built without libcurl's headers says so there.
 *
 * A client keeps its connections open between requests.  It verifies certificates, follows no
 * redirect, speaks no other protocol, and honours the variables http_proxy, https_proxy and
 * no_proxy, except for a server on this machine.  Each request has a limit on its time and on the
 * size of its answer; the caller limits the number of requests.  All functions and callbacks run on
 * the loop's thread. */
#ifndef IO_HTTP_CLIENT_H
#define IO_HTTP_CLIENT_H

#include "base/buf.h"
#include "io/loop.h"

struct http_client;
struct x509_store_st;

struct http_client_answer {
    /* NULL if a whole answer has arrived, whatever its status.  Otherwise the reason for people,
     * which may name the host, but no other part of the URL, and nothing of the proxy's. */
    const char *error;
    /* 0 unless all headers have arrived.  A body that is too long or too slow gives both a status
     * and an error. */
    int        status;
    bool       was_sent;       /* false if the request cannot have reached the server */
    bool       was_withdrawn;  /* is_outdated() has ended the request */
    uint64_t   retry_after_ms; /* from the header Retry-After, or 0 */
    struct str body;
};

struct http_client_request {
    const char *url;
    const char *method;  /* NULL or "GET": the request has no body */
    struct str  headers; /* lines of "Name: value", each followed by '\n' */
    struct str  body;
    /* For https: whom to trust (tls_authorities.h).  `ca_file` is the file that they came from, or
     * "", for a libcurl that does not use our OpenSSL. */
    struct x509_store_st *authorities;
    const char           *ca_file;
    uint32_t              timeout_ms;       /* for the whole request, from the name lookup on */
    size_t                answer_bytes_max; /* of the answer's body */
    /* Called once, and never from within http_client_send().  The answer is valid during the call.
     * The callback may send further requests, but must not free the client. */
    void (*on_answer)(void *ctx, const struct http_client_answer *answer);
    /* Optional.  If it returns true, a request that has not left completely goes no further.
     * loop_now() is up to date during the call. */
    bool (*is_outdated)(void *ctx);
    void *ctx;
};

/* Loads libcurl unless it is loaded already.  Returns NULL, or a static text that says what to
 * install. */
const char *http_client_load(void);

/* http_client_load() must have succeeded. */
struct http_client *http_client_new(struct loop *loop);
/* Abandons the open requests without calling back.  Call it before loop_free().  Ignores NULL. */
void http_client_free(struct http_client *client);

/* Begins a request, and copies all that it needs.  Every failure is reported to on_answer(). */
void http_client_send(struct http_client *client, const struct http_client_request *request);

#endif
