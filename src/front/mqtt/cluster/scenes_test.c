/* MQTT clients at one or several brokers, packet by packet. */
#include "base/prng.h"
#include "front/mqtt/mqtt.h"
#include "tests/front_lab.h"

static struct buf packet = {.limit = 1024};

/* The rest of a packet is put behind its first byte; length < 128. */
static struct str
make(uint8_t first, struct str rest)
{
    const uint8_t head[] = {first, (uint8_t)rest.n};
    buf_reset(&packet);
    assert_int_equal(buf_add(&packet, (struct str){head, 2}), ERR_OK);
    assert_int_equal(buf_add(&packet, rest), ERR_OK);
    return buf_str(&packet);
}

/* A u16 and a text in front of the rest. */
static struct str
with_text(uint8_t *to, struct str head, const char *text, struct str tail)
{
    uint8_t *at = to;
    memcpy(at, head.p, head.n);
    at += head.n;
    *at++ = 0;
    *at++ = (uint8_t)strlen(text);
    memcpy(at, text, strlen(text));
    at += strlen(text);
    memcpy(at, tail.p, tail.n);
    return (struct str){to, (size_t)(at - to) + tail.n};
}

/* MQTT 3.1.1; a client that is not clean keeps its session. */
static struct conn *
connect(struct server *s, const char *client, bool is_clean)
{
    uint8_t      rest[100], first;
    struct conn *c = lab_dial(s);
    lab_send(
        c, make(0x10, with_text(rest, is_clean ? STR("\0\4MQTT\4\2\0\0") : STR("\0\4MQTT\4\0\0\0"),
                                client, STR(""))));
    lab_next(c, &first);
    assert_int_equal(first, 0x20);
    return c;
}

static void
subscribe(struct conn *c, const char *filter)
{
    uint8_t rest[100], first;
    lab_send(c, make(0x82, with_text(rest, STR("\0\1"), filter, STR("\1"))));
    assert_true(str_eq(lab_next(c, &first), STR("\0\1\1")));
    assert_int_equal(first, 0x90);
}

static void
publish(struct server *s, const char *topic, const char *body)
{
    lab_publish(s, str_of(topic), STR(""), str_of(body));
    lab_turn(s);
}

/* Returns the bodies of the messages that the client gets, concatenated; the client acknowledges
 * them. */
static void
gets(struct conn *c, const char *want)
{
    struct buf got;
    uint8_t    first;
    buf_init(&got, 0);
    for (struct str p; (p = lab_next(c, &first)).n > 0;) {
        size_t topic = p.p[1] + 2u;
        assert_int_equal(first & 0xF7, 0x32);
        assert_int_equal(buf_add(&got, str_cut(p, topic + 2, p.n)), ERR_OK);
        uint8_t id[] = {p.p[topic], p.p[topic + 1]};
        lab_send(c, make(0x40, (struct str){id, 2}));
    }
    if (!str_eq(buf_str(&got), str_of(want)))
        fail_msg("got '%.*s', not '%s'", STR_ARG(buf_str(&got)), want);
    buf_fini(&got);
}

/* ---- history ---- */

/* Broken if a client got history after newer messages, more history than it asked for, or none. */
static void
history_comes_first(void **state)
{
    (void)state;
    lab_open(1);
    struct server *a = lab.broker[0];
    publish(a, "t/1", "1");
    publish(a, "u", "x");
    lab_wait(30);
    publish(a, "t/2", "2");
    lab_wait(1);
    struct conn *c = connect(a, "all", true), *d = connect(a, "some", true),
                *e = connect(a, "no", true);
    subscribe(c, "$from/earliest/t/+");
    subscribe(d, "$from/10s/t/+");
    subscribe(e, "t/+");
    publish(a, "t/3", "3");
    gets(c, "123");
    gets(d, "23");
    gets(e, "3");
    lab_shut();
}

/* Broken if a client that mistypes the time waited for history that never comes, or if a client
 * could not unsubscribe with the text that it subscribed with. */
