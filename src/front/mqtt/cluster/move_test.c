/* A client moves between brokers: what the old broker hands over, and how the new one rebuilds the
 * session. */
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

#include "base/digits.h"
#include "codec/cursor.h"
#include "core/types/vector.h"
#include "base/hash.h"

#include <time.h>

/* MQTT 3.1.1, with a persistent session. */
#define CONNECT_ME STR("\x10\x0e\0\4MQTT\4\0\0\0\0\2me")
#define SHARE "$share/g/t/#"
#define SUBSCRIBE_SHARE STR("\x82\x11\0\1\0\x0c" SHARE "\1")

static struct mqtt_session *
session_at(const struct server *s)
{
    return mqtt_session_find(s->mqtt, STR("me"));
}

static struct handover_reply
depart(struct server *s)
{
    const struct handover_request d    = {.key = hash64(STR("me")), .stamp = UINT64_MAX};
    struct handover_reply         left = {0};
    while (mqtt_server_hand_over(s->mqtt, &d, &left) == ERR_BUSY)
        lab_turn(s);
    return left;
}

/* The client connects to `s`, whose records say that the session has these filters. */
static void
arrive(struct server *s, const struct handover *what, uint64_t id, const char *const *filter,
       uint32_t filters)
{
    char           key[8][64];
    struct record  row[8] = {{.body = STR("{\"client\":\"me\",\"expiry\":3600}")}};
    const uint64_t of[]   = {hash64(STR("me")), id};
    struct conn   *c      = lab_dial(s);
    char           hex[2][DIGITS_HEX64];
    assert_true(filters < 8);
    digits_hex64(hex[0], of[0]);
    digits_hex64(hex[1], of[1]);
    for (uint32_t i = 0; i <= filters; i++) {
        int n =
            snprintf(key[i], sizeof key[i], MQTT_RECORDS "%.*s/%.*s%s%.*s", DIGITS_HEX64, hex[0],
                     DIGITS_HEX64, hex[1], i > 0 ? "/" : "", i > 0 ? (int)i : 0, "0000000");
        row[i].key = (struct str){(const uint8_t *)key[i], (size_t)n};
        if (i > 0)
            row[i].body = str_of(filter[i - 1]);
    }
    struct handover   *session = handover_copy(what);
    struct record_set *records =
        record_set_copy(&(struct record_set){.row = row, .rows = filters + 1});
    lab.asks = true;
    lab_send(c, CONNECT_ME);
    mqtt_taken(c, ERR_OK, &(struct taken){.stamp = 9, .session = session, .records = records});
    blob_drop(session);
    blob_drop(records);
    assert_int_equal(front_mqtt.resume(c), ERR_OK);
}

static void
assert_is_of_me(struct str body)
{
    assert_int_equal(mqtt_field_get(&body), HANDOVER_FORMAT);
    assert_true(str_eq(mqtt_field_get_text(&body), STR("me")));
}

/* Broken if a client with thousands of long filters, whose retained messages are still to be sent,
 * ended the link between its old broker and its new one: so large a GIVE breaks the protocol. */
static void
no_session_is_too_long(void **state)
{
    static const char *const two[] = {"{\"filter\":\"a\",\"qos\":1}", "{\"filter\":\"b\"}"};
    char                     filter[401];
    (void)state;
    memset(filter, 'f', sizeof filter - 1);
    lab_open(2);
    struct server *a = lab.broker[0], *b = lab.broker[1];
    lab_send(lab_dial(a), CONNECT_ME);
    struct mqtt_session *s  = session_at(a);
    uint64_t             id = s->id;
    for (int i = 0; i < 2000; i++) {
        snprintf(filter + 390, 11, "%010d", i);
        subscriptions_set_retained(&s->subscriptions,
                                   subscriptions_add(&s->subscriptions, str_of(filter)), 1);
        a->mqtt->counts.filters++;
    }
    struct handover_reply left = depart(a);
    assert_int_equal(left.what.kind, HANDOVER_SESSION);
    assert_in_range(left.what.body.n, 1, HANDOVER_BODY_BYTES_MAX);
    assert_is_of_me(left.what.body);
    arrive(b, &left.what, id, two, 2);
    assert_int_equal(session_at(b)->subscriptions.retained_count, 2);
    lab_shut();
}

