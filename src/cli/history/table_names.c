/* table_names.c - finds the columns of a table that tell things apart.
 *
 * A column of words may name things ("kitchen"), or be a state of one thing ("idle").  The signs of
 * names are a title such as "sensor", cells that tell apart rows with the same time, and a single
 * column of numbers with the title "value".  The signs of states are known words in the title or in
 * the cells.  Any other column of words *may* have names, and name_changes.h judges such a column
 * if it changes within one series.  A column of numbers has values, unless the title or the
 * order of the cells suggests ids. */
#include "cli/history/table.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>

enum {
    ID_DIGITS      = 6,
    LONG_ID_DIGITS = 9,
    SURE_CLASHES   = 20,
    ROUND_SLACK_MS = 2000,
    SURE_CELLS     = 20,  /* if this many cells hardly recur, they are free text */
    NAMES_MAX      = 750, /* more different cells are free text in any case */
    BLOCKS_MAX = 4, /* things that follow each other, and have nothing but an arbitrary number */
    COMPARED_COLUMNS = 32,
    DAY_ROWS         = 24, /* this many rows with one date are the hours of that day */
    NUMBERED_MAX     = 16, /* things that are told apart by the order of their numbers */
};

#define ID_WORDS "id,ean,serial,nr,nummer,mpan,meternummer,zählernummer"
#define ROW_WORDS "measurement,reading,record,row,entry,sample,data,log"
#define THING_WORDS                                                                                \
    "name,sensor,device,meter,room,location,place,site,station,host,node,circuit,register,"        \
    "channel,series,metric,measurement,parameter,variable,entity,item,tags,gerät,raum,ort,"       \
    "standort,zähler,zimmer,obis,mac"
/* Unlike a device, a place or a quantity has no successor with another name. */
#define PERMANENT_WORDS                                                                            \
    "room,location,place,site,circuit,register,channel,series,metric,measurement,parameter,"       \
    "variable,raum,ort,standort,zimmer,kanal,phase,obis"
/* Small numbers under these titles are ids.  Under the further ones, they may also be settings. */
#define COUNTED_TITLES "sensor,device,gerät,node,probe,inverter,room,raum,zimmer,station,site"
#define NUMBERED_TITLES                                                                            \
    "sensor,device,node,channel,kanal,phase,port,probe,inverter,string,address,addr,slave"
#define STATE_WORDS                                                                                \
    "status,state,mode,action,quality,flag,note,notes,comment,remark,description,weekday,day"
/* Unlike STATE_WORDS, the next three give way to cells that tell apart rows with the same time. */
#define LIKELY_STATE_WORDS                                                                         \
    "weather,wetter,wetterlage,sky,condition,conditions,summary,icon,trend,compass,daylight,"      \
    "activity,wochentag,dow,month,monat,season,zustand,modus,bemerkung,kommentar,notiz,"           \
    "remarks,comments,message,text,event,error,alarm,result,reason,version,firmware,uptime,"       \
    "duration,uuid,guid,hash,program,programm"
#define LIKELY_STATE_TITLES                                                                        \
    "wind,wind dir,wind_dir,winddir,wind direction,wind_direction,windrichtung,level,battery,"     \
    "ip"
/* Whole numbers under these titles are measurements or settings, however they are ordered. */
#define QUANTITY_WORDS                                                                             \
    "temp,temperature,temperatur,hum,humidity,feuchte,pressure,druck,power,leistung,watt,watts,"   \
    "energy,usage,verbrauch,volt,volts,voltage,spannung,current,strom,load,speed,rpm,fan,stage,"   \
    "stufe,gear,level,position,setpoint,target,soll,limit,brightness,lux,illuminance,color,"       \
    "battery,soc,rssi,lqi,linkquality,signal,heap,free,cpu,count,total,price,year,week,minute,"    \
    "people,persons,occupancy"
#define SWITCH_WORDS                                                                               \
    "relay,relais,switch,button,contact,door,window,motion,pump,valve,heater,heating,light,on,"    \
    "open"
