/* http_client.c - drives libcurl's "multi socket" interface from the loop.
 *
 * libcurl tells us which sockets to watch and when to wake it.  Each socket gets a poll handle of
 * libuv, and one timer of the loop serves the whole client. */
#include "io/http_client.h"

#ifndef HAS_LIBCURL /* normally defined by the Makefile */
#define HAS_LIBCURL __has_include(<curl/curl.h>)
#endif

#if !HAS_LIBCURL

const char *
http_client_load(void)
{
    return "outgoing HTTP needs libcurl, and this program was built without it: install the "
           "package libcurl4-openssl-dev, then run make again";
}

struct http_client *
http_client_new(struct loop *loop)
{
    (void)loop;
    CHECK(!"an HTTP client without libcurl");
    return NULL;
}

void
http_client_free(struct http_client *client)
{
    CHECK(!client);
}

void
http_client_send(struct http_client *client, const struct http_client_request *request)
{
    (void)client, (void)request;
    CHECK(!"an HTTP request without libcurl");
}

#else

#include "base/mem.h"
#include "io/loop_private.h"
#include "io/resolve.h"

#include <curl/curl.h>
#include <dlfcn.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdio.h>

enum {
    HEADER_BYTES_MAX     = 64 << 10, /* of one answer, with those of 1xx answers before it */
    IDLE_CONNECTIONS_MAX = 256,
    OLDEST_VERSION       = 0x075700, /* 7.87, the first with CURLOPT_QUICK_EXIT */
};

static struct {
#define FUNCTION(name) typeof(&curl_##name) name; /* NOLINT(bugprone-macro-parentheses) */
#include "io/libcurl.def"
#undef FUNCTION
    bool is_loaded;
    bool has_our_openssl;
} curl;

struct http_client {
    struct loop      *loop;
    CURLM            *multi;
    struct loop_timer timer;
    struct list       transfers, sockets;
};

struct transfer {
    struct list        link;
    struct loop       *loop;
    CURL              *easy;
    struct curl_slist *headers;
    X509_STORE        *authorities; /* a reference, or NULL */
    struct buf         body;        /* of the answer */
    size_t             body_bytes_max, header_bytes;
    size_t             upload_bytes;
    uint32_t           timeout_ms;
    int                status;
    bool               was_sent, is_too_long;
    char               error[CURL_ERROR_SIZE];
    void (*on_answer)(void *ctx, const struct http_client_answer *answer);
    bool (*is_outdated)(void *ctx);
    void *ctx;
};

struct watched_socket {
    struct list         link;
    uv_poll_t           poll;
    struct http_client *client;
    curl_socket_t       fd;
};

const char *
http_client_load(void)
{
    static const char missing[] = "outgoing HTTP needs libcurl.so.4 in version 7.87 or later: "
                                  "install the package libcurl4";
    if (curl.is_loaded)
        return NULL;
    void *library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL);
    if (!library)
        return missing;
    bool has_all = true;