/* Broken if a client could end the links between all brokers with filters of a certain length. */
static void
the_longest_session_has_room_for_all(void **state)
{
    enum { FILTERS = 1300, BYTES = 400 };
    static char           filter[4000];
    struct handover_reply left = {0};
    (void)state;
    memset(filter, 'f', sizeof filter);
    lab_open(2);
    struct server *a = lab.broker[0];
    a->stamp         = UINT64_C(1) << 52;
    lab_send(lab_dial(a), CONNECT_ME);
    struct mqtt_session *s = session_at(a);
    for (int i = 0; i < FILTERS; i++) {
        snprintf(filter, 11, "%010d", i);
        subscriptions_add(&s->resend_filters, (struct str){(const uint8_t *)filter, BYTES});
    }
    mqtt_session_pack(a->mqtt, s, &left);
    size_t rest = HANDOVER_BODY_BYTES_MAX - left.what.body.n;
    assert_in_range(rest, BYTES, sizeof filter - 10);
    subscriptions_add(&s->resend_filters, (struct str){(const uint8_t *)filter, rest + 6});
    mqtt_session_pack(a->mqtt, s, &left);
    assert_in_range(left.what.body.n, 1, HANDOVER_BODY_BYTES_MAX);
    lab_shut();
}

/* Broken if a session whose filters are too long for a handover, and which has no retained messages
 * pending, arrived with a garbled owner or without its stamp. */
static void
owner_and_stamp_survive_omitted_filters(void **state)
{
    static char           filter[4000];
    struct handover_reply left = {0};
    (void)state;
    memset(filter, 'f', sizeof filter);
    lab_open(2);
    struct server *a = lab.broker[0], *b = lab.broker[1];
    a->stamp = UINT64_C(1) << 52;
    lab_send(lab_dial(a), CONNECT_ME);
    struct mqtt_session *s = session_at(a);
    for (unsigned i = 0; i <= HANDOVER_BODY_BYTES_MAX / sizeof filter; i++) {
        snprintf(filter, 11, "%010u", i);
        subscriptions_add(&s->resend_filters, (struct str){(const uint8_t *)filter, sizeof filter});
    }
    mqtt_session_pack(a->mqtt, s, &left);
    left.what.kind = HANDOVER_LENT;
    assert_true(s->owner.bytes > 0);
    assert_true(str_eq(mqtt_handover_owner(&left.what), mqtt_owner_name(&s->owner)));
    arrive(b, &left.what, s->id, NULL, 0);
    assert_int_equal(session_at(b)->dedup_stamp, server_stamp(a));
    lab_shut();
}

/* Format, client, id 7, expiry, last packet identifier, flags, and four empty lists. */
#define BODY_BEFORE_STAMP "\1\2me\7\x64\0\0\0\0\0\0"
#define LARGE_STAMP "\x85\x80\x80\x80\x80\x80\x80\x08"

/* Broken if the stamp in a handover from a release without owners were read as an owner.  Such a
 * release may write a stray empty text before the stamp when it omits the filters. */
static void
an_older_handover_has_no_owner(void **state)
{
    const struct str bodies[] = {STR(BODY_BEFORE_STAMP LARGE_STAMP),
                                 STR(BODY_BEFORE_STAMP "\0" LARGE_STAMP),
                                 STR(BODY_BEFORE_STAMP "\0\5")};
    (void)state;
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        const struct handover what = {.kind = HANDOVER_SESSION, .stamp = 3, .body = bodies[i]};
        assert_int_equal(mqtt_handover_owner(&what).n, 0);
        lab_open(2);
        arrive(lab.broker[1], &what, 7, NULL, 0);
        assert_int_equal(session_at(lab.broker[1])->id, 7);
        lab_shut();
    }
}