#define TARIFF_WORDS "tariff,tarif,tarief,rate,tou"
/* Words such as "heating" and "night" are missing, because they also name meters. */
#define STATE_CELLS                                                                                \
    "ok,okay,good,bad,poor,fair,normal,error,err,fault,fail,failed,warn,warning,alarm,valid,"      \
    "invalid,yes,ja,nein,an,aus,ein,idle,standby,running,stopped,paused,active,inactive,"          \
    "enabled,disabled,auto,manual,eco,boost,comfort,charging,discharging,bulk,float,connected,"    \
    "disconnected,locked,unlocked,detected,clear,away,not_home,occupied,low,medium,rising,"        \
    "falling,steady,stable,actual,estimated,measured,peak,off-peak,offpeak,bright,dark,sunny,"     \
    "cloudy,overcast,rainy,dry,wet,sonnig,bewölkt,NE,NW,SW,NNE,ENE,ESE,SSE,SSW,WSW,WNW,NNW,"      \
    "mon,tue,wed,thu,fri,monday,tuesday,wednesday,thursday,friday"

/* ---- single titles, cells and columns ---- */

bool
title_is_name(struct str title)
{
    return title_has_word(title, ID_WORDS "," THING_WORDS) && !title_has_word(title, STATE_WORDS) &&
           str_index(title, '#') == title.n && str_index(title, '/') == title.n;
}

bool
title_is_of_labels(struct str title)
{
    return !title_is_value(title) &&
           title_has_word(title, ID_WORDS ",note,notes,comment,comments,remark,remarks,description,"
                                          "bemerkung,kommentar,notiz,version,firmware,uuid,hash");
}

bool
title_is_of_message(struct str title)
{
    return word_find("id,type,qos,retain,retained,dup,mid,size,length,bytes,seq,time_ms", title) >
           0;
}

bool
cell_is_state(struct str cell)
{
    return word_find(STATE_CELLS, cell) > 0;
}

bool
column_has_numbers(const struct column *c)
{
    return c->kind_count[CELL_NUMBER] > c->kind_count[CELL_TEXT] + c->kind_count[CELL_MALFORMED];
}

bool
column_has_times(const struct column *c)
{
    return c->kind_count[CELL_NUMBER] == 0 &&
           (cell_time_is_clock(c->first) ||
            cell_time_parse(c->first, NULL, &(struct cell_time){0}));
}

/* Among thousands of different cells, most hashes collide.  The logarithm corrects that. */
static bool
cells_recur(const struct column *c)
{
    return 2 * c->distinct_count <= c->filled_count && c->distinct_count < DISTINCT_BITS &&
           -1.5 * DISTINCT_BITS * log(1 - (double)c->distinct_count / DISTINCT_BITS) <=
               (double)c->filled_count;
}

/* Two things that report together clash in half of the rows. */
static bool
clashes_mostly(const struct table *t)
{
    return 3 * t->clash_count > t->row_count;
}

/* Returns true if the column has whole numbers that count through the rows of each time. */
static bool
numbers_the_rows(const struct table *t, const struct column *c)
{
    return table_clashes_often(t) && c->digits_count == t->row_count &&
           c->differ_count == t->clash_count && c->distinct_count <= t->clash_rows_max;
}

static uint64_t
count_restarts(const struct table *t)
{
    const struct order_survey *o = &t->orders[t->order % DATE_ORDERS];
    return o->rise_count < o->fall_count ? o->rise_count : o->fall_count;
}

/* Returns true if each different cell has a block of rows, in which the time starts over. */
static bool
has_blocks(const struct table *t, const struct column *c)
{
    return c->varies && cells_recur(c) && c->change_count == count_restarts(t) &&
           c->change_count < c->distinct_count;
}

/* A state lasts for a while and comes back later, whereas things report side by side. */
static bool
has_spells(const struct table *t, const struct column *c)
{
    return c->change_count > c->distinct_count && 3 * c->change_count <= c->filled_count &&
           4 * (c->lone_count + count_restarts(t)) < c->change_count && !table_clashes_often(t);
}

/* Returns true if the cells identify rows instead of things.  Such a count may start over, as in
 * joined downloads, but only after hours, whereas a logger polls all its sensors within minutes. */
