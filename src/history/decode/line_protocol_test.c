/* From lines to messages, and back to readings. */
#include "tests/line_kit.h"
#include "tests/unit.h"

static const char *const cases[][2] = {
    {"m v=1", "m {\"v\":1.0} 0;"},
    {" m,z=1,id=7,a=2  v=-1e3,w=t  -5 \r", "m/a=2/z=1 {\"v\":-1e3,\"w\":true} -5;"},
    {"m v=-9223372036854775808i,u=7u", "m {\"v\":-9223372036854775808,\"u\":7} 0;"},
    {"m v=18446744073709551615u", "m {\"v\":1.8446744073709552e+19} 0;"},
    {"m v=.5,v=01,v=2.,time=3", "m {\"v\":2.0000000000000000e+00} 0;"},
    {"a\\ b\\,c,k\\==x\\y\\\\ z f\\=.[=\"21\"", "a b,c/k%3D=x\\y\\ z {\"f=.[\":\"21\"} 0;"},
    {"°C,t=/+#%\x1b\xff\xc2\x85 v=F", "°C/t=%2F%2B%23%25%1B%FF%C2%85 {\"v\":false} 0;"},
    {"# \"\nm,t=\" s=\"a\n \\\",\\\\\" 1\nm",
     "m/t=\" {\"s\":\"a\\n \\\",\\\\\"} 1;missing fields;"},
    {",a=b v=1\nm, v=1\nm,a= v=1", "missing measurement;missing tag key;missing tag value;"},
    {"m,a=b=c v=1\nm,a=1,b=1,a=2 v=1", "invalid tag format;duplicate tags;"},
    {"m v=1,\nm =1\nm v=", "invalid field format;missing field key;missing field value;"},
    {"m v=NaN\nm v=0x1\nm v=9223372036854775808i", "invalid number;invalid number;invalid number;"},
    {"m v=+1\nm v=1 1.5\nm v=\"a\\\"", "invalid boolean;bad timestamp;unbalanced quotes;"},
    {"m v=1e101\nm v=\"\xff\"",
     "a number must lie between -1e100 and 1e100;a string must be UTF-8;"},
};

/* Broken if a line lost a name or a type, or if a malformed one was accepted. */
static void
a_line_gives_its_message_or_a_reason(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct str text = str_of(cases[i][0]);
        struct buf       out  = {0};
        for (size_t bytes = 0; bytes <= text.n; bytes++) {
            buf_reset(&out);
            kit_describe_lines(str_cut(text, 0, bytes), &out);
        }
        CHECK(buf_add(&out, STR("\0")) == ERR_OK);
        assert_string_equal((const char *)out.p, cases[i][1]);
        buf_fini(&out);
    }
}

/* Broken if a second spelling of a series could get past a rule that denies its topic. */
static void
a_series_has_only_one_topic(void **state)
{
    (void)state;
    const char *const others[] = {
        "$influx/d/p",         "$influx/d//m",          "$influx/d/p/%6D",
        "$influx/d/p/%2f",     "$influx/d/p/%",         "$influx/d/p/m/",
        "$influx/d/p/m/a=",    "$influx/d/p/m/b=1/a=1", "$influx/d/p/m/a=1/a=2",
        "$influx/d/p/m/a=1=2", "$influx/d/p/%C3%BC",    "$influx/d/p/\xff",
        "$influx/d/p/\x7f"};
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_false(influx_topic_parse(str_of(others[i]), room, &key));
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_line_gives_its_message_or_a_reason),
        cmocka_unit_test(a_series_has_only_one_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