/* Broken if a client lost its session because its broker had just started, and first had to
 * announce that it has no members of a shared subscription. */
static void
a_member_departs_right_after_a_start(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, SUBSCRIBE_SHARE);
    lab_wait(2);
    lab_restart(a);
    assert_is_of_me(depart(a).what.body);
    lab_shut();
}

/* Broken if an invalid record, from whatever broker, made the broker access memory beyond a filter
 * or a packet, or gave a client the brokers' own topics. */
static void
senseless_filters_are_left_out(void **state)
{
    static char              deep[200] = "{\"filter\":\"";
    static const char *const some[]    = {"{\"filter\":\"a/#/b\"}",
                                          "{\"filter\":\"$share/g\"}",
                                          "{\"filter\":\"$share/+/a\"}",
                                          "{\"filter\":\"$hearsay/records\"}",
                                          "{\"filter\":\"b\",\"id\":4294967295,\"qos\":3}",
                                          deep,
                                          "{\"filter\":\"a\",\"id\":268435455,\"qos\":2}"};
    const struct handover    what      = {
                .kind = HANDOVER_SESSION, .stamp = 3, .body = STR("\1\2me\7\x64")};
    (void)state;
    size_t n = strlen(deep);
    for (int i = 0; i < 40; i++) {
        deep[n++] = '+';
        deep[n++] = '/';
    }
    deep[n++] = '"';
    deep[n]   = '}';
    lab_open(2);
    arrive(lab.broker[1], &what, 7, some, 7);
    const struct mqtt_session *s = session_at(lab.broker[1]);
    assert_int_equal(s->subscriptions.count + s->shared.count, 1);
    const struct subscription *w = subscriptions_find(&s->subscriptions, STR("a"));
    assert_non_null(w);
    assert_int_equal(w->id, 268435455);
    assert_int_equal(w->qos, 2);
    lab_shut();
}

/* Broken if a broker needs minutes to start after thousands of its clients had moved. */
static void
lent_sessions_cost_a_start_little(void **state)
{
    enum { CLIENTS = 4000, KEYS = 6 };
    (void)state;
    char client[16], key[64], hex[2][DIGITS_HEX64];
    lab_open(2);
    struct mqtt_server *h             = lab.broker[0]->mqtt;
    lab.broker[0]->facts.mqtt.clients = CLIENTS;
    clock_t begun                     = clock();
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(client, sizeof client, "c%d", i);
        struct mqtt_session *s = mqtt_session_new(h, str_of(client));
        s->is_lent             = i > 0;
        digits_hex64(hex[0], s->hash);
        digits_hex64(hex[1], s->id);
        for (int k = 0; k < KEYS; k++) {
            int n = snprintf(key, sizeof key, MQTT_RECORDS "%.16s/%.16s", hex[0], hex[1]);
            if (k > 0)
                snprintf(key + n, sizeof key - (size_t)n, "/%016d", k);
            mqtt_server_restore_record(h, &(struct record){.key = str_of(key)}, true);
        }
    }
    mqtt_records_reconcile(h);
    assert_in_range((clock() - begun) * 1000 / CLOCKS_PER_SEC, 0, 500);
    assert_true(mqtt_session_find(h, STR("c0"))->has_record);
    lab_turn(lab.broker[0]);
    assert_int_equal(lab.broker[0]->count, 0);
    lab_shut();
}

/* Counts the records that end or delete MQTT sessions or subscriptions. */
static uint32_t
ends_at(const struct server *s)
{
    uint32_t ends = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        struct str       key;
        enum record_kind kind = record_of(s->log[i]->entry.headers, &key);
        ends += s->log[i]->entry.body.n == 0 && kind != RECORD_NONE &&
                str_starts(key, STR(MQTT_RECORDS));
    }
    return ends;
}