static void
history_has_few_words(void **state)
{
    (void)state;
    static const char *const wrong[] = {"$from/soon/t", "$from/10 m/t", "$from/100001d/t",
                                        "$from/10m", "$from/10m/$share/g/t"};
    uint8_t                  rest[100], first;
    lab_open(1);
    struct conn *c = connect(lab.broker[0], "me", true);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        lab_send(c, make(0x82, with_text(rest, STR("\0\1"), wrong[i], STR("\1"))));
        assert_true(str_eq(lab_next(c, &first), STR("\0\1\x80")));
    }
    subscribe(c, "$from/latest/t");
    publish(lab.broker[0], "t", "1");
    gets(c, "1");
    lab_send(c, make(0xA2, with_text(rest, STR("\0\2"), "$from/10m/t", STR(""))));
    lab_next(c, &first);
    assert_int_equal(first, 0xB0);
    publish(lab.broker[0], "t", "2");
    gets(c, "");
    lab_shut();
}

/* Broken if a client that lost its connection missed the rest of its history, or got all again. */
static void
history_goes_on_in_the_middle(void **state)
{
    (void)state;
    char    body[2] = "a";
    uint8_t first;
    lab_open(1);
    struct server *a        = lab.broker[0];
    a->facts.mqtt.in_flight = 2;
    for (; *body < 'h'; ++*body)
        publish(a, "t", body);
    struct conn *c = connect(a, "me", false);
    subscribe(c, "$from/earliest/t");
    assert_true(str_eq(lab_next(c, &first), STR("\0\1t\0\1a")));
    lab_send(c, make(0x40, STR("\0\1")));
    lab_close(c); /* b and c are on their way */
    publish(a, "t", "h");
    c = connect(a, "me", false);
    gets(c, "bcdefgh");
    publish(a, "t", "i");
    gets(c, "i");
    lab_shut();
}

enum { TOPICS = 4 };

struct progress {
    int  next, done;
    bool is_done[256];
};

/* The client reads all messages and acknowledges some.  The new messages of a topic must come in
 * order. */
static void
read_some(struct conn *c, struct prng *r, struct progress *seen, uint64_t seed)
{
    uint8_t first;
    for (struct str p; (p = lab_next(c, &first)).n > 0;) {
        uint8_t          id[] = {p.p[5], p.p[6]}, topic = (uint8_t)(p.p[4] - '0'), number = p.p[7];
        struct progress *s = &seen[topic];
        if (number > s->next)
            fail_msg("seed %d: %d of topic %d came before %d", (int)seed, number, topic, s->next);
        s->next += number == s->next;
        if (prng_below(r, 10) == 0)
            continue;
        s->done += !s->is_done[number];
        s->is_done[number] = true;
        lab_send(c, make(0x40, (struct str){id, 2}));
    }
}

static void
read_history(uint64_t seed)
{
    static const char *const name[TOPICS] = {"t/0", "t/1", "t/2", "t/3"};
    struct progress          seen[TOPICS] = {0};
    uint8_t                  sent[TOPICS] = {0};
    bool                     is[TOPICS]   = {false};
    struct prng              r            = {seed};
    char                     filter[32];
    lab_open(1);
    struct server *a        = lab.broker[0];
    a->facts.mqtt.in_flight = 3;
    struct conn *c          = connect(a, "me", false);
    for (int step = 0; step < 300; step++) {
        uint64_t what = prng_below(&r, 100), i = prng_below(&r, TOPICS);
        if (what < 50 && sent[i] < 200) {
            lab_publish(a, str_of(name[i]), STR(""), (struct str){&sent[i], 1});
            lab_turn(a);
            sent[i]++;
        } else if (what < 90) {
            read_some(c, &r, seen, seed);
        } else if (what < 95) {
            if (prng_below(&r, 3) > 0)
                lab_close(c);
            else
                lab_restart(a); /* and the history begins anew */
            lab_wait((uint32_t)prng_below(&r, 3));
            c = connect(a, "me", false);
        } else if (!is[i]) {
            uint8_t rest[100];
            snprintf(filter, sizeof filter, "$from/earliest/%s", name[i]);
            lab_send(c, make(0x82, with_text(rest, STR("\0\1"), filter, STR("\1"))));
            is[i] = true;
            for (uint8_t first = 0; first != 0x90;) /* what came before SUBACK comes again */
                lab_next(c, &first);
            lab_close(c);
            c = connect(a, "me", false);
        }
    }
    for (int i = 0; i < 20; i++) {
        lab_close(c);
        c = connect(a, "me", false);
        read_some(c, &r, seen, seed);
    }
    for (int i = 0; i < TOPICS; i++)
        if (is[i] && seen[i].done != sent[i])
            fail_msg("seed %d: %d of %d messages of topic %d", (int)seed, seen[i].done, sent[i], i);
    lab_shut();
}

