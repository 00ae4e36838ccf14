/* digits.h - numbers as text, without formats: several stand in each message. */
#ifndef BASE_DIGITS_H
#define BASE_DIGITS_H

#include "base/str.h"

enum { DIGITS_U64_MAX = 20, DIGITS_HEX64 = 16 };

/* Decimal, without leading zeros and without a zero byte behind it; how many digits it took. */
size_t digits_u64(char *to, uint64_t value);
/* `width` decimal digits, with leading zeros: the last ones of `value`. */
void digits_fixed(char *to, unsigned width, uint64_t value);
/* 0..15; -1: no hex digit. */
int digits_hex_value(uint8_t c);
/* 16 lower-case hex digits. */
void digits_hex64(char *to, uint64_t value);
/* Reads 16 hex digits.  Returns false if one of the 16 bytes is something else. */
bool digits_read_hex64(const uint8_t *from, uint64_t *value);
/* Reads hex digits that the broker has written itself.  Any other byte counts as f, and only the
 * last 16 bytes count. */
uint64_t digits_read_own_hex(struct str text);

#endif
