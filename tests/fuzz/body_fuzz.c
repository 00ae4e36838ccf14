/* body_fuzz.c - any message gives a valid sample, which survives being stored in a block.
 *
 * The input is the body, optionally followed by a form feed and the headers. */
#include "history/decode/decode.h"
#include "tests/block_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static struct block_coder *coder;
    if (!coder)
        coder = block_coder_new();
    struct str     in      = {data, n};
    size_t         cut     = str_index(in, '\f');
    struct entry   e       = {.mark    = {7, 1},
                              .wall    = {INT64_C(1767225600000)},
                              .body    = str_cut(in, 0, cut),
                              .headers = str_cut(in, cut + 1, n)};
    struct decoder decoder = {0};
    struct sample  s =
        decode_message(&decoder, &e, &(struct reading_rule){.time_field = STR("time")});
    CHECK(s.count <= DECODED_READINGS_MAX && s.ms <= e.wall.ms + READING_AHEAD_MS);
    kit_check_sample(&s);

    /* A block holds a limited number of fields, and each only once. */
    uint32_t kept = 0;
    if (s.count > 0)
        qsort(s.reading, s.count, sizeof *s.reading, kit_compare_readings);
    for (uint32_t i = 0; i < s.count && kept < SAMPLE_READINGS_MAX; i++)
        if (kept == 0 || !str_eq(s.reading[kept - 1].field, s.reading[i].field))
            s.reading[kept++] = s.reading[i];
    s.count = kept;
    kit_round_trip(coder, &s, 1);
    decoder_fini(&decoder);
    return 0;
}