/* Broken if a client that reconnects while it reads history missed some of it, or got it out of
 * order. */
static void
no_history_is_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 40; seed++)
        read_history(seed);
}

/* Broken if `kill -9` cost a client its filters, or history that it had not got. */
static void
history_survives_a_restart(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(1);
    struct server *a        = lab.broker[0];
    a->facts.mqtt.in_flight = 2;
    for (char body[2] = "a"; *body < 'e'; ++*body)
        publish(a, "t", body);
    struct conn *c = connect(a, "me", false);
    subscribe(c, "$from/earliest/t");
    assert_int_equal(lab_next(c, &first).n, 6);
    lab_restart(a);
    publish(a, "t", "e");
    c = connect(a, "me", false);
    gets(c, "abcde");
    lab_shut();
}

/* ---- shared subscriptions ---- */

#define SHARE "$share/g/t/#"

static uint32_t
count(struct conn *c, uint8_t *seen)
{
    uint32_t n = 0;
    uint8_t  first;
    for (struct str p; (p = lab_next(c, &first)).n > 0; n++) {
        uint8_t id[] = {p.p[5], p.p[6]};
        seen[p.p[7]]++;
        lab_send(c, make(0x40, (struct str){id, 2}));
    }
    return n;
}

/* Broken if workers at three brokers did the same work, or one of them none. */
static void
brokers_divide_messages(void **state)
{
    (void)state;
    enum { MESSAGES = 90 };
    uint8_t      seen[256] = {0};
    struct conn *c[3];
    lab_open(3);
    for (int i = 0; i < 3; i++) {
        c[i] = connect(lab.broker[i], i == 0 ? "a" : i == 1 ? "b" : "c", true);
        subscribe(c[i], SHARE);
        lab_spread();
    }
    for (int i = 1; i <= MESSAGES; i++) {
        uint8_t body = (uint8_t)i;
        lab_publish(lab.broker[i % 3], STR("t/a"), STR(""), (struct str){&body, 1});
        lab_spread();
    }
    for (int i = 0; i < 3; i++)
        assert_in_range(count(c[i], seen), MESSAGES / 6, MESSAGES / 2);
    for (int i = 1; i <= MESSAGES; i++)
        assert_int_equal(seen[i], 1);
    lab_shut();
}

/* Broken if a share lost messages that no member acknowledged, or that were published while all
 * members were disconnected, or if it delivered other messages again. */
static void
a_group_goes_on_elsewhere(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(3);
    struct server *a = lab.broker[0], *b = lab.broker[1];
    struct conn   *c = connect(a, "first", false);
    publish(a, "t/a", "0");
    subscribe(c, SHARE);
    publish(a, "t/a", "1");
    lab_spread();
    gets(c, "1");
    publish(a, "t/a", "2");
    assert_int_equal(lab_next(c, &first).n, 8); /* not acknowledged */
    lab_close(c);
    lab_spread();
    publish(lab.broker[2], "t/a", "3");
    lab_spread();
    publish(a, "t/a", "4");
    lab_spread();
    struct conn *d = connect(b, "second", true);
    subscribe(d, SHARE);
    lab_spread();
    gets(d, "234");
    publish(a, "t/a", "5");
    lab_spread();
    gets(d, "5");
    lab_shut();
}

/* Broken if a new group missed what was published right after SUBACK, or began with older messages.
 */
static void
a_group_begins_at_once(void **state)
{
    (void)state;
    uint8_t rest[100], first;
    lab_open(2);
    publish(lab.broker[0], "t/a", "0");
    lab_spread();
    struct conn *c = connect(lab.broker[0], "me", true);
    struct buf   both;
    buf_init(&both, 0);
    assert_int_equal(buf_add(&both, make(0x82, with_text(rest, STR("\0\1"), SHARE, STR("\1")))), 0);
    assert_int_equal(buf_add(&both, make(0x32, STR("\0\3t/a\0\1"
                                                   "1"))),
                     0);
    lab_send(c, buf_str(&both));
    buf_fini(&both);
    lab_next(c, &first);
    assert_int_equal(first, 0x90);
    lab_next(c, &first);
    assert_int_equal(first, 0x40);
    lab_spread();
    gets(c, "1");
    publish(lab.broker[1], "t/a", "2");
    lab_spread();
    gets(c, "2");
    lab_shut();
}

