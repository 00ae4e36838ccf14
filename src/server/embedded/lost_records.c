#include "server/embedded/lost_records.h"

#include "core/broker.h"
#include "core/log/journal.h"
#include "core/types/vector.h"

void
lost_records_init(struct lost_records *records)
{
    vector_init(&records->missing);
    vector_init(&records->missing_before);
    vector_init(&records->lost);
}

void
lost_records_fini(struct lost_records *records)
{
    vector_fini(&records->missing);
    vector_fini(&records->missing_before);
    vector_fini(&records->lost);
}

/* A peer whose disk hangs still announces messages that it may never be able to read. */
static bool
is_more_expected(const struct broker *b, const struct stream *s)
{
    for (uint32_t slot = 0; slot < MEMBERS_MAX && !stream_is_closed(s); slot++)
        if (s->known[slot] > s->visible && broker_illness(b, (uint8_t)slot) != ILLNESS_NO_STORE)
            return true;
    return false;
}

static void
begin_period(struct lost_records *records, const struct broker *b, struct mono now)
{
    struct vector old = records->missing_before;
    for (uint32_t i = 0; i < old.count; i++) {
        const struct stream *s = journal_find(broker_journal(b), old.at[i].stream);
        if (s && (s->visible >= old.at[i].seq || is_more_expected(b, s)))
            continue;
        /* A full vector starts again; the records that still matter are found anew. */
        if (vector_raise(&records->lost, old.at[i]) != ERR_OK)
            vector_reset(&records->lost);
    }
    vector_reset(&old);
    records->missing_before = records->missing;
    records->missing        = old;
    records->period_start   = now;
}

bool
lost_records_ask(struct lost_records *records, const struct broker *b, struct mark m,
                 struct mono now)
{
    if (mono_since(now, records->period_start) >= LOST_RECORD_MS)
        begin_period(records, b, now);
    if (vector_has(&records->lost, m))
        return true;
    (void)!vector_raise(&records->missing, m); /* LIMIT: there is room in the next period */
    return false;
}
