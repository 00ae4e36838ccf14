/* scanner.h - cuts the text of InfluxQL into tokens. */
#ifndef FRONT_INFLUX_SCANNER_H
#define FRONT_INFLUX_SCANNER_H

#include "base/str.h"

enum influx_token_kind {
    TOKEN_END,
    TOKEN_WORD, /* a keyword, or a name without quotes */
    TOKEN_QUOTED,
    TOKEN_STRING,
    TOKEN_PATTERN,
    TOKEN_NUMBER,
    TOKEN_DURATION,
    TOKEN_PARAMETER,
    TOKEN_SYMBOL,
    TOKEN_INVALID, /* `text` says what is wrong */
};

struct influx_token {
    enum influx_token_kind kind;
    struct str             text; /* without quotes and escapes, and without the $ of a parameter */
    size_t                 at;   /* where the token begins in the input */
    double                 number;
    int64_t                integer; /* as in struct influx_node */
};

struct influx_scanner {
    struct str in;
    size_t     at;
    uint8_t   *room; /* as long as the input, for the texts that had escapes */
};

struct influx_token influx_scan(struct influx_scanner *s);
/* Only the parser knows whether a slash divides.  Call this when the last token was a slash that
 * begins a regular expression. */
struct influx_token influx_scan_pattern(struct influx_scanner *s);

#endif