/* Broken if the messages of a dead broker's members waited for ever. */
static void
others_speak_for_a_dead_broker(void **state)
{
    (void)state;
    enum { MESSAGES = 40 };
    uint8_t seen[256] = {0};
    lab_open(3);
    struct conn *c = connect(lab.broker[0], "gone", true),
                *d = connect(lab.broker[1], "there", true);
    subscribe(c, SHARE);
    lab_spread();
    subscribe(d, SHARE);
    lab_spread();
    for (int i = 1; i <= MESSAGES; i++) {
        uint8_t body = (uint8_t)i;
        if (i == MESSAGES / 2)
            lab.broker[0]->is_dead = true;
        lab_publish(lab.broker[2], STR("t/a"), STR(""), (struct str){&body, 1});
        lab_spread();
    }
    lab_wait(10);
    count(d, seen);
    for (int i = MESSAGES / 2; i <= MESSAGES; i++)
        assert_int_equal(seen[i], 1);
    lab_shut();
}

enum { CLIENTS = 6, MANY = 120, CALM = 60 };

/* The client reads all messages and acknowledges most of them. */
static void
work(struct conn *c, struct prng *r, uint32_t *done, uint32_t forgets)
{
    uint8_t first;
    for (struct str p; (p = lab_next(c, &first)).n > 0;) {
        uint8_t id[] = {p.p[5], p.p[6]};
        if (prng_below(r, 100) < forgets)
            continue;
        done[p.p[7]]++;
        lab_send(c, make(0x40, (struct str){id, 2}));
    }
}

/* While all brokers reach each other and nobody comes or goes, each message is for one member. */
static void
stay_calm(struct conn *last, struct prng *r, uint64_t seed)
{
    struct conn *c[] = {connect(lab.broker[0], "x", true), last, connect(lab.broker[2], "y", true)};
    uint32_t     done[256] = {0};
    subscribe(c[0], SHARE);
    subscribe(c[2], SHARE);
    lab_spread();
    lab_wait(3);
    for (int i = 0; i < 3; i++)
        work(c[i], r, done, 0);
    memset(done, 0, sizeof done);
    for (int i = 0; i < CALM; i++) {
        struct server *s    = lab.broker[prng_below(r, 3)];
        uint8_t        body = (uint8_t)i;
        lab_publish(s, STR("t/a"), STR(""), (struct str){&body, 1});
        lab_turn(s);
        lab_pass(s, lab.broker[prng_below(r, 3)]);
        work(c[i % 3], r, done, 0);
    }
    lab_spread();
    for (int i = 0; i < 3; i++)
        work(c[i], r, done, 0);
    for (int i = 0; i < CALM; i++)
        if (done[i] != 1)
            fail_msg("seed %d: %d was done %d times", (int)seed, i, (int)done[i]);
}