/* Returns the client's position in this stream, according to the newest record. */
static uint64_t
place_at(const struct server *s, uint64_t stream)
{
    struct str    newest = {0};
    struct vector seen;
    uint64_t      stamp;
    const char   *why;
    for (uint32_t i = 0; i < s->count; i++)
        if (memmem(s->log[i]->entry.body.p, s->log[i]->entry.body.n, "cursor", 6))
            newest = s->log[i]->entry.body;
    assert_true(newest.n > 0);
    struct str rest = str_cut(newest, str_index(newest, 'A'), newest.n);
    vector_init(&seen);
    assert_int_equal(cursor_decode(str_cut(rest, 0, str_index(rest, '"')),
                                   cursor_cluster_tag(s->facts.cluster), &seen, &stamp, &why),
                     ERR_OK);
    uint64_t seq = vector_seq(&seen, stream);
    vector_fini(&seen);
    return seq;
}

/* Broken if a client that had moved lost what its new broker had sent to it, because that broker
 * died before the client acknowledged it. */
static void
what_is_in_flight_is_not_behind_the_client(void **state)
{
    static const char *const filter[] = {"{\"filter\":\"t\",\"qos\":1}"};
    const struct handover    what     = {
               .kind = HANDOVER_SESSION, .stamp = 3, .body = STR("\1\2me\7\x64")};
    (void)state;
    lab_open(2);
    struct server *b        = lab.broker[1];
    b->facts.mqtt.in_flight = 2;
    for (int i = 0; i < 5; i++)
        lab_publish(b, STR("t"), STR("mqtt: 1\n"), STR("x"));
    arrive(b, &what, 7, filter, 1);
    lab_turn(b);
    lab_send(b->conn, STR("\x40\2\0\1"));
    lab_close(b->conn);
    lab_wait(1);
    assert_int_equal(place_at(b, 2), 1);
    lab_shut();
}

/* Broken if a client missed messages after a network cut, because it had got another session on the
 * other side, where its own was not known. */
static void
of_two_sessions_the_first_place_counts(void **state)
{
    (void)state;
    const struct mark     late = {2, 3}, early = {2, 1};
    const struct handover what  = {.kind       = HANDOVER_SESSION,
                                   .stamp      = 3,
                                   .seen       = &late,
                                   .seen_count = 1,
                                   .body       = STR("\1\2me\7\x64")};
    const struct vector   place = {(struct mark *)(uintptr_t)&early, 1, 1};
    struct buf            body;
    char                  key[2][64], hex[DIGITS_HEX64];
    lab_open(2);
    struct server *b = lab.broker[1];
    for (int i = 0; i < 5; i++)
        lab_publish(b, STR("t"), STR("mqtt: 1\n"), STR("x"));
    digits_hex64(hex, hash64(STR("me")));
    snprintf(key[0], 64, MQTT_RECORDS "%.16s/%016d", hex, 8);
    snprintf(key[1], 64, MQTT_RECORDS "%.16s/%016d/%016d", hex, 8, 1);
    buf_init(&body, 0);
    assert_int_equal(buf_add(&body, STR("{\"client\":\"me\",\"expiry\":3600,\"cursor\":\"")),
                     ERR_OK);
    assert_int_equal(cursor_encode(&body, cursor_cluster_tag(b->facts.cluster), 1, &place), ERR_OK);
    assert_int_equal(buf_add(&body, STR("\"}")), ERR_OK);
    const struct str filter    = STR("{\"filter\":\"t\",\"qos\":1}");
    struct record    row[]     = {{.key = str_of(key[0]), .body = buf_str(&body)},
                                  {.key = str_of(key[1]), .body = filter}};
    row[0].wall                = server_wall(b);
    struct handover   *session = handover_copy(&what);
    struct record_set *records = record_set_copy(&(struct record_set){.row = row, .rows = 2});
    struct conn       *c       = lab_dial(b);
    lab.asks                   = true;
    lab_send(c, CONNECT_ME);
    mqtt_taken(c, ERR_OK, &(struct taken){.stamp = 9, .session = session, .records = records});
    assert_int_equal(front_mqtt.resume(c), ERR_OK);
    lab_turn(b);
    assert_int_equal(session_at(b)->flights.count, 4);
    blob_drop(session);
    blob_drop(records);
    buf_fini(&body);
    lab_shut();
}