static bool
counts_rows(const struct table *t, const struct column *c)
{
    const struct order_survey *o          = &t->orders[t->order % DATE_ORDERS];
    const uint64_t             step_count = o->rise_count + o->fall_count;
    if (step_count >= STRAY_ROWS && !cells_recur(c) && title_has_word(c->title, ROW_WORDS) &&
        title_has_word(c->title, ID_WORDS ",number,no"))
        return true;
    if (step_count < NUMBERED_MAX || c->max - c->min < NUMBERED_MAX ||
        10 * c->adjacent_count < 9 * (step_count > c->change_count ? step_count : c->change_count))
        return false;
    return c->max - c->min >= 0.9 * (double)c->change_count
               ? 10 * count_restarts(t) <= step_count
               : !table_clashes_often(t) && !title_has_word(c->title, THING_WORDS) &&
                     (c->max - c->min) * (double)o->step_ms >= (double)HOUR_MS;
}

/* A "room" with 21 has its temperature, and a "sensor" with 0 and 1 may be a switch. */
static bool
has_small_ids(const struct column *c)
{
    return word_find(COUNTED_TITLES, c->title) && c->min >= 1 && c->max <= 9;
}

/* A column "meter" may just as well have the meter's readings, and "weather_id" a state. */
static bool
has_ids(const struct table_file *f, const struct column *c)
{
    bool says_id = c->has_name_title && title_has_word(c->title, ID_WORDS ",number,no");
    if (c->digits_count < c->filled_count || c->title_unit.name.n > 0 ||
        (counts_rows(&f->table, c) && !history_knows_level(f->in, c->first)))
        return false;
    if (((c->has_name_title ||
          (word_find(NUMBERED_TITLES, c->title) && clashes_mostly(&f->table))) &&
         numbers_the_rows(&f->table, c)) ||
        (says_id && c->varies && title_has_word(c->title, THING_WORDS)))
        return true;
    if (c->varies && !cells_recur(c))
        return false;
    if (has_small_ids(c) && (c->varies ? c->min <= 2 && !has_spells(&f->table, c)
                                       : history_knows_level(f->in, c->first)))
        return true;
    if (c->varies && word_find(table_find_column(&f->header, STR("value")) != NO_COLUMN ? ID_WORDS
                                   "," THING_WORDS
                                                                                        : ID_WORDS,
                               c->title))
        return true;
    const bool counts_up =
        c->varies && c->max < 1.1 * c->min && count_restarts(&f->table) < c->change_count &&
        !table_clashes_often(&f->table) && 2 * c->change_count < 3 * c->distinct_count;
    return (says_id && c->first.n >= ID_DIGITS) || c->first.n > DBL_DIG ||
           (word_find(THING_WORDS, c->title) && c->first.n >= LONG_ID_DIGITS && !counts_up);
}

/* German and Dutch join their words, as in "Betriebsmodus" and "Validatiestatus". */
static bool
has_state_title(const struct column *c)
{
    for (struct str ends = STR("status,modus,zustand"), end; str_next_item(&ends, &end);)
        if (c->title.n > end.n &&
            str_eq_nocase(str_cut(c->title, c->title.n - end.n, SIZE_MAX), end))
            return true;
    return title_has_word(c->title, LIKELY_STATE_WORDS) || word_find(LIKELY_STATE_TITLES, c->title);
}

static bool
has_quantity_title(const struct column *c)
{
    return c->title_unit.name.n > 0 || title_has_word(c->title, QUANTITY_WORDS) ||
           (c->max <= 1 && title_has_word(c->title, SWITCH_WORDS)) ||
           word_find(HISTORY_COUNTER_TITLES, c->title);
}

static bool
never_has_names(const struct column *c)
{
    return c->filled_count == c->kind_count[CELL_MISSING] || column_has_times(c) ||
           title_has_word(c->title, STATE_WORDS ",value,time,hour");
}

/* Returns true if a column of words has states or remarks.  A tariff is a state, unless the rows
 * come from the registers of a meter. */
