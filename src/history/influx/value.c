#include "history/influx/value.h"

#include <math.h>
#include <stdckdint.h>

struct influx_value
value_cast(double number, enum influx_type type)
{
    if (type == TYPE_TEXT)
        return value_of_text(STR(""));
    if (type == TYPE_BOOLEAN)
        return (struct influx_value){TYPE_BOOLEAN, .integer = number != 0};
    return type == TYPE_INTEGER && fabs(number) < 0x1p63 ? VALUE_INTEGER((int64_t)number)
                                                         : VALUE_FLOAT(number);
}

int
value_compare(struct influx_value a, struct influx_value b)
{
    if (a.type == TYPE_INTEGER && b.type == TYPE_INTEGER)
        return (a.integer > b.integer) - (a.integer < b.integer);
    if (value_is_number(a) && value_is_number(b))
        return (value_number(a) > value_number(b)) - (value_number(a) < value_number(b));
    if (a.type == TYPE_TEXT && b.type == TYPE_TEXT)
        return str_compare(value_text(a), value_text(b));
    return (a.type > b.type) - (a.type < b.type);
}

/* Returns false if the result needs a float.  InfluxDB would let an integer wrap around. */
static bool
combine_integers(enum influx_operator op, int64_t a, int64_t b, int64_t *result)
{
    if (op == OP_REMAINDER) {
        *result = b == 0 || b == -1 ? 0 : a % b;
        return true;
    }
    return (op == OP_ADD && !ckd_add(result, a, b)) ||
           (op == OP_SUBTRACT && !ckd_sub(result, a, b)) ||
           (op == OP_MULTIPLY && !ckd_mul(result, a, b));
}

/* The numbers of MQTT topics are all floats, so whole ones count as integers. */
static struct influx_value
combine_bits(enum influx_operator op, struct influx_value a, struct influx_value b)
{
    const struct influx_value x = a.type == TYPE_FLOAT ? value_cast(a.number, TYPE_INTEGER) : a,
                              y = b.type == TYPE_FLOAT ? value_cast(b.number, TYPE_INTEGER) : b;
    if (x.type == TYPE_FLOAT || y.type == TYPE_FLOAT || value_compare(x, a) != 0 ||
        value_compare(y, b) != 0)
        return VALUE_NONE;
    int64_t bits       = op == OP_BIT_AND  ? x.integer & y.integer
                         : op == OP_BIT_OR ? x.integer | y.integer
                                           : x.integer ^ y.integer;
    bool    is_boolean = (x.type == TYPE_BOOLEAN || y.type == TYPE_BOOLEAN) && (uint64_t)bits <= 1;
    return (struct influx_value){is_boolean ? TYPE_BOOLEAN : TYPE_INTEGER, .integer= bits};
}

struct influx_value
value_combine(enum influx_operator op, struct influx_value a, struct influx_value b)
{
    int64_t integer;
    if (!value_is_number(a) || !value_is_number(b))
        return a.type == TYPE_UNKNOWN ? a : b.type == TYPE_UNKNOWN ? b : VALUE_NONE;
    if (op >= OP_BIT_AND)
        return combine_bits(op, a, b);
    if (a.type != TYPE_FLOAT && b.type != TYPE_FLOAT &&
        combine_integers(op, a.integer, b.integer, &integer))
        return VALUE_INTEGER(integer);
    double left = value_number(a), right = value_number(b), result;
    if (op == OP_ADD || op == OP_SUBTRACT)
        result = op == OP_ADD ? left + right : left - right;
    else if (op == OP_DIVIDE) /* in InfluxDB, a division by zero gives 0 */
        result = right == 0 ? 0 : left / right;
    else
        result = op == OP_MULTIPLY ? left * right : fmod(left, right);
    return isfinite(result) ? VALUE_FLOAT(result) : VALUE_NONE;
}