static void
come_and_go(uint64_t seed)
{
    static const char *const name[CLIENTS] = {"a", "b", "c", "d", "e", "f"};
    struct conn             *c[CLIENTS]    = {NULL};
    struct prng              r             = {seed};
    uint32_t                 done[256]     = {0};
    bool                     has[CLIENTS]  = {false};
    uint8_t                  sent          = 0;
    lab_open(3);
    c[0] = connect(lab.broker[0], name[0], true);
    subscribe(c[0], SHARE);
    lab_spread();
    while (sent < MANY) {
        uint64_t       what = prng_below(&r, 100), i = prng_below(&r, CLIENTS);
        struct server *s = lab.broker[i % 3], *other = lab.broker[prng_below(&r, 3)];
        if (prng_below(&r, 60) == 0) { /* one at a time stands still */
            bool was_dead = s->is_dead;
            for (int k = 0; k < 3; k++)
                lab.broker[k]->is_dead = false;
            lab_spread();
            s->is_dead = !was_dead;
            if (was_dead && prng_below(&r, 2) == 0) {
                lab_restart(s);
                for (uint64_t k = i % 3; k < CLIENTS; k += 3)
                    c[k] = NULL;
            }
        }
        if (s->is_dead || (what >= (c[i] ? 84 : 88) && what < 90)) {
            lab_wait(1);
        } else if (what < 30) {
            lab_publish(s, STR("t/a"), STR(""), (struct str){&sent, 1});
            lab_turn(s);
            sent++;
        } else if (what < 80) {
            lab_pass(other, s);
        } else if (what < 84 && c[i]) {
            lab_close(c[i]);
            c[i] = NULL;
            lab_turn(s);
        } else if (what < 88 && !c[i]) {
            c[i] = connect(s, name[i], i % 2);
            if (i % 2 || !has[i]) /* the others keep their sessions */
                subscribe(c[i], SHARE);
            has[i] = true;
        } else if (c[i]) {
            work(c[i], &r, done, 10);
        }
    }
    for (int k = 0; k < 3; k++)
        lab.broker[k]->is_dead = false;
    for (int i = 0; i < CLIENTS; i++)
        if (c[i])
            lab_close(c[i]); /* with what it did not acknowledge */
    lab_spread();
    c[0] = connect(lab.broker[1], "last", true);
    subscribe(c[0], SHARE);
    lab_spread();
    /* For 4 s, the broker checks whether peers that considered it lost know of its members. */
    lab_wait(6);
    work(c[0], &r, done, 0);
    for (int i = 0; i < MANY; i++)
        if (done[i] == 0)
            fail_msg("seed %d: nobody did %d", (int)seed, i);
    stay_calm(c[0], &r, seed);
    lab_shut();
}

/* Broken if a message got lost while workers came to brokers and left them with work undone, or if
 * several did the same work afterwards. */
static void
no_work_is_lost(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 8; seed++)
        come_and_go(seed);
}

/* ---- wills ---- */

/* Broken if a device that was connected all the time was shown as offline at its own broker, or
 * stayed offline at another one. */
static void
a_wrong_will_is_kept_from_clients(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(3);
    struct server *a = lab.broker[0], *b = lab.broker[1], *near = lab.broker[2];
    struct conn   *watcher = connect(a, "watcher", true), *device = lab_dial(a);
    struct conn   *other = connect(near, "other", true);
    subscribe(watcher, "state");
    subscribe(other, "state");
    lab_send(device, make(0x10, STR("\0\4MQTT\4\x2e\0\0\0\6device\0\5state\0\7offline")));
    lab_next(device, &first);
    assert_int_equal(first, 0x20);
    lab_send(device, make(0x33, STR("\0\5state\0\1online")));
    gets(watcher, "online");
    lab_wait(2);
    gets(other, "online");
    /* The other side of a network cut takes these brokers for dead. */
    a->is_dead = near->is_dead = true;
    lab_wait(20);
    a->is_dead = near->is_dead = false;
    assert_true(str_eq(b->log[b->count - 2]->entry.body, STR("offline")));
    lab_spread();
    lab_wait(5); /* without ticks, a broker believes that it has stalled, and waits for 3 s */
    gets(watcher, "online");
    gets(other, "offlineonline");
    assert_true(str_eq(a->log[a->count - 1]->entry.body, STR("online")));
    lab_shut();
}

/* Broken if no will was sent when a device died along with its broker, or if the broker sent the
 * will again when it came back. */
static void
the_will_of_a_dead_broker_s_client(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(3);
    struct server *a       = lab.broker[0];
    struct conn   *watcher = connect(lab.broker[2], "watcher", true), *device = lab_dial(a);
    subscribe(watcher, "state");
    lab_send(device, make(0x10, STR("\0\4MQTT\4\x2e\0\0\0\6device\0\5state\0\7offline")));
    lab_next(device, &first);
    assert_int_equal(first, 0x20);
    lab_wait(2);
    a->is_dead = true;
    lab_wait(20);
    gets(watcher, "offline");
    a->is_dead = false;
    lab_close(device); /* it is gone, too */
    lab_wait(20);
    gets(watcher, "");
    lab_shut();
}

/* Broken if a device that had gone to the other side of a network cut was shown as offline there,
 * since its former broker had sent the will. */