static bool
has_states(const struct table *t, const struct column *c)
{
    if (never_has_names(c))
        return true;
    if (c->has_name_title)
        return !cells_recur(c) && word_find("id", c->title);
    if (title_has_word(c->title, TARIFF_WORDS))
        return !has_blocks(t, c) && !(cells_recur(c) && 2 * c->change_count > t->row_count);
    return has_state_title(c) || has_spells(t, c) || 4 * c->state_count >= c->distinct_count ||
           c->kind_count[CELL_NUMBER] > c->digits_count ||
           (!c->is_in_first_row && 2 * c->filled_count <= t->row_count) ||
           c->distinct_count > NAMES_MAX ||
           (c->filled_count >= SURE_CELLS && 10 * c->distinct_count >= 9 * c->filled_count);
}

/* Returns true if the broker has one of the table's fields under this topic. */
static bool
knows_any_field(const struct table_file *f, struct str topic)
{
    for (const struct str *title = f->header.cell; title < f->header.cell + f->header.count;
         title++)
        if (title->n > 0 &&
            history_knows_field(f->in, topic, title_is_value(*title) ? STR("") : *title))
            return true;
    return false;
}

/* A state may also change within one timestamp, so it must tell nearly all rows apart, unless a
 * second column of words shares that job. */
static bool
tells_rows_apart(const struct table *t, const struct column *c)
{
    const bool always_differs = 10 * c->differ_count >= 9 * t->clash_count;
    const bool is_state       = (has_state_title(c) || c->state_count > 0) && has_states(t, c);
    bool       has_partner    = false;
    for (const struct column *other = t->column; other < t->column + t->width; other++)
        has_partner |= other != c && other->kind_count[CELL_TEXT] == t->row_count &&
                       2 * other->differ_count >= t->clash_count;
    if ((!cells_recur(c) && c->distinct_count > 2 * t->clash_rows_max) ||
        (is_state && !(clashes_mostly(t) && (always_differs || has_partner))))
        return false;
    return table_clashes_often(t) ? 2 * c->differ_count >= t->clash_count
                                  : t->clash_count >= SURE_CLASHES && always_differs;
}

/* `values` is the table's only column of numbers, if it has just one. */
static bool
has_names(const struct table_file *f, const struct column *c, const struct column *values)
{
    const struct table *t = &f->table;
    if (never_has_names(c) || counts_rows(t, c))
        return false;
    if (tells_rows_apart(t, c))
        return true;
    if (c->varies &&
        word_find(c == t->column && t->has_number_times ? "name" : "_measurement", c->title))
        return true; /* the measurements of InfluxDB */
    if (t->single[COLUMN_TOPIC] != NO_COLUMN || title_is_unit(c->title))
        return false;
    if (c->has_name_title)
        return !c->varies || cells_recur(c) || !word_find("id", c->title);
    return !has_states(t, c) &&
           ((values && c < values &&
             (title_is_value(values->title) || word_find("reading,wert", values->title))) ||
            (history_knows_level(f->in, c->first) && knows_any_field(f, HISTORY_ANY_SUBTOPIC)));
}

/* Returns false if the fields or topics already keep the names in this column apart. */
static bool
splits_series(const struct table_file *f, const struct column *c)
{
    const struct table *t           = &f->table;
    const bool          lacks_topic = t->single[COLUMN_TOPIC] == NO_COLUMN && f->in->topic.n == 0;
    bool                is_shared = !c->has_name_title || c->kind_count[CELL_TEXT] < t->row_count ||
                     table_has_messages(t) || t->title_time.n > 0 ||
                     (lacks_topic && t->single[COLUMN_FIELD] != NO_COLUMN);
    for (const struct column *other = t->column; other < t->column + t->width; other++)
        is_shared |= other->is_shared && other->kind_count[CELL_NUMBER] > 0;
    return c->varies && is_shared;
}

/* If each series has a single name, that adds no level to the topic, as in version 0.3.0.  But the
 * table may be a part of a file with more names, so the broker's series show how the earlier parts
 * were imported. */
