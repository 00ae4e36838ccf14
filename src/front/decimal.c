#include "front/decimal.h"

#include "base/digits.h"
#include "front/render.h"

#include <math.h>

enum { DECIMALS_MAX = 6 };

/* Writes the sign of `value`, the whole part, and the last digits of `scaled` as decimals. */
static void
write_parts(struct buf *out, double value, uint64_t whole, uint64_t scaled, unsigned decimals)
{
    char digits[DIGITS_U64_MAX + 1] = ".";
    render(out, value < 0 ? STR("-") : STR(""));
    render_u64(out, whole);
    digits_fixed(digits + 1, decimals, scaled);
    render(out, (struct str){(const uint8_t *)digits, decimals > 0 ? decimals + 1 : 0});
}

/* Returns false unless a number with few decimals lies within this relative error. */
static bool
write_short(struct buf *out, double value, double error_max)
{
    uint64_t unit = 1;
    double   size = fabs(value);
    for (unsigned decimals = 0; decimals <= DECIMALS_MAX && size * (double)unit < 1e15;
         decimals++, unit *= 10) {
        uint64_t scaled = ((uint64_t)(2 * size * (double)unit) + 1) / 2;
        if (fabs((double)scaled / (double)unit - size) > size * error_max)
            continue;
        write_parts(out, value, scaled / unit, scaled, decimals);
        return true;
    }
    return false;
}

/* Writes the same text as the format "%.17g" for a `least` of 1e16, or "%.15g" for 1e14.
 * Returns false for a size
 * whose fraction does not fit into 60 bits, or that may need an exponent. */
static bool
write_long(struct buf *out, double value, uint64_t least)
{
    const uint64_t one  = UINT64_C(1) << 60;
    double         size = fabs(value);
    if (!(size >= 0x1p-8 && size < 1e15))
        return false;
    uint64_t whole = (uint64_t)size, scaled = whole;
    uint64_t rest     = (uint64_t)((size - (double)whole) * (double)one);
    unsigned decimals = 0;
    for (; scaled < least; decimals++) {
        scaled = scaled * 10 + rest * 10 / one;
        rest   = rest * 10 % one;
    }
    /* A tie goes to the even digit.  A carry into the whole part leaves no decimals. */
    scaled += rest + scaled % 2 > one / 2;
    for (; decimals > 0 && scaled % 10 == 0; decimals--)
        scaled /= 10;
    write_parts(out, value, decimals > 0 ? whole : scaled, scaled, decimals);
    return true;
}

void
decimal_write_exact(struct buf *out, double value)
{
    if (!write_short(out, value, 0) && !write_long(out, value, (uint64_t)1e16))
        buf_sayf(out, "%.17g", value);
}

/* The error is less than half of the 15th digit.  Other sizes may need an exponent. */
void
decimal_write_rounded(struct buf *out, double value)
{
    bool is_plain = value == 0 ? !signbit(value) : fabs(value) >= 1e-4 && fabs(value) < 1e14;
    if (!is_plain || (!write_short(out, value, 3e-16) && !write_long(out, value, (uint64_t)1e14)))
        buf_sayf(out, "%.15g", value);
}