static void
the_will_of_an_older_connection_is_corrected(void **state)
{
    (void)state;
    uint8_t first;
    lab_open(2);
    struct server *a = lab.broker[0], *b = lab.broker[1];
    struct conn   *watcher = connect(b, "watcher", true), *device = lab_dial(a);
    subscribe(watcher, "state");
    lab_send(device, make(0x10, STR("\0\4MQTT\4\x2e\0\0\0\6device\0\5state\0\7offline")));
    lab_next(device, &first);
    lab_send(device, make(0x33, STR("\0\5state\0\1online")));
    lab_wait(2);
    gets(watcher, "online");
    a->is_dead         = true; /* for b */
    struct conn *again = lab_dial(b);
    lab_send(again, make(0x10, STR("\0\4MQTT\4\x2e\0\0\0\6device\0\5state\0\7offline")));
    lab_next(again, &first);
    assert_int_equal(first, 0x20);
    lab_send(again, make(0x33, STR("\0\5state\0\1back")));
    lab_wait(2);
    gets(watcher, "back");
    lab_close(device);
    a->is_dead = false;
    lab_wait(2);
    gets(watcher, "offlineback");
    lab_shut();
}

/* Broken if an invalid will in another broker's record crashed each broker that tried to send it,
 * one after another. */
static void
a_senseless_will_is_not_sent(void **state)
{
    (void)state;
    static const char *const headers[] = {"a\\u0001b\\n", NULL, "meta-a: b\\n"};
    static char              body[HEADERS_BYTES_MAX + 200];
    char                     key[64];
    lab_open(3);
    for (int i = 0; i < 3; i++) {
        snprintf(key, sizeof key, RECORD_LINE MQTT_WILLS "0000000000000001/00000000000000%d1\n", i);
        int n = snprintf(body, sizeof body, "{\"client\":\"x\",\"topic\":\"will\",\"headers\":\"");
        if (headers[i])
            n += snprintf(body + n, 40, "%s", headers[i]);
        else
            for (int k = 0; k <= HEADERS_BYTES_MAX; k++)
                body[n++] = 'x';
        snprintf(body + n, 20, "\",\"body\":\"YQ==\"}");
        lab_publish(lab.broker[2], STR(RECORD_TOPIC), str_of(key), str_of(body));
    }
    lab_spread();
    lab.broker[2]->is_dead = true;
    lab_wait(20);
    int                  wills = 0;
    const struct server *s     = lab.broker[0];
    for (uint32_t i = 0; i < s->count; i++)
        wills += str_eq(s->log[i]->entry.topic, STR("will"));
    assert_int_equal(wills, 1);
    lab_shut();
}

/* Broken if SUBACK can run far ahead of the records, while thousands subscribe at once: should the
 * broker die then, the next one would know nothing of sessions that their clients rely on. */
static void
a_new_filter_does_not_wait_behind_other_records(void **state)
{
    (void)state;
    char client[16];
    lab_open(2);
    struct server *s = lab.broker[0];
    for (int i = 0; i < 500; i++) {
        snprintf(client, sizeof client, "c%d", i);
        struct mqtt_session *session = mqtt_session_new(s->mqtt, str_of(client));
        session->expiry_s            = 60;
        mqtt_records_update(session);
    }
    subscribe(connect(s, "last", false), "my/filter");
    int sessions = 0, filters = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        sessions += str_holds(s->log[i]->entry.body, STR("\"last\""));
        filters += str_holds(s->log[i]->entry.body, STR("\"my/filter\""));
    }
    assert_true(sessions == 1 && filters == 1);
    lab_shut();
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(history_comes_first),
        cmocka_unit_test(history_has_few_words),
        cmocka_unit_test(history_goes_on_in_the_middle),
        cmocka_unit_test(history_survives_a_restart),
        cmocka_unit_test(no_history_is_lost),
        cmocka_unit_test(brokers_divide_messages),
        cmocka_unit_test(a_group_goes_on_elsewhere),
        cmocka_unit_test(a_group_begins_at_once),
        cmocka_unit_test(others_speak_for_a_dead_broker),
        cmocka_unit_test(no_work_is_lost),
        cmocka_unit_test(a_wrong_will_is_kept_from_clients),
        cmocka_unit_test(the_will_of_a_dead_broker_s_client),
        cmocka_unit_test(the_will_of_an_older_connection_is_corrected),
        cmocka_unit_test(a_senseless_will_is_not_sent),
        cmocka_unit_test(a_new_filter_does_not_wait_behind_other_records),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