static void
accept_names(struct table_file *f, struct column *c)
{
    const struct table *t         = &f->table;
    bool                has_plain = knows_any_field(f, f->in->topic),
         has_named                = knows_any_field(f, HISTORY_ANY_SUBTOPIC);
    bool is_known                 = history_knows_level(f->in, c->first);
    bool is_only = t->single[COLUMN_TOPIC] == NO_COLUMN; /* no other column may give names */
    for (const struct column *other = t->column; other < t->column + t->width; other++)
        is_only &= other == c || !(other->role == COLUMN_NAME ||
                                   (other->has_name_title && !column_has_numbers(other)));
    bool is_needed = splits_series(f, c) || is_known || str_holds(c->first, STR("topic=")) ||
                     (is_only && has_named && !has_plain);
    bool is_exact_number = column_has_numbers(c) && c->first.n <= DBL_DIG;
    c->role           = is_needed ? COLUMN_NAME : is_exact_number ? COLUMN_VALUES : COLUMN_UNUSED;
    c->may_have_names = !is_needed;
    c->reason = "each series has one name; if other files have other names, use --name-column";
    if (!is_only || !splits_series(f, c) || !has_plain || has_named)
        return;
    if (!table_clashes_often(t) && !title_has_word(c->title, PERMANENT_WORDS)) {
        c->role           = is_exact_number ? COLUMN_VALUES : COLUMN_UNUSED;
        c->may_have_names = true; /* one may be the successor of the other */
        c->reason         = "the broker has these fields without names";
    } else {
        history_refuse(f->in,
                       "the broker has these fields without the names in the column '%.*s': give "
                       "--name-column %td. If an earlier part of this file had only one name, undo "
                       "its import, and repeat it with that option",
                       STR_ARG(c->title), c - t->column + 1);
    }
}

static void
judge_names(struct table_file *f)
{
    struct table  *t          = &f->table;
    struct column *values     = NULL;
    size_t         count      = table_has_messages(t);
    bool           has_topics = t->single[COLUMN_TOPIC] != NO_COLUMN;
    for (struct column *c = t->column; c < t->column + t->width; c++)
        if (c->role == COLUMN_VALUES && c->kind_count[CELL_NUMBER] > 0 && !has_ids(f, c))
            values = count++ == 0 ? c : NULL;
    if (f->in->layout.name_columns || count == 0)
        return;
    for (struct column *c = t->column; c < t->column + t->width; c++)
        if (c->role == COLUMN_VALUES && !c->is_chosen && c != values &&
            !(table_has_messages(t) && title_is_of_message(c->title)) &&
            (column_has_numbers(c) ? has_ids(f, c) && (!has_topics || numbers_the_rows(t, c))
                                   : has_names(f, c, values)))
            accept_names(f, c);
}

/* Returns true if the column may have the rest of the time, or names. */
static bool
may_explain_clashes(const struct table *t, const struct column *c)
{
    if (c->role != COLUMN_VALUES || 2 * c->differ_count <= t->clash_count)
        return false;
    if (column_has_times(c)) /* a whole further time, beside one with a clock, is not its rest */
        return !has_state_title(c) && (t->clock_count == 0 || cell_time_is_clock(c->first));
    const bool has_numbering = numbers_the_rows(t, c) && !has_quantity_title(c);
    if (t->clock_count == 0 && (has_numbering || title_is_clock(c->title) ||
                                c->kind_count[CELL_MALFORMED] == t->row_count))
        return true;
    return clashes_mostly(t) && cells_recur(c) &&
           (has_numbering ||
            (c->kind_count[CELL_TEXT] == t->row_count && c->differ_count == t->clash_count));
}

/* The day on which summer time ends has an hour more. */
static bool
fills_a_day(uint64_t row_count)
{
    return row_count % DAY_ROWS == 0 || row_count % (DAY_ROWS + 1) == 0;
}

/* Looks for signs that rows share their times only because a column was misunderstood.  The values
 * themselves are judged later (repeats.h). */
static void
judge_clashes(struct table_file *f)
{
    const struct table  *t          = &f->table;
    const struct column *suspect    = NULL;
    size_t               count      = 0;
    double               named_rows = 1; /* of one time, which the names can tell apart */
    if (!table_clashes_often(t) || history_has_all_names(f->in))
        return;
    for (const struct column *c = t->column; c < t->column + t->width; c++) {
        if ((c->role == COLUMN_NAME || c->may_have_names) && c->differ_count > 0)
            named_rows *= (double)(c->distinct_count + (c->filled_count < t->row_count));
        count += c->role == COLUMN_VALUES && c->filled_count > 0;
        if (!suspect && may_explain_clashes(t, c))
            suspect = c;
    }
    if (named_rows > 1 && (t->clock_count > 0 || (double)t->clash_rows_max <= named_rows))
        return;
    if (suspect && count > 1)
        history_refuse(
            f->in,
            "rows with the same time differ in the column '%.*s': give --time-column for each "
            "column of the time, or --name-column %td if it names things, or else --name-column "
            "none",
            STR_ARG(suspect->title), suspect - t->column + 1);
    else if (t->clock_count == 0 && (double)t->clash_rows_max >= DAY_ROWS * named_rows)
        (fills_a_day(t->clash_rows_max) ? history_refuse : history_warn)(
            f->in,
            "%llu rows of one day share its midnight: give --time-column for the "
            "date and for the time of day, or --name-column none to accept that",
            (unsigned long long)t->clash_rows_max);
}

