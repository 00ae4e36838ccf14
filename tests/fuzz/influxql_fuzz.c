/* influxql_fuzz.c - any bytes as a query: it ends soon, and its answer is an error or valid JSON.
 */
#include "base/utf8.h"
#include "history/decode/body_fields.h"
#include "history/server/series_source.h"
#include "tests/influx_kit.h"

/* The kit answers each read from its own log, so this target needs no server. */
const struct range_source *
series_source(bool uses_statistics)
{
    (void)uses_statistics;
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct buf answer = {0};
    influx_kit_ask((struct influx_request){.text       = {data, n},
                                           .parameters = STR("{\"t\":\"a\",\"n\":2,\"bad\":[]}"),
                                           .database   = n % 3 ? STR("d") : STR(""),
                                           .epoch_ns   = n % 2 ? 1000 : 0},
                   &answer);
    const struct str text = buf_str(&answer);
    CHECK(utf8_is_valid(text));
    CHECK(str_starts(text, STR("error parsing query: ")) ||
          body_fields_visit(str_cut(text, 0, text.n - 1), NULL, NULL));
    buf_fini(&answer);
    return 0;
}