/* Was the record of a will deleted with the mark that the will was sent? */
static bool
has_sent(const struct server *s)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (memmem(s->log[i]->entry.headers.p, s->log[i]->entry.headers.n, WILL_SENT_LINE,
                   strlen(WILL_SENT_LINE)))
            return true;
    return false;
}

/* Another broker took this one for dead: the will's record is gone, and the client's birth message
 * is published again. */
static void
lose_will(struct server *s)
{
    char           header[100], hex[2][DIGITS_HEX64];
    const uint64_t stamp = s->stamp;
    digits_hex64(hex[0], session_at(s)->hash);
    digits_hex64(hex[1], session_at(s)->will_id);
    snprintf(header, sizeof header, RECORD_LINE MQTT_WILLS "%.*s/%.*s\n", DIGITS_HEX64, hex[0],
             DIGITS_HEX64, hex[1]);
    lab_publish(s, STR(RECORD_TOPIC), str_of(header), STR(""));
    lab_wait(2);
    assert_true(s->stamp > stamp + 1);
}

/* Broken if a device was shown in an old state for ever after its broker had been unreachable: its
 * birth message there counted as newer, because its next broker had never received that message. */
static void
what_a_device_said_last_stands(void **state)
{
    (void)state;
    for (int i = 0; i < 6; i++) {
        bool is_ahead = i & 1, restarts = i & 2, is_said_again = i & 4;
        lab_open(2);
        struct server *a = lab.broker[0];
        struct conn   *c = lab_dial(a);
        lab_send(c, STR("\x10\x19\0\4MQTT\4\x2c\0\0\0\2me\0\5state\0\2no"));
        lab_wait(2);
        a->stamp += is_said_again ? 0 : 1000;
        lab_send(c, STR("\x33\x0c\0\5state\0\1old"));
        lab_wait(1);
        a->stamp += is_said_again ? 1000 : 0;
        if (is_said_again)
            lose_will(a);
        if (restarts)
            lab_restart(a);
        const struct handover_request d = {
            .key = hash64(STR("me")), .stamp = is_ahead ? 500 : 5000, .is_late = true};
        struct handover_reply left = {0};
        while (mqtt_server_hand_over(a->mqtt, &d, &left) == ERR_BUSY)
            lab_turn(a);
        lab_wait(1);
        assert_int_equal(has_sent(a), is_ahead);
        lab_shut();
    }
}

/* Broken if a lagging client missed messages because its broker was killed, restarted, and
 * announced a checkpoint before it had written a cursor for this client. */
static void
a_start_tells_no_place_too_early(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(2);
    assert_true(a->place > 0);
    a->place = 0;
    lab_restart(a);
    lab_turn(a);
    assert_int_equal(a->place, 0);
    lab_dial(a);
    lab_send(&a->conn[0], STR("\x10\x0f\0\4MQTT\4\0\0\0\0\3you"));
    lab_send(&a->conn[0], STR("\x82\6\0\1\0\1t\1"));
    assert_int_equal(a->place, 0);
    lab_wait(5);
    place_at(a, 1); /* there is a record with a cursor */
    assert_true(a->place > 0);
    lab_shut();
}

/* Broken if clients lost their sessions and messages for good, because their broker had lost its
 * disk, got its records back from others, and was restarted. */
static void
a_lost_disk_ends_no_session(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(2);
    for (; a->kept_count > 0; a->kept_count--)
        mem_free((void *)(uintptr_t)a->kept[a->kept_count - 1].key.p);
    lab_restart(a);
    lab_wait(30);
    assert_null(session_at(a));
    assert_int_equal(ends_at(a), 0);
    lab_shut();
}

