#include "front/decimal.h"

#include "base/digits.h"
#include "front/render.h"

#include <math.h>

enum { DECIMALS_MAX = 6 };

/* Returns false unless a number with few decimals lies within this relative error. */
static bool
write_short(struct buf *out, double value, double error_max)
{
    char     digits[DECIMALS_MAX + 1] = ".";
    uint64_t unit                     = 1;
    double   size                     = fabs(value);
    for (unsigned decimals = 0; decimals <= DECIMALS_MAX && size * (double)unit < 1e15;
         decimals++, unit *= 10) {
        uint64_t scaled = ((uint64_t)(2 * size * (double)unit) + 1) / 2;
        if (fabs((double)scaled / (double)unit - size) > size * error_max)
            continue;
        render(out, value < 0 ? STR("-") : STR(""));
        render_u64(out, scaled / unit);
        digits_fixed(digits + 1, decimals, scaled % unit);
        render(out, (struct str){(const uint8_t *)digits, decimals > 0 ? decimals + 1 : 0});
        return true;
    }
    return false;
}

void
decimal_write_exact(struct buf *out, double value)
{
    if (!write_short(out, value, 0))
        buf_sayf(out, "%.17g", value);
}

/* The error is less than half of the 15th digit.  Other sizes may need an exponent. */
void
decimal_write_rounded(struct buf *out, double value)
{
    bool is_plain = value == 0 ? !signbit(value) : fabs(value) >= 1e-4 && fabs(value) < 1e14;
    if (!is_plain || !write_short(out, value, 3e-16))
        buf_sayf(out, "%.15g", value);
}