static size_t
count_head_rows(const struct table *t)
{
    return t->row_count < HEAD_ROWS ? (size_t)t->row_count : HEAD_ROWS;
}

/* Returns true if the column begins like 1, 2, 3, 1, 2, 3. */
static bool
takes_turns(const struct table *t, const struct column *c)
{
    for (size_t i = 0; i < count_head_rows(t); i++)
        if (c->head[i] != 1 && (i == 0 || c->head[i] != c->head[i - 1] + 1))
            return false;
    return c->change_count + 1 == t->row_count && t->row_count >= 3 * c->distinct_count;
}

/* A logger polls two things in turn at a fixed pace.  A switch that changes in every row is logged
 * when it changes, and so at irregular times. */
static bool
alternates_steadily(const struct table *t, const struct column *c)
{
    const int32_t *ms           = t->head_clock_ms;
    const int64_t  round_ms     = (ms[2] - ms[0] + DAY_MS) % DAY_MS;
    size_t         steady_count = 0;
    for (size_t i = 3; i < count_head_rows(t); i++)
        steady_count += llabs((ms[i] - ms[i - 2] + DAY_MS) % DAY_MS - round_ms) <= ROUND_SLACK_MS;
    return 10 * (c->change_count + 1) >= 9 * t->row_count && 2 * steady_count >= count_head_rows(t);
}

/* Returns true if `values` is much smoother within the rows of each id than from row to row.  A
 * column that is computed from the supposed ids does not change at all within them. */
static bool
untangles_values(const struct table *t, const struct column *ids, const struct column *values)
{
    double across = 0, within = 0;
    for (size_t row = 2; row < count_head_rows(t); row++) {
        size_t previous = row; /* with the same topic */
        for (size_t other = row; other-- > 0;) {
            if (t->head_topic[other] != t->head_topic[row])
                continue;
            previous = previous == row ? other : previous;
            if (ids->head[other] != ids->head[row])
                continue;
            if (other < previous) {
                across += fabs(values->head[row] - values->head[previous]);
                within += fabs(values->head[row] - values->head[other]);
            }
            break;
        }
    }
    return within > 0 && across > 4 * within;
}

/* Returns true for a few recurring whole numbers whose title does not say what they are. */
static bool
has_unexplained_integers(const struct table *t, const struct column *c)
{
    return c->digits_count == t->row_count && c->varies && cells_recur(c) &&
           c->distinct_count <= HEAD_ROWS / 2 && !c->has_time_title && !has_quantity_title(c) &&
           !title_has_word(c->title, TARIFF_WORDS "," STATE_WORDS ",value") &&
           str_index(c->title, '/') == c->title.n && str_index(c->title, '#') == c->title.n;
}

/* Ids usually precede the values, and change in many rows, whereas a setting stays for a while.
 * Ids also have either arbitrary numbers, such as 4711 and 8150, or different levels in another
 * column. */