/* Broken if a client got a new session, and missed messages, because it came to a broker that had
 * just started and heard nothing of the others yet. */
static void
who_is_not_ready_makes_no_session(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(2);
    struct server *a = lab.broker[0];
    lab.is_behind    = true;
    struct conn *c   = lab_dial(a);
    lab_send(c, CONNECT_ME);
    assert_true(str_eq(lab_next(c, &first), STR("\0\3"))); /* server unavailable */
    assert_true(c->is_over);
    lab_close(c);
    c = lab_dial(a);
    lab_send(c, STR("\x10\x0e\0\4MQTT\4\2\0\0\0\2me")); /* clean */
    assert_true(str_eq(lab_next(c, &first), STR("\0\0")));
    lab_close(c);
    lab.is_behind = false;
    c             = lab_dial(a);
    lab_send(c, CONNECT_ME);
    assert_true(str_eq(lab_next(c, &first), STR("\0\0")));
    lab_close(c);
    lab.is_behind = true;
    c             = lab_dial(a);
    lab_send(c, CONNECT_ME);
    assert_true(str_eq(lab_next(c, &first), STR("\1\0"))); /* it is known here */
    lab_shut();
}

/* Broken if a session or subscription that its client had ended came back at another broker,
 * because its broker was restarted before it could publish the deletion; or if a subscription was
 * lost that its client had dropped and then made again. */
static void
ends_are_told_after_a_restart(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\x0a\0\1\0\1t\1\0\1u\1"));
    lab_wait(2);
    lab.has_older = true;
    lab_send(c, STR("\xa2\x08\0\2\0\1t\0\1u")); /* neither ... */
    lab_send(c, STR("\x82\6\0\1\0\1u\1"));      /* ... but then u */
    lab_wait(1);
    lab_restart(a);
    lab.has_older = false;
    lab_wait(30);
    assert_int_equal(ends_at(a), 1);
    c             = lab_dial(a);
    lab.has_older = true;
    lab_send(c, STR("\x10\x0e\0\4MQTT\4\2\0\0\0\2me")); /* clean */
    lab_wait(1);
    lab_restart(a);
    assert_int_equal(ends_at(a), 1);
    lab.has_older = false;
    lab_wait(1);
    assert_int_equal(ends_at(a), 2);
    lab_wait(30);
    lab_restart(a);
    lab_wait(1);
    assert_int_equal(ends_at(a), 2); /* once */
    lab_shut();
}

/* Broken if publishes waited for the records of all clients that return, or leave, at once. */
static void
records_leave_in_small_groups(void **state)
{
    enum { CLIENTS = 1000, AT_ONCE_MAX = 128 };
    (void)state;
    char client[16];
    lab_open(2);
    struct server *s = lab.broker[0];
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(client, sizeof client, "c%d", i);
        struct mqtt_session *session = mqtt_session_new(s->mqtt, str_of(client));
        session->expiry_s            = 60;
        mqtt_records_update(session);
    }
    for (uint32_t before = 0; s->count < CLIENTS; before = s->count) {
        lab_turn(s);
        assert_in_range(s->count, before + 1, before + AT_ONCE_MAX);
        lab.now.ms += 10;
    }
    lab_shut();
}

/* Broken if a client missed messages because its broker died while its disk was slow: the others
 * had a checkpoint beyond the client's position, but not yet the record with its cursor. */
static void
wait_for_the_record_of(bool goes_elsewhere)
{
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(2);
    uint64_t left = server_lsn(a);
    a->is_slow    = true;
    if (goes_elsewhere)
        depart(a);
    else
        lab_close(c);
    lab_publish(a, STR("t"), STR("mqtt: 1\n"), STR("x"));
    c = lab_dial(a); /* so that there is a checkpoint */
    lab_send(c, STR("\x10\x0f\0\4MQTT\4\0\0\0\0\3you"));
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(30);
    assert_in_range(a->place, 1, left);
    a->own.answered = a->own.taken;
    lab_wait(3);
    assert_true(a->place > left);
    lab_shut();
}