#define FUNCTION(name)                                                                             \
    curl.name = (typeof(curl.name))dlsym(library, "curl_" #name);                                  \
    has_all &= curl.name != NULL;
#include "io/libcurl.def"
#undef FUNCTION
    if (!has_all || curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return missing;
    const curl_version_info_data *version = curl.version_info(CURLVERSION_NOW);
    if (version->version_num < OLDEST_VERSION)
        return missing;
    curl.has_our_openssl =
        version->ssl_version && str_starts(str_of(version->ssl_version),
                                           STR("OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) "."));
    curl.is_loaded = true;
    return NULL;
}

/* ---- one request ---- */

/* The process may have stalled within this turn, even in the middle of a TLS handshake. */
static bool
is_outdated_now(const struct transfer *t)
{
    if (!t->is_outdated)
        return false;
    loop_update_now(t->loop);
    return t->is_outdated(t->ctx);
}

/* NOLINTBEGIN(readability-non-const-parameter): libcurl prescribes these types */
static int
on_connected(void *ctx, char *far_ip, char *near_ip, int far_port, int near_port)
{
    struct transfer *t = ctx;
    (void)far_ip, (void)near_ip, (void)far_port, (void)near_port;
    if (is_outdated_now(t))
        return CURL_PREREQFUNC_ABORT;
    t->was_sent = true;
    return CURL_PREREQFUNC_OK;
}

static size_t
on_header(char *line, size_t size, size_t count, void *ctx)
{
    struct transfer *t      = ctx;
    size_t           bytes  = size * count;
    long             status = 0;
    if (bytes > 0 && (line[0] == '\r' || line[0] == '\n'))
        curl.easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
    if (status >= 200)
        t->status = (int)status;
    t->header_bytes += bytes;
    t->is_too_long = t->header_bytes > HEADER_BYTES_MAX;
    return t->is_too_long ? 0 : bytes;
}

static size_t
on_body(char *data, size_t size, size_t count, void *ctx)
{
    struct transfer *t     = ctx;
    struct str       piece = {(const uint8_t *)data, size * count};
    t->is_too_long = piece.n > t->body_bytes_max - t->body.n || buf_add(&t->body, piece) != ERR_OK;
    return t->is_too_long ? 0 : piece.n;
}
/* NOLINTEND(readability-non-const-parameter) */

static struct curl_slist *
make_header_list(struct str lines)
{
    /* Otherwise libcurl waits a second for "100 Continue" before it sends a large body. */
    struct curl_slist *list = curl.slist_append(NULL, "Expect:");
    char              *text = mem_new(lines.n + 1), *rest;
    if (lines.n > 0)
        memcpy(text, lines.p, lines.n);
    for (char *line = strtok_r(text, "\n", &rest); line && list; line = strtok_r(NULL, "\n", &rest))
        list = curl.slist_append(list, line);
    CHECK(list);
    mem_free(text);
    return list;
}

static CURLcode
on_tls_context(CURL *easy, void *context, void *authorities)
{
    (void)easy;
    return SSL_CTX_set1_verify_cert_store(context, authorities) == 1 ? CURLE_OK
                                                                     : CURLE_SSL_CERTPROBLEM;
}

/* The kernel would otherwise go on sending a request that has timed out, even after the socket is
 * closed.  When the network is back, that request would arrive behind newer ones. */
static int
on_socket_opened(void *transfer, curl_socket_t fd, curlsocktype purpose)
{
    const struct transfer *t = transfer;
    (void)purpose;
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &t->timeout_ms, sizeof t->timeout_ms);
    return CURL_SOCKOPT_OK;
}

/* Gives libcurl our authorities, because it would parse its own for each connection, or keep them
 * after a reload.  TLS sessions are not resumed, since that would skip the verification. */
static void
set_authorities(struct transfer *t, const struct http_client_request *request)
{
    curl.easy_setopt(t->easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    curl.easy_setopt(t->easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    if (!request->authorities)
        return;
    if (curl.has_our_openssl) {
        t->authorities = request->authorities;
        CHECK(X509_STORE_up_ref(t->authorities) == 1 &&
              curl.easy_setopt(t->easy, CURLOPT_SSL_CTX_FUNCTION, on_tls_context) == CURLE_OK);
        curl.easy_setopt(t->easy, CURLOPT_SSL_CTX_DATA, t->authorities);
        curl.easy_setopt(t->easy, CURLOPT_CAINFO, NULL);
        curl.easy_setopt(t->easy, CURLOPT_CAPATH, NULL);
    } else if (*request->ca_file != '\0') {
        curl.easy_setopt(t->easy, CURLOPT_CAINFO, request->ca_file);
        curl.easy_setopt(t->easy, CURLOPT_CAPATH, NULL);
    }
}

/* A proxy would reach its own machine instead, and could forge what a local server answers. */
static bool
is_loopback_url(const char *url)
{
    CURLU *parts       = curl.url();
    char  *name        = NULL;
    bool   is_loopback = false;
    if (parts && curl.url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl.url_get(parts, CURLUPART_HOST, &name, 0) == CURLUE_OK) {
        struct endpoint address;
        struct str      host = str_of(name);
        host.n -= host.n > 0 && host.p[host.n - 1] == '.';
        size_t label = host.n;
        while (label > 0 && host.p[label - 1] != '.')
            label--;
        is_loopback =
            str_eq_nocase(str_cut(host, label, host.n), STR("localhost")) || /* RFC 6761 */
            (endpoint_parse(host, 0, &address) == ERR_OK && endpoint_is_loopback(&address));
    }
    curl.free(name);
    curl.url_cleanup(parts);
    return is_loopback;
}

void
http_client_send(struct http_client *client, const struct http_client_request *request)
{
    CURL            *easy = curl.easy_init();
    struct transfer *t    = mem_new(sizeof *t);
    CHECK(easy && request->timeout_ms > 0);
    t->loop           = client->loop;
    t->easy           = easy;
    t->headers        = make_header_list(request->headers);
    t->body_bytes_max = request->answer_bytes_max;
    t->timeout_ms     = request->timeout_ms;
    t->on_answer      = request->on_answer;
    t->is_outdated    = request->is_outdated;
    t->ctx            = request->ctx;
    buf_init(&t->body, 0);
    list_push_back(&client->transfers, &t->link);

    curl.easy_setopt(easy, CURLOPT_PRIVATE, t);
    curl.easy_setopt(easy, CURLOPT_URL, request->url);
    CHECK(curl.easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https") == CURLE_OK);
    curl.easy_setopt(easy, CURLOPT_USERAGENT, "Hearsay");
    curl.easy_setopt(easy, CURLOPT_HTTPHEADER, t->headers);
    curl.easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)request->timeout_ms);
    curl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    /* Otherwise the end of a request would block the loop until its name lookup has ended. */
    curl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
    /* With HTTP/2, a connection that has silently died outlives the requests that time out on it.
     */
    curl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl.easy_setopt(easy, CURLOPT_ERRORBUFFER, t->error);
    curl.easy_setopt(easy, CURLOPT_SOCKOPTFUNCTION, on_socket_opened);
    curl.easy_setopt(easy, CURLOPT_SOCKOPTDATA, t);
    curl.easy_setopt(easy, CURLOPT_PREREQFUNCTION, on_connected);
    curl.easy_setopt(easy, CURLOPT_PREREQDATA, t);
    curl.easy_setopt(easy, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
    curl.easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    curl.easy_setopt(easy, CURLOPT_HEADERDATA, t);
    curl.easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    curl.easy_setopt(easy, CURLOPT_WRITEDATA, t);
    set_authorities(t, request);
    if (is_loopback_url(request->url))
        curl.easy_setopt(easy, CURLOPT_PROXY, "");
    if (request->method && strcmp(request->method, "GET") != 0) {
        curl.easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method);
        const char *body = request->body.n > 0 ? (const char *)request->body.p : "";
        t->upload_bytes  = request->body.n;
        curl.easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.n);
        CHECK(curl.easy_setopt(easy, CURLOPT_COPYPOSTFIELDS, body) == CURLE_OK);
    }
    CHECK(curl.multi_add_handle(client->multi, easy) == CURLM_OK);
}

static void
free_transfer(struct http_client *client, struct transfer *t)
{
    curl.multi_remove_handle(client->multi, t->easy);
    curl.easy_cleanup(t->easy);
    curl.slist_free_all(t->headers);
    X509_STORE_free(t->authorities);
    list_remove(&t->link);
    buf_fini(&t->body);
    mem_free(t);
}

static void
describe_connect_failure(struct transfer *t)
{
    long number = 0;
    curl.easy_getinfo(t->easy, CURLINFO_OS_ERRNO, &number);
    snprintf(t->error, sizeof t->error, "could not connect%s%s", number != 0 ? ": " : "",
             number != 0 ? strerror((int)number) : "");
}

static const char *
describe_failure(struct transfer *t, CURLcode code)
{
    if (t->is_too_long && t->header_bytes > HEADER_BYTES_MAX)
        return "the headers of the answer are longer than 64 KiB";
    if (t->is_too_long)
        snprintf(t->error, sizeof t->error, "the answer is longer than %zu bytes",
                 t->body_bytes_max);
    else if (code == CURLE_OPERATION_TIMEDOUT)
        snprintf(t->error, sizeof t->error, "%s within %u ms",
                 t->status     ? "the answer did not end"
                 : t->was_sent ? "no answer came"
                               : "no connection was made",
                 t->timeout_ms);
    else if (code == CURLE_UNSUPPORTED_PROTOCOL && t->was_sent)
        return "the answer is not HTTP";
    else if (code == CURLE_COULDNT_CONNECT) /* libcurl's text has a duration, but not the cause */
        describe_connect_failure(t);
    else if (code == CURLE_COULDNT_RESOLVE_PROXY)
        return "the proxy cannot be found: check the variables https_proxy and http_proxy";
    if (strchr(t->error, '@') || strstr(t->error, "://")) /* it quotes a URL, perhaps the proxy's */
        snprintf(t->error, sizeof t->error, "%s: check the URL, and https_proxy and http_proxy",
                 curl.easy_strerror(code));
    return t->error[0] != '\0' ? t->error : curl.easy_strerror(code);
}

static void
finish_transfer(struct http_client *client, CURL *easy, CURLcode code)
{
    void      *owner;
    curl_off_t retry_s = 0;
    curl.easy_getinfo(easy, CURLINFO_PRIVATE, &owner);
    curl.easy_getinfo(easy, CURLINFO_RETRY_AFTER, &retry_s);
    struct transfer          *t      = owner;
    struct http_client_answer answer = {.status        = t->status,
                                        .was_sent      = t->was_sent,
                                        .was_withdrawn = code == CURLE_ABORTED_BY_CALLBACK,
                                        .body          = buf_str(&t->body)};
    if (retry_s > 0)
        answer.retry_after_ms = (uint64_t)(retry_s < INT32_MAX ? retry_s : INT32_MAX) * 1000;
    if (code != CURLE_OK)
        answer.error = describe_failure(t, code);
    else if (t->status == 0)
        answer.error = "the answer ended within its headers";
    t->on_answer(t->ctx, &answer);
    free_transfer(client, t);
}

/* ---- sockets and the timer ---- */

/* on_connected() stops the outdated requests that have not begun. */
static void
withdraw_outdated_uploads(struct http_client *client)
{
    LIST_EACH(node, &client->transfers)
    {
        struct transfer *t          = LIST_OF(node, struct transfer, link);
        curl_off_t       sent_bytes = 0;
        if (t->was_sent &&
            curl.easy_getinfo(t->easy, CURLINFO_SIZE_UPLOAD_T, &sent_bytes) == CURLE_OK &&
            (size_t)sent_bytes < t->upload_bytes && is_outdated_now(t))
            finish_transfer(client, t->easy, CURLE_ABORTED_BY_CALLBACK);
    }
}

static void
run_libcurl(struct http_client *client, curl_socket_t fd, int events)
{
    int count;
    withdraw_outdated_uploads(client);
    curl.multi_socket_action(client->multi, fd, events, &count);
    for (CURLMsg *message; (message = curl.multi_info_read(client->multi, &count));)
        if (message->msg == CURLMSG_DONE)
            finish_transfer(client, message->easy_handle, message->data.result);
}

static void
on_socket_ready(uv_poll_t *handle, int status, int events)
{
    struct watched_socket *w = handle->data;
    /* After an error, libcurl learns the cause, or a last answer, by using the socket. */
    bool can_read  = status < 0 || (events & UV_READABLE);
    bool can_write = status < 0 || (events & UV_WRITABLE);
    turns_wake(&w->client->loop->turns);
    if (status < 0) /* libuv has stopped watching, but libcurl may need several calls */
        uv_poll_start(handle, UV_READABLE | UV_WRITABLE, on_socket_ready);
    run_libcurl(w->client, w->fd,
                (can_read ? CURL_CSELECT_IN : 0) | (can_write ? CURL_CSELECT_OUT : 0));
}

static void
on_poll_closed(uv_handle_t *handle)
{
    mem_free(handle->data);
}

static void
stop_watching(struct watched_socket *w)
{
    list_remove(&w->link);
    uv_close((uv_handle_t *)&w->poll, on_poll_closed);
}

static int
on_socket_change(CURL *easy, curl_socket_t fd, int what, void *ctx, void *socket_ctx)
{
    struct http_client    *client = ctx;
    struct watched_socket *w      = socket_ctx;
    (void)easy;
    if (what == CURL_POLL_REMOVE) {
        if (w)
            stop_watching(w);
        return 0;
    }
    if (!w) {
        w = mem_new(sizeof *w);
        if (uv_poll_init(&client->loop->uv, &w->poll, fd) != 0) {
            mem_free(w);
            return 0; /* the request runs into its time limit */
        }
        w->poll.data = w;
        w->client    = client;
        w->fd        = fd;
        list_push_back(&client->sockets, &w->link);
        curl.multi_assign(client->multi, fd, w);
    }
    int events = (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0);
    uv_poll_start(&w->poll, events, on_socket_ready);
    return 0;
}

static int
on_timer_change(CURLM *multi, long wait_ms, void *ctx)
{
    struct http_client *client = ctx;
    (void)multi;
    loop_timer_set(client->loop, &client->timer,
                   wait_ms < 0 ? MONO_NEVER
                               : mono_after(loop_now(client->loop), (uint64_t)wait_ms));
    return 0;
}

static void
on_timer(void *ctx)
{
    run_libcurl(ctx, CURL_SOCKET_TIMEOUT, 0);
}

struct http_client *
http_client_new(struct loop *loop)
{
    CHECK(curl.is_loaded);
    struct http_client *client = mem_new(sizeof *client);
    client->loop               = loop;
    client->multi              = curl.multi_init();
    client->timer              = (struct loop_timer){.fire = on_timer, .ctx = client};
    CHECK(client->multi);
    list_init(&client->transfers);
    list_init(&client->sockets);
    curl.multi_setopt(client->multi, CURLMOPT_SOCKETFUNCTION, on_socket_change);
    curl.multi_setopt(client->multi, CURLMOPT_SOCKETDATA, client);
    curl.multi_setopt(client->multi, CURLMOPT_TIMERFUNCTION, on_timer_change);
    curl.multi_setopt(client->multi, CURLMOPT_TIMERDATA, client);
    curl.multi_setopt(client->multi, CURLMOPT_MAXCONNECTS, (long)IDLE_CONNECTIONS_MAX);
    return client;
}

void
http_client_free(struct http_client *client)
{
    if (!client)
        return;
    LIST_EACH(node, &client->transfers)
    {
        free_transfer(client, LIST_OF(node, struct transfer, link));
    }
    curl.multi_cleanup(client->multi);
    LIST_EACH(node, &client->sockets)
    {
        stop_watching(LIST_OF(node, struct watched_socket, link));
    }
    loop_timer_stop(client->loop, &client->timer);
    mem_free(client);
}

#endif
