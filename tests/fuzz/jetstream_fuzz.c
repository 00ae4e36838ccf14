/* What NATS servers send, and other programs publish to the streams: a line for each
 * header, and the rest as the body or as an answer in JSON. */
#include "base/blob.h"
#include "base/utf8.h"
#include "core/topics/filter.h"
#include "jetstream/message.h"
#include "jetstream/notice.h"
#include "jetstream/subject.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct str
take_line(struct str *rest)
{
    struct str line = str_cut(*rest, 0, str_index(*rest, '\n'));
    *rest           = str_cut(*rest, line.n + 1, rest->n);
    return line;
}

/* Fronts put all of it into JSON as it is. */
static void
check_message(struct message *m)
{
    if (m)
        CHECK(m->seq > 0 && (m->topic.n == 0 || !client_topic_problem(m->topic)) &&
              utf8_is_valid(m->origin) && utf8_is_valid(m->headers));
    blob_drop(m);
}

static void
check_notices(struct str batch)
{
    struct notice_context context = {0};
    for (struct notice n; notice_get(&batch, &context, &n);)
        CHECK(n.log_index < NOTICE_LOGS_MAX && n.topic.n <= TOPIC_BYTES_MAX);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct stream_partition place = {STR("p."), 0, 1, size % 2, false};
    struct str              rest  = {data, size}, topic, shown;
    struct nats_message     in    = {0};
    struct api_answer       answer;
    struct buf              again;
    uint8_t                 room[TOPIC_BYTES_MAX];
    check_notices(rest);
    for (int i = 0; i < NATS_HEADER_COUNT; i++)
        in.header[i] = take_line(&rest);
    in.data = rest;
    check_message(message_from_nats(&place, &in, 1));
    api_parse_reply(&in, &answer);
    if (answer.code == API_OK)
        check_message(message_from_json(&place, json_member(&answer.all, STR("message"))));
    (void)nats_url_problem(in.header[NATS_HEADER_ID], &shown);
    if (!subject_get(in.header[NATS_HEADER_SUBJECT], room, &topic))
        return 0;
    buf_init(&again, 0);
    subject_put(&again, topic);
    CHECK(str_eq(buf_str(&again), in.header[NATS_HEADER_SUBJECT]));
    buf_fini(&again);
    return 0;
}
