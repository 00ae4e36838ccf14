/* refusal.h - tells the operator why a client was refused, or lost its connection.
 *
 * Most devices cannot show why they do not work, and before MQTT 5.0 they are not even told.  So
 * the code that refuses something reports it here.  The server adds who the client is, writes a
 * line to the log, and keeps the refusal for GET /refusals.  It also sums up repeats and limits the
 * rate of lines (server/conn/refusal_log.h), so callers report every refusal. */
#ifndef FRONT_REFUSAL_H
#define FRONT_REFUSAL_H

#include "base/instant.h"
#include "base/str.h"

struct conn;
struct server;

enum refusal_kind {
    REFUSAL_CONNECTION,
    REFUSAL_LOGIN,
    REFUSAL_PUBLISH,
    REFUSAL_SUBSCRIPTION,
    REFUSAL_REQUEST,  /* a request over HTTP or a JSON socket */
    REFUSAL_DELIVERY, /* the client does not get a message */
    REFUSAL_CLOSED,   /* the broker ends a connection that it had accepted */
    REFUSAL_LOST,     /* the client or the network has ended a connection without notice */
};

struct refusal {
    enum refusal_kind kind;
    const char       *code;         /* a string literal that names the cause, for programs */
    struct str        client, user; /* if empty, those of the connection */
    struct str        topic;        /* a topic or filter; for REFUSAL_REQUEST, the request */
    bool              is_warning;   /* otherwise the line has the level info */
};

/* Reports a refusal.  The text gives the cause and then the remedy.  All strings may come from the
 * client, but must not contain a secret.  The function sends and closes nothing.
 *
 * REFUSAL_CLOSED and REFUSAL_LOST are ignored if the connection has an end code already, so the
 * first and most specific cause wins.  These two and REFUSAL_CONNECTION set the end code. */
void conn_report_refusal(struct conn *c, const struct refusal *r, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* A short form for REFUSAL_CLOSED with a fixed text. */
static inline void
conn_report_closing(struct conn *c, const char *code, const char *text)
{
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CLOSED, .code = code}, "%s", text);
}

/* Sets the end code of a connection that ends in good order, unless it has one already. */
void conn_set_end_code(struct conn *c, const char *code);
/* Returns the string literal that says why the connection ends, or NULL. */
const char *conn_end_code(const struct conn *c);

enum { ADDRESS_TEXT_BYTES = 56 };
/* Writes the client's "address:port".  The system forgets the address when a connection is reset.
 * The result is then that of the previous call, or "unknown". */
void conn_address(struct conn *c, char text[ADDRESS_TEXT_BYTES]);

/* ---- the last refusals ---- */

enum { REFUSALS_KEPT = 1000 };

/* A refusal with its repeats.  The texts are those of the last repeat.  They are UTF-8 without
 * control characters, and end with "..." if they were too long. */
struct kept_refusal {
    const char *kind, *code;
    uint64_t    count;
    struct wall first_at, last_at;
    uint16_t    port; /* the broker's port to which the client had connected; 0 for a Unix socket */
    char        address[ADDRESS_TEXT_BYTES], client[132], user[68], topic[164], text[400];
};

/* Returns the refusal before `later`, or the newest one if `later` is NULL.  Returns NULL at the
 * end.  The pointers are valid until the next report. */
const struct kept_refusal *server_earlier_refusal(const struct server       *s,
                                                  const struct kept_refusal *later);

#endif