static bool
behaves_like_ids(const struct table *t, const struct column *c)
{
    if (t->has_names || !has_unexplained_integers(t, c) ||
        (c->max <= 1 && !c->has_name_title && !alternates_steadily(t, c)))
        return false;
    bool leads = true, untangles = false,
         says_thing = word_find(THING_WORDS, c->title) && (c->min <= 1 || c->min >= 100);
    for (const struct column *other = t->column;
         other < t->column + t->width && other < t->column + COMPARED_COLUMNS; other++) {
        if (other == c || other->role != COLUMN_VALUES || !column_has_numbers(other))
            continue;
        leads &= other > c;
        untangles |= untangles_values(t, c, other);
        says_thing |= word_find("value,reading,wert", other->title) > 0;
    }
    const bool is_arbitrary = c->round_count < c->filled_count && c->min > 0 &&
                              c->max < 10 * c->min && c->max > 1.1 * c->min &&
                              c->max - c->min > 8 * (double)c->distinct_count;
    if (t->single[COLUMN_TOPIC] != NO_COLUMN) /* a topic usually names the thing already */
        return leads && untangles && is_arbitrary && !has_spells(t, c);
    if (3 * c->change_count < t->row_count || c->change_count < c->distinct_count)
        return leads && is_arbitrary && c->min >= 1000 && c->distinct_count <= BLOCKS_MAX;
    return leads ? untangles || says_thing || (is_arbitrary && c->distinct_count <= NUMBERED_MAX)
                 : untangles && (says_thing || is_arbitrary || c->max <= 1);
}

static bool
may_have_ids(const struct table *t, const struct column *c)
{
    if (c->digits_count < c->filled_count || c->title_unit.name.n > 0 || has_state_title(c) ||
        title_has_word(c->title, STATE_WORDS ",value,hour,quarter,period,slot,interval,table"))
        return false;
    bool says_id    = title_has_word(c->title, ID_WORDS),
         says_thing = word_find(NUMBERED_TITLES, c->title) || has_small_ids(c);
    if (says_id || says_thing)
        return (cells_recur(c) &&
                (says_id || (c->distinct_count <= NUMBERED_MAX && !has_spells(t, c)))) ||
               (says_id && title_has_word(c->title, THING_WORDS));
    if (c->filled_count == t->row_count && c->distinct_count <= NUMBERED_MAX &&
        (has_blocks(t, c) || (takes_turns(t, c) && !has_quantity_title(c) && t->clock_count > 0)))
        return true;
    return behaves_like_ids(t, c);
}

/* Things that never report at the same time cause no clash.  In a table of the influx shell that
 * has topics, the other columns are the fields of messages, and the host that collected them. */
static bool
may_have_names(const struct table_file *f, const struct column *c, size_t number_count)
{
    const struct table *t = &f->table;
    bool                is_collected =
        t->single[COLUMN_TOPIC] != NO_COLUMN && str_eq(t->column->title, STR("name"));
    if (c->role != COLUMN_VALUES || c->is_chosen || history_has_all_names(f->in) ||
        counts_rows(t, c) || (title_is_unit(c->title) && !column_has_numbers(c)) ||
        (table_has_messages(t) && title_is_of_message(c->title)) ||
        (is_collected && (!c->has_name_title || title_has_word(c->title, "host,friendly"))))
        return false;
    return column_has_numbers(c) ? number_count > 1 && may_have_ids(t, c) : !has_states(t, c);
}

void
table_judge_names(struct table_file *f)
{
    struct table *t            = &f->table;
    size_t        number_count = 0;
    bool          has_readings = !table_has_messages(t) && t->single[COLUMN_KIND] == NO_COLUMN;
    if (!has_readings && t->single[COLUMN_TOPIC] != NO_COLUMN)
        return; /* an export has all names in its topics */
    judge_names(f);
    if (has_readings)
        judge_clashes(f);
    for (const struct column *c = t->column; c < t->column + t->width; c++) {
        number_count += column_has_numbers(c);
        t->has_names |= c->role == COLUMN_NAME;
    }
    for (struct column *c = t->column; c < t->column + t->width; c++) {
        c->may_have_names |= may_have_names(f, c, number_count);
        c->has_permanent_names =
            t->single[COLUMN_TOPIC] == NO_COLUMN && title_has_word(c->title, PERMANENT_WORDS);
        if (c->role == COLUMN_VALUES && number_count > 1 && !f->in->layout.name_columns &&
            ((c->has_name_title && counts_rows(t, c)) ||
             (c->distinct_count <= NUMBERED_MAX && has_unexplained_integers(t, c))))
            history_note(f->in,
                         "column '%.*s': assumed to have values; if its numbers name different "
                         "things, use --name-column",
                         STR_ARG(c->title));
    }
}
