/* kit.h - scripted scenarios with whole brokers in virtual time, which read like a protocol log.
 *
 *     SCENARIO(a_session_moves_with_its_client)
 *     {
 *         start_cluster(2);
 *         struct actor *lamp = connects(A, "client=lamp expiry=3600");
 *         subscribes(lamp, "filter=t qos=1");
 *         expect_http(201, B, "POST /topics/t", "on");
 *         receives(lamp, "PUBLISH payload=on dup=0");
 *         reconnects(lamp, B, "present=1");
 *         receives(lamp, "PUBLISH payload=on dup=1");
 *         sends(lamp, "PUBACK");
 *         receives_nothing(lamp, 5000);
 *     }
 *
 * Packets are lines of text, whose fields clients/packet.h lists.  An expected packet names only
 * the fields that matter.  Faults and time come from world.h: machine_kill(), net_isolate(),
 * world_run_for() and so on.  Time passes only while a function waits for something.
 *
 * Each scenario runs in a process of its own, so it frees nothing, and it must not use cmocka's
 * assertions.  `TRACE=1 build/sim/whole/scenarios/tests FILE NAME` runs one scenario and shows all
 * packets and log lines. */
#ifndef SIM_WHOLE_SCENARIOS_KIT_H
#define SIM_WHOLE_SCENARIOS_KIT_H

#include "sim/whole/world.h"

enum { A, B, C, D, E };

/* The longest wait for a packet, an answer or a state that a scenario expects. */
enum { PATIENCE_MS = 30000 };