static void
a_place_waits_for_records(void **state)
{
    (void)state;
    wait_for_the_record_of(false);
    wait_for_the_record_of(true);
}

/* Broken if a client missed messages, or lost its filters, because the disk of its broker was full
 * for a moment, and its record was never written. */
static void
what_a_full_disk_lost_is_written_again(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_publish(a, STR("t"), STR("mqtt: 1\n"), STR("x"));
    a->is_full = true;
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_close(c);
    lab_turn(a);
    assert_int_equal(a->count, 2); /* the first record of the session, and the message */
    a->is_full = false;
    lab_wait(2);
    assert_int_equal(a->count, 4); /* the session, and its filter */
    assert_int_equal(place_at(a, 1), 2);
    c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    a->is_full = true;
    lab_send(c, STR("\xa2\5\0\2\0\1t"));
    lab_turn(a);
    assert_int_equal(ends_at(a), 0);
    a->is_full = false;
    lab_wait(2);
    assert_int_equal(ends_at(a), 1);
    lab_shut();
}

/* Broken if a client missed messages because its broker was killed before it could publish the
 * position at which the client had left, and announced a later checkpoint after its restart. */
static void
a_start_says_where_clients_left(void **state)
{
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    struct conn   *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(2);
    lab.has_older = true;
    lab_close(c);
    lab_wait(2);
    lab_restart(a);
    lab.has_older = false;
    lab_wait(2);
    place_at(a, 1); /* there is a record with a cursor */
    lab_shut();
}

static void
come_by_records(void *ctx, const struct record_set *found)
{
    struct record_set *records = record_set_copy(found);
    mqtt_taken(ctx, ERR_OK, &(struct taken){.stamp = 9, .records = records});
    blob_drop(records);
}

static void
go_on_without_a_place(bool is_alone)
{
    uint8_t first;
    lab_open(2);
    lab.is_alone     = is_alone;
    struct server *a = lab.broker[0], *b = lab.broker[1];
    lab_publish(a, STR("t"), STR("mqtt: 1\n"), STR("x"));
    struct conn *c = lab_dial(a);
    lab_send(c, CONNECT_ME);
    lab_send(c, STR("\x82\6\0\1\0\1t\1"));
    lab_wait(2);
    lab_publish(b, STR("t"), STR("mqtt: 1\n"), STR("y"));
    c        = lab_dial(b);
    lab.asks = true;
    lab_send(c, CONNECT_ME);
    server_read_records(b, STR(MQTT_RECORDS), come_by_records, c);
    assert_int_equal(front_mqtt.resume(c), ERR_OK);
    lab_turn(b);
    assert_true(str_eq(lab_next(c, &first), STR("\1\0")));
    assert_int_equal(session_at(b)->flights.count, 1);
    lab_shut();
}

/* Broken if a client lost its session because its broker died, and the other broker had restarted
 * since and had received no checkpoint. */
static void
who_was_told_no_place_has_an_older_one(void **state)
{
    (void)state;
    go_on_without_a_place(false);
    go_on_without_a_place(true); /* the client came before the other broker did */
}

/* Broken if a client whose broker died lost the rest of its history, or got all of it again. */
static void
history_goes_on_where_it_was(void **state)
{
    static const struct {
        uint32_t acked, seconds, left;
    } row[] = {{2, 31, 4}, {2, 1, 6}, {5, 1, 1}, {6, 1, 0}};
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        uint8_t ack[] = {0x40, 2, 0, 0};
        lab_open(2);
        struct server *a = lab.broker[0], *b = lab.broker[1];
        for (int n = 0; n < 6; n++)
            lab_publish(a, STR("t"), STR("mqtt: 1\n"), STR("x"));
        a->facts.mqtt.in_flight = 2;
        struct conn *c          = lab_dial(a);
        lab_send(c, CONNECT_ME);
        lab_send(c, STR("\x82\x15\0\1\0\x10$from/earliest/t\1"));
        lab_wait(1);
        while (ack[3]++ < row[i].acked)
            lab_send(c, (struct str){ack, sizeof ack});
        lab_wait(row[i].seconds);
        lab_spread();
        a->is_dead = true;
        c          = lab_dial(b);
        lab.asks   = true;
        lab_send(c, CONNECT_ME);
        server_read_records(b, STR(MQTT_RECORDS), come_by_records, c);
        assert_int_equal(front_mqtt.resume(c), ERR_OK);
        lab_turn(b);
        assert_int_equal(session_at(b)->flights.count, row[i].left);
        lab_shut();
    }
}

