/* line_fuzz.c - any bytes as line protocol: each line is refused, or its message gives it back. */
#include "tests/line_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    const struct str  input = {data, n};
    struct buf        out   = {0};
    struct influx_key key;
    uint8_t           room[TOPIC_BYTES_MAX];
    if (influx_topic_parse(input, room, &key))
        CHECK(influx_topic_build(&out, &key) && str_eq(buf_str(&out), input));
    kit_describe_lines(input, &out);
    (void)kit_count_packed(input);
    buf_fini(&out);
    return 0;
}
