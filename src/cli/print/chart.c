#include "cli/print/chart.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { ROWS = 10, COLUMNS_MIN = 50, COLUMNS_MAX = 200 };
enum { DOTS_ACROSS = 2, DOTS_DOWN = 4 }; /* of a Braille character */

struct canvas {
    uint8_t cell[ROWS][COLUMNS_MAX]; /* the dots of each character, as in Unicode */
    int     columns;
    double  low, high;
};

void
chart_format_time(int64_t time_ms, char text[CHART_TEXT_BYTES])
{
    time_t    seconds = (time_t)(time_ms / 1000);
    struct tm local   = {0};
    localtime_r(&seconds, &local);
    size_t n = strftime(text, CHART_TEXT_BYTES, "%Y-%m-%d %H:%M:%S", &local);
    if (time_ms % 1000 > 0)
        snprintf(text + n, CHART_TEXT_BYTES - n, ".%03d", (int)(time_ms % 1000));
}

/* Maps a value between `from` and `to` to one of `dots` dots.  The result is in range for any
 * numbers, and is the middle if the two ends are equal. */
static int
scale(double value, double from, double to, int dots)
{
    double share = from != to ? (value - from) / (to - from) : 0.5;
    return (int)lround(fmin(fmax(share, 0), 1) * (dots - 1));
}

static int
y_of(const struct canvas *canvas, double value)
{
    return scale(value, canvas->high, canvas->low, ROWS * DOTS_DOWN);
}

static void
draw_line(struct canvas *canvas, int x0, int y0, int x1, int y1)
{
    static const uint8_t bit[DOTS_DOWN][DOTS_ACROSS] = {{1, 8}, {2, 16}, {4, 32}, {64, 128}};
    int                  steps = abs(x1 - x0) > abs(y1 - y0) ? abs(x1 - x0) : abs(y1 - y0);
    for (int i = 0; i <= steps; i++) {
        double share = steps > 0 ? (double)i / steps : 0;
        long   x = x0 + lround(share * (x1 - x0)), y = y0 + lround(share * (y1 - y0));
        canvas->cell[y / DOTS_DOWN][x / DOTS_ACROSS] |= bit[y % DOTS_DOWN][x % DOTS_ACROSS];
    }
}

static void
draw_points(struct canvas *canvas, const struct chart *c)
{
    double first = (double)c->point[0].time_ms, last = (double)c->point[c->count - 1].time_ms;
    int    previous_x = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct chart_point *p = &c->point[i];
        int x = scale((double)p->time_ms, first, last, canvas->columns * DOTS_ACROSS);
        draw_line(canvas, x, y_of(canvas, p->min), x, y_of(canvas, p->max));
        if (i > 0 &&
            (double)(p->time_ms - p[-1].time_ms) <= 3 * (last - first) / (double)(c->count - 1))
            draw_line(canvas, previous_x, y_of(canvas, p[-1].mean), x, y_of(canvas, p->mean));
        previous_x = x;
    }
}

static void
append_cells(struct buf *out, const uint8_t *cell, int count, bool is_unicode)
{
    while (count > 0 && cell[count - 1] == 0)
        count--;
    for (int i = 0; i < count; i++) {
        if (cell[i] != 0 && is_unicode) /* U+2800 plus the dots, in UTF-8 */
            buf_sayf(out, "\xe2%c%c", 0xa0 | cell[i] >> 6, 0x80 | (cell[i] & 0x3f));
        else
            buf_sayf(out, "%c", cell[i] != 0 ? '*' : ' ');
    }
    buf_sayf(out, "\n");
}

static void
append_time_axis(struct buf *out, const struct chart *c, int margin, int columns)
{
    char first[CHART_TEXT_BYTES], last[CHART_TEXT_BYTES];
    buf_sayf(out, "%*s %s", margin, "", c->is_unicode ? "└" : "+");
    for (int i = 0; i < columns; i++)
        buf_sayf(out, "%s", c->is_unicode ? "─" : "-");
    chart_format_time(c->point[0].time_ms, first);
    chart_format_time(c->point[c->count - 1].time_ms, last);
    int first_width = (int)strlen(first), width = margin + 2 + columns;
    int indent = first_width + (int)strlen(last) < columns ? margin + 2 : 0;
    if (c->count == 1)
        buf_sayf(out, "\n%*s\n", width - (columns - first_width) / 2, first);
    else
        buf_sayf(out, "\n%*s%s%*s\n", indent, "", first, width - indent - first_width, last);
}

void
chart_draw(struct buf *out, const struct chart *c)
{
    struct canvas canvas                        = {.low = c->point[0].min, .high = c->point[0].max};
    char          label[ROWS][CHART_TEXT_BYTES] = {0};
    for (size_t i = 1; i < c->count; i++) {
        canvas.low  = fmin(canvas.low, c->point[i].min);
        canvas.high = fmax(canvas.high, c->point[i].max);
    }
    int high_width = snprintf(label[y_of(&canvas, canvas.high) / DOTS_DOWN], sizeof *label, "%.10g",
                              canvas.high);
    int low_width =
        snprintf(label[y_of(&canvas, canvas.low) / DOTS_DOWN], sizeof *label, "%.10g", canvas.low);
    int margin     = high_width > low_width ? high_width : low_width;
    int columns    = c->columns < COLUMNS_MIN ? COLUMNS_MIN : c->columns;
    canvas.columns = (columns < COLUMNS_MAX ? columns : COLUMNS_MAX) - margin - 2;

    draw_points(&canvas, c);
    for (int row = 0; row < ROWS; row++) {
        buf_sayf(out, "%*s %s", margin, label[row],
                 !c->is_unicode  ? "|"
                 : label[row][0] ? "┤"
                                 : "│");
        append_cells(out, canvas.cell[row], canvas.columns, c->is_unicode);
    }
    append_time_axis(out, c, margin, canvas.columns);
}