/* Defines a scenario and adds it to its file, whose main() is SCENARIOS_MAIN. */
#define SCENARIO(name)                                                                             \
    static void                              name(void);                                           \
    __attribute__((constructor)) static void add_##name(void)                                      \
    {                                                                                              \
        kit_add(__FILE__, #name, name);                                                            \
    }                                                                                              \
    static void name(void)

#define SCENARIOS_MAIN                                                                             \
    int main(void)                                                                                 \
    {                                                                                              \
        return kit_main(__FILE__);                                                                 \
    }

/* Calls a function of the kit, so that a failure names the scenario's line. */
#define HERE(call) (kit_set_line(__FILE__, __LINE__), call)
#define KIT_FORMAT(index) __attribute__((format(printf, index, (index) + 1)))

/* ---- checks ---- */

#define expect_that(condition) HERE(kit_expect_that(condition, #condition))
#define expect_number(actual, expected)                                                            \
    kit_expect_number((int64_t)(actual), (int64_t)(expected), #actual, __FILE__, __LINE__)
#define expect_text(actual, expected) kit_expect_text(actual, expected, #actual, __FILE__, __LINE__)

/* Runs the world in steps of 10 ms until the condition holds.  Fails after `limit_ms`. */
#define expect_within(limit_ms, condition)                                                         \
    for (uint64_t end_ms_ = world_now_ms() + (limit_ms); !(condition); world_run_for(10))          \
    HERE(kit_expect_that(world_now_ms() < end_ms_, #condition))

/* Returns a formatted text. */
const char *text_of(const char *format, ...) KIT_FORMAT(1);
bool        is_text(const char *actual, const char *expected);
/* Returns the words of a text in alphabetical order. */
const char *sorted(const char *words);

/* ---- brokers ---- */

/* Opens the world without starting a broker, for a scenario that sets options first. */
void open_cluster(uint32_t brokers, bool has_cluster_key);
/* Starts the brokers, and waits as await_cluster() does.  It opens the world if necessary. */
#define start_cluster(brokers) HERE(kit_start_cluster(brokers))
/* Waits until all brokers that run are ready, linked, and agree on a coordinator that runs. */
#define await_cluster() HERE(kit_await_cluster())
/* Starts A and B with Lamport times that are an hour ahead of their wall clocks.  A broker that
 * starts alone then gains nothing by its wall clock (core/past.h), as if that clock were behind. */
void start_pair_with_high_stamps(void);
/* Sends SIGTERM, and waits until the process has ended. */
#define stop_broker(broker) HERE(kit_stop_broker(broker))
/* Starts a broker, and waits only until it listens. */
#define start_broker(broker) HERE(kit_start_broker(broker))
/* Returns the coordinator that this broker follows, or ALL_BROKERS if it has none. */
#define coordinator_at(broker) HERE(kit_coordinator_at(broker))

/* Returns the bodies of the topic's messages in the broker's file, with blanks between them. */
const char *stored(uint32_t broker, const char *topic);
/* Returns the body of the topic's retained message in the broker's file, or "". */
const char *retained(uint32_t broker, const char *topic);
/* Returns the first column of each row of the query's result, with blanks between them. */
const char *query(uint32_t broker, const char *sql_format, ...) KIT_FORMAT(2);

/* Returns the value of a metric, whose name is given without "hearsay_". */
int64_t read_metric(uint32_t broker, const char *name);

/* ---- a broker of an older release ----
 *
 * The end-to-end tests run the real older program.  This peer says its HELLO and little else, so
 * the broker drops the link after some seconds. */

struct older_broker;

/* Links the peer to a broker, and waits for half a second.  If `session` is empty, the peer knows
 * no records, so the broker postpones its own.  Otherwise the peer answers each TAKE with a
 * handover that has this body. */
struct older_broker *older_broker_links(uint32_t broker, struct str session);
bool                 older_broker_is_linked(const struct older_broker *o);
/* Returns how many messages, records included, the broker's checkpoints have passed so far.  Only a
 * peer with a `session` gets checkpoints. */
uint64_t older_broker_checkpoint(const struct older_broker *o);

/* ---- MQTT clients ----
 *
 * An actor does only what the script says: it acknowledges nothing and sends no PINGREQ.  The
 * defaults of its CONNECT are MQTT 5, no keep-alive, and no clean start. */

struct actor;

/* Sends CONNECT with these fields, and expects a CONNACK that accepts it. */
#define connects(broker, ...) HERE(kit_connects(broker, true, __VA_ARGS__))
/* Sends CONNECT, and waits for nothing. */
#define dials(broker, ...) HERE(kit_connects(broker, false, __VA_ARGS__))
/* Resets the connection if it is open, and sends the same CONNECT to `broker`.  Expects a CONNACK
 * that accepts it and has the fields `connack`; with NULL, it waits for nothing. */
#define reconnects(actor, broker, connack) HERE(kit_reconnects(actor, broker, connack))

/* Sends a packet.  Without the field `id`, a PUBLISH, SUBSCRIBE or UNSUBSCRIBE gets the next packet
 * id, and an acknowledgement gets that of the last packet that receives() returned.  Packets that
 * are sent without a wait between them reach the broker together. */
#define sends(actor, ...) HERE(kit_sends(actor, __VA_ARGS__))
/* Expects that the next packet has this type and these fields.  Returns its packet id. */
#define receives(actor, ...) HERE(kit_receives(actor, __VA_ARGS__))
/* Expects that no packet waits or arrives for so long, and that the connection stays open. */
#define receives_nothing(actor, ms) HERE(kit_receives_nothing(actor, ms))
/* Expects that the broker closes the connection, with no packet other than DISCONNECT before. */
#define is_disconnected(actor) HERE(kit_is_disconnected(actor))

/* Each of these is a whole exchange.  `fields` are those of the SUBSCRIBE or PUBLISH. */
#define subscribes(actor, ...) HERE(kit_subscribes(actor, __VA_ARGS__))
#define publishes(actor, ...) HERE(kit_publishes(actor, __VA_ARGS__))
#define accepts(actor, ...) HERE(kit_accepts(actor, __VA_ARGS__))
/* Sends DISCONNECT, and waits until the broker has closed the connection. */
#define disconnects(actor) HERE(kit_disconnects(actor))

/* The connection ends without DISCONNECT, as by line_close(), line_reset() and line_vanish(). */
void closes(struct actor *a);
void resets(struct actor *a);
void vanishes(struct actor *a);

/* From now on, also for packets that wait already, the actor answers PUBLISH and PUBREL by
 * itself, as a client library does.  It keeps the ids of unreleased QoS 2 messages across
 * reconnects(), and drops a PUBLISH with such an id.  `false` ends this. */
void acknowledges(struct actor *a, bool is_automatic);
/* Returns the payloads that acknowledges() and accepts() have taken, with blanks between them. */
const char *payloads(const struct actor *a);
/* Makes payloads() empty. */
void forgets_payloads(struct actor *a);

bool is_connected(const struct actor *a);
/* Returns the next packet as text without taking it, or "" if none has arrived. */
const char *next_packet(const struct actor *a);
/* For line_hold() and line_set_reading().  The connection must be open. */
struct line *line_of(const struct actor *a);

/* ---- HTTP ----
 *
 * A request is "POST /topics/t?acks=2", perhaps with headers, each after "\n".  Each request has a
 * connection of its own, which stays open.  Its status is 0 if the connection ended without an
 * answer, and -1 if the broker refused the connection. */

struct request;

/* Later requests log in with this secret; NULL means no login. */
void log_in(const char *secret);
/* Returns the body with which POST /users/NAME adds a user.  `members` are further members of the
 * JSON object, such as "\"role\":\"admin\"", or "". */
const char *new_user(const char *secret, const char *members);

/* Sends a request, and waits for nothing. */
struct request *http_begin(uint32_t broker, const char *request, const char *body);
struct request *http_begin_bytes(uint32_t broker, const char *request, struct str body);
bool            is_answered(const struct request *r);
/* Waits for the answer, and returns its status. */
int  status_of(struct request *r);
void hang_up(struct request *r);
/* Sends a request, and expects this status. */
#define expect_http(status, broker, request, body)                                                 \
    HERE(kit_expect_http(status, broker, request, body))

/* These wait for the answer.  `path` names a member of it, such as "messages.0.id"; the result is
 * "" if there is none. */
const char *body_of(struct request *r);
const char *member_of(struct request *r, const char *path);
/* Waits for the answer, and returns its header Hearsay-Cursor. */
const char *cursor_header_of(struct request *r);

/* ---- for the macros above ---- */

void              kit_add(const char *file, const char *name, void (*run)(void));
int               kit_main(const char *file);
void              kit_set_line(const char *file, int line);
[[noreturn]] void kit_fail(const char *format, ...) KIT_FORMAT(1);
void              kit_expect_that(bool condition, const char *source);
void kit_expect_number(int64_t actual, int64_t expected, const char *source, const char *file,
                       int line);
void kit_expect_text(const char *actual, const char *expected, const char *source, const char *file,
                     int line);

void     kit_start_cluster(uint32_t brokers);
void     kit_await_cluster(void);
void     kit_stop_broker(uint32_t broker);
void     kit_start_broker(uint32_t broker);
uint32_t kit_coordinator_at(uint32_t broker);

struct request *kit_expect_http(int status, uint32_t broker, const char *request, const char *body);

struct actor *kit_connects(uint32_t broker, bool waits, const char *fields, ...) KIT_FORMAT(3);
void          kit_reconnects(struct actor *a, uint32_t broker, const char *connack);
void          kit_sends(struct actor *a, const char *packet, ...) KIT_FORMAT(2);
uint16_t      kit_receives(struct actor *a, const char *packet, ...) KIT_FORMAT(2);
void          kit_receives_nothing(struct actor *a, uint64_t ms);
void          kit_is_disconnected(struct actor *a);
void          kit_subscribes(struct actor *a, const char *fields, ...) KIT_FORMAT(2);
void          kit_publishes(struct actor *a, const char *fields, ...) KIT_FORMAT(2);
void          kit_accepts(struct actor *a, const char *fields, ...) KIT_FORMAT(2);
void          kit_disconnects(struct actor *a);

#endif
