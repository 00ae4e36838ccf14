/* notice.c - the encoder and the decoder of notice.h. */
#include "jetstream/notice.h"

#include "base/check.h"
#include "base/varint.h"

#include <string.h>

enum { LOG, STEP, FRONT, BACK, LENGTH, NUMBERS };

void
notice_put(struct buf *to, struct notice_context *context, const struct notice *n)
{
    const struct str old = {context->topic, context->topic_bytes}, topic = n->topic;
    size_t           most = old.n < topic.n ? old.n : topic.n, front = 0, back = 0;
    while (front < most && old.p[front] == topic.p[front])
        front++;
    while (front + back < most && old.p[old.n - 1 - back] == topic.p[topic.n - 1 - back])
        back++;
    const uint64_t number[NUMBERS] = {n->log_index, n->seq - context->seq[n->log_index], front,
                                      back, topic.n - front - back};
    uint8_t        text[NUMBERS * VARINT_BYTES_MAX];
    size_t         bytes = 0;
    for (int i = 0; i < NUMBERS; i++)
        bytes += varint_put(text + bytes, number[i]);
    CHECK(buf_add(to, (struct str){text, bytes}) == ERR_OK);
    CHECK(buf_add(to, str_cut(topic, front, topic.n - back)) == ERR_OK);
    context->seq[n->log_index] = n->seq;
    context->topic_bytes       = topic.n;
    memcpy(context->topic, topic.p, topic.n);
}

bool
notice_get(struct str *rest, struct notice_context *context, struct notice *n)
{
    uint64_t number[NUMBERS];
    for (int i = 0; i < NUMBERS; i++) {
        size_t bytes = varint_get(*rest, &number[i]);
        if (bytes == 0 || (i != STEP && number[i] > TOPIC_BYTES_MAX))
            return false;
        *rest = str_cut(*rest, bytes, rest->n);
    }
    size_t front = (size_t)number[FRONT], back = (size_t)number[BACK];
    size_t length = (size_t)number[LENGTH];
    if (number[LOG] >= NOTICE_LOGS_MAX || front + back > context->topic_bytes || length > rest->n ||
        front + length + back > TOPIC_BYTES_MAX)
        return false;
    memmove(context->topic + front + length, context->topic + context->topic_bytes - back, back);
    if (length > 0)
        memcpy(context->topic + front, rest->p, length);
    *rest                = str_cut(*rest, length, rest->n);
    context->topic_bytes = front + length + back;
    context->seq[number[LOG]] += number[STEP];
    *n = (struct notice){
        (uint32_t)number[LOG], context->seq[number[LOG]], {context->topic, context->topic_bytes}};
    return true;
}