/* Broken if a client got old messages again, or one that it had published with QoS 2 was stored
 * twice, because its broker was killed and started, and others have an older state of its session.
 */
static void
a_spare_is_no_newer_than_the_notes(void **state)
{
    static const char *const filter[] = {"{\"filter\":\"t\",\"qos\":1}"};
    struct buf               body;
    (void)state;
    lab_open(2);
    struct server *a = lab.broker[0];
    a->stamp         = 5;
    lab_send(lab_dial(a), CONNECT_ME);
    lab_send(a->conn, STR("\x82\6\0\1\0\1t\1"));
    lab_send(a->conn, STR("\x34\6\0\1u\0\7a"));
    lab_wait(2);
    struct handover what = {.kind = HANDOVER_LENT, .stamp = session_at(a)->stamp};
    uint64_t        id   = session_at(a)->id;
    assert_int_equal(what.stamp, 5);
    buf_init(&body, 0);
    mqtt_field_put(&body, HANDOVER_FORMAT);
    mqtt_field_put_text(&body, STR("me"));
    mqtt_field_put(&body, id);
    mqtt_field_put(&body, 3600);
    what.body = buf_str(&body);
    lab_restart(a);
    arrive(a, &what, id, filter, 1);
    assert_true(mqtt_is_awaiting_pubrel(session_at(a), 7));
    assert_false(session_at(a)->resumes_by_vector);
    buf_fini(&body);

    /* The client has not connected here since the restart, so it is elsewhere, whatever the clocks
     * say. */
    lab_wait(1);
    lab_restart(a);
    const struct handover_request d    = {.key = hash64(STR("me")), .stamp = 1};
    struct handover_reply         left = {0};
    while (mqtt_server_hand_over(a->mqtt, &d, &left) == ERR_BUSY)
        lab_turn(a);
    assert_int_equal(left.what.kind, HANDOVER_SESSION);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_session_is_too_long),
        cmocka_unit_test(the_longest_session_has_room_for_all),
        cmocka_unit_test(owner_and_stamp_survive_omitted_filters),
        cmocka_unit_test(an_older_handover_has_no_owner),
        cmocka_unit_test(senseless_filters_are_left_out),
        cmocka_unit_test(a_member_departs_right_after_a_start),
        cmocka_unit_test(lent_sessions_cost_a_start_little),
        cmocka_unit_test(what_is_in_flight_is_not_behind_the_client),
        cmocka_unit_test(of_two_sessions_the_first_place_counts),
        cmocka_unit_test(what_a_device_said_last_stands),
        cmocka_unit_test(a_start_tells_no_place_too_early),
        cmocka_unit_test(a_lost_disk_ends_no_session),
        cmocka_unit_test(ends_are_told_after_a_restart),
        cmocka_unit_test(who_is_not_ready_makes_no_session),
        cmocka_unit_test(records_leave_in_small_groups),
        cmocka_unit_test(a_place_waits_for_records),
        cmocka_unit_test(what_a_full_disk_lost_is_written_again),
        cmocka_unit_test(a_start_says_where_clients_left),
        cmocka_unit_test(who_was_told_no_place_has_an_older_one),
        cmocka_unit_test(history_goes_on_where_it_was),
        cmocka_unit_test(a_spare_is_no_newer_than_the_notes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
