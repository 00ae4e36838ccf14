/* clients.h - the session store (front/session_store.h) of the JetStream engine.
 *
 * The bucket "clients" has two kinds of keys:
 *
 *     session/KEY       the value of one MQTT client
 *     held/NONCE/PAGE   up to 64 keys of clients that the broker with this nonce holds
 *
 * The pages spare the leader a search through all sessions when a broker dies.  A page may still
 * list clients that have left, because the values say who holds them.  The leader also walks slowly
 * through the whole bucket, to find expired sessions and whatever the pages have missed.
 *
 * clients.c implements the store, key_search.c its search, and orphans.c the pages and the leader's
 * work. */
#ifndef SERVER_JETSTREAM_CLIENTS_H
#define SERVER_JETSTREAM_CLIENTS_H

#include "front/session_store.h"
#include "jetstream/jetstream_private.h"

#define SESSION_KEYS "session/"

extern const struct session_store js_session_store;

void js_clients_init(struct jetstream *js);
void js_clients_fini(struct jetstream *js);
/* Subscribes to the requests of other brokers.  Call it after each new connection. */
void js_clients_listen(struct jetstream *js);
void js_clients_on_message(struct jetstream *js, struct str text);

/* These implement the members of the store with the same names. */
struct key_search *js_begin_search(struct conn *c, struct str topic, struct str key,
                                   struct wall_span span);
enum err           js_search_result(const struct key_search *search);
void               js_end_search(struct key_search *search);

void js_orphans_init(struct jetstream *js);
void js_orphans_fini(struct jetstream *js);
/* Writes the pages that have changed.  Call it at the end of each turn. */
void js_orphans_flush(struct jetstream *js);
void js_orphans_tick(struct jetstream *js);
/* Returns whether this broker holds any client. */
bool js_holds_clients(const struct jetstream *js);
/* These implement the members list, unlist and is_dead of the store. */
uint32_t js_list_client(struct server *s, uint64_t key);
void     js_unlist_client(struct server *s, uint32_t slot);
bool     js_is_holder_dead(const struct server *s, uint64_t nonce);

#endif
