/* sources.c - finds the series that FROM stands for.
 *
 * A *written* series is a topic below $influx (history/decode/influx_topic.h).  A statement lists
 * the written series first, because they decide whether a name is a tag or a field.  Any other
 * topic has the one tag `topic`, and belongs both to mqtt_consumer and to a measurement of its own
 * name. A written measurement of the same name hides either one.  In a database with written
 * series, lists and patterns skip the topics' own measurements, so that their results match
 * InfluxDB's.
 *
 * A writer that names no policy writes to autogen.  So the database's default policy is read as if
 * its name were autogen, and so is a policy that the database lacks.  If no default has been set, a
 * source without a policy reads autogen, or else the only policy that its measurement has.  A
 * source that names the default policy or autogen prefers that one to the other (shared_days.c).
 *
 * A panel usually shows a few of a measurement's series, and listing hundreds of others would take
 * a large part of its time.  So a SELECT first makes a *short list*, without the series whose tags
 * contradict WHERE.  If that list leaves a name or the policy in doubt, all series are listed. */
#include "history/influx/run.h"

#include "base/hash.h"
#include "core/topics/filter.h"
#include "front/render.h"

/* The data of a name in r->measurements. */
struct measurement {
    struct str default_policy; /* empty if there are several, and none is autogen */
};

/* ---- policies ---- */

struct str
sources_default_policy(const struct influx_run *r, struct str database)
{
    for (struct str rest = r->query->request.databases; rest.n > 0;) {
        const struct str name = str_take_until(&rest, '\0'), policy = str_take_until(&rest, '\0');
        if (str_eq(name, database))
            return policy.n > 0 ? policy : STR("");
    }
    return (struct str){0};
}

/* Returns autogen for the default policy, which an empty name stands for once it has been set. */
static struct str
resolve_policy(const struct influx_run *r, struct str database, struct str policy)
{
    const struct str alias = sources_default_policy(r, database);
    return alias.n > 0 && (policy.n == 0 || str_eq(policy, alias)) ? DEFAULT_POLICY : policy;
}

/* ---- series ---- */

struct str
sources_find_tag(const struct influx_series *s, struct str key)
{
    for (uint32_t i = 0; i < s->tag_count; i++)
        if (str_eq(s->tag[i].key, key))
            return s->tag[i].value;
    return STR("");
}

static void
make_written_series(struct influx_run *r, struct influx_name *name)
{
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    if (!influx_topic_parse(name->owner, room, &key))
        return;
    struct influx_series *s =
        names_attach(r, name, sizeof *s + key.tag_count * sizeof *s->tag + name->owner.n);
    *s = (struct influx_series){INPUT_WRITTEN, name->owner, .tag = (void *)(s + 1), key.tag_count};
    uint8_t *text    = (uint8_t *)(s->tag + key.tag_count);
    s->database      = str_copy(&text, key.database);
    s->stored_policy = str_copy(&text, key.policy);
    s->policy        = resolve_policy(r, key.database, s->stored_policy);
    s->measurement   = str_copy(&text, key.measurement);
    for (uint32_t i = 0; i < key.tag_count; i++) {
        s->tag[i].key   = str_copy(&text, key.tag[i].key);
        s->tag[i].value = str_copy(&text, key.tag[i].value);
    }
}

static struct influx_series
make_mqtt_series(struct str topic, struct influx_tag *tag)
{
    *tag = (struct influx_tag){TOPIC_TAG, topic};
    return (struct influx_series){INPUT_MQTT, topic, .tag = tag, .tag_count = 1};
}

/* Returns NULL if the statement has failed, or if a written topic is malformed. */
struct influx_series *
sources_find_series(struct influx_run *r, struct str topic)
{
    if (influx_has_failed(r))
        return NULL;
    struct influx_name *name = names_add(r, &r->series[r->input], topic, STR(""));
    if (!name->data && r->input == INPUT_WRITTEN) {
        make_written_series(r, name);
    } else if (!name->data) {
        struct influx_series *s = names_attach(r, name, sizeof *s + sizeof *s->tag);
        *s                      = make_mqtt_series(name->owner, (void *)(s + 1));
    }
    return name->data;
}

struct influx_series *
sources_find_written(const struct influx_run *r, struct str topic)
{
    const struct influx_name *name = names_find(&r->series[INPUT_WRITTEN], topic, STR(""));
    return name ? name->data : NULL;
}

/* ---- written series ---- */

static bool
names_other_policy(const struct influx_node *source)
{
    return source->policy.n > 0 && !str_eq(source->policy, DEFAULT_POLICY);
}

/* Returns the measurement if FROM names exactly one; otherwise p is NULL. */
static struct str
find_only_measurement(const struct influx_statement *s)
{
    return s->sources && !s->sources->next ? s->sources->literal : (struct str){0};
}

/* A wildcard stands for the fields or tags of all series. */
static bool
can_use_short_list(const struct influx_statement *s)
{
    for (const struct influx_node *n = s->dimensions; n; n = n->next)
        if (n->kind == NODE_STAR || n->kind == NODE_PATTERN)
            return false;
    return s->kind == STATEMENT_SELECT && find_only_measurement(s).p && !plan_has_wildcard(s);
}

static void
set_written_filter(struct influx_run *r, struct buf *filter)
{
    const struct str text    = influx_keep_text(r, filter);
    r->filter[INPUT_WRITTEN] = filter_problem(text) ? STR(INFLUX_TOPIC_PREFIX "#") : text;
}

/* A source with a policy lists the whole database, to learn whether that policy exists. */
void
sources_begin(struct influx_run *r)
{
    const struct influx_statement *s        = r->statement;
    struct str                     database = STR("");
    bool                           is_any   = s->kind == STATEMENT_DATABASES;
    struct buf                     filter   = {0};
    for (struct influx_node *n = s->sources; n && condition_compile(r, n); n = n->next) {
        if (n->kind == NODE_SUBQUERY)
            continue;
        if (n->database.n == 0)
            n->database = s->database.n > 0 ? s->database : r->query->request.database;
        n->named_policy = n->policy.n > 0 ? n->policy : r->query->request.policy;
        n->policy       = resolve_policy(r, n->database, n->named_policy);
        n->literal      = condition_find_literal(r, n);
        is_any |= database.n > 0 && !str_eq(database, n->database);
        database = n->database;
    }
    if (database.n == 0 && !is_any)
        return;
    r->extent = r->condition && can_use_short_list(s) ? EXTENT_MAY_SKIP : EXTENT_ALL;
    render(&filter, STR(INFLUX_TOPIC_PREFIX));
    influx_topic_add_name(&filter, is_any ? STR("") : database);
    if (!is_any && find_only_measurement(s).p && !names_other_policy(s->sources)) {
        render(&filter, STR("/+/"));
        influx_topic_add_name(&filter, s->sources->literal);
    }
    render(&filter, is_any ? STR("#") : STR("/#"));
    set_written_filter(r, &filter);
}

static bool
has_measurement(struct influx_run *r, const struct influx_node *source, struct str database,
                struct str measurement)
{
    return r->statement->kind == STATEMENT_DATABASES ||
           (str_eq(source->database, database) && condition_node_matches(r, source, measurement));
}

static bool
wants_written_names(struct influx_run *r, struct str topic)
{
    uint8_t           room[TOPIC_BYTES_MAX];
    struct influx_key key;
    if (!influx_topic_parse(topic, room, &key))
        return false;
    names_add(r, &r->databases, key.database, STR(""));
    names_add(r, &r->policies, key.database, resolve_policy(r, key.database, key.policy));
    const struct influx_node *source = r->statement->sources;
    while (source && !has_measurement(r, source, key.database, key.measurement))
        source = source->next;
    if (!source || r->extent == EXTENT_ALL || !condition_contradicts(r, r->condition, &key))
        return source != NULL;
    r->extent = EXTENT_SHORT;
    return false;
}

/* Returns true if the short list has each name of these expressions.  A name that is compared with
 * a text must be a tag that no field hides, since the list was made on that assumption. */
static bool
knows_names(const struct influx_run *r, const struct influx_node *n, bool needs_tag)
{
    for (; n; n = n->next) {
        if (!knows_names(r, n->left, condition_is_about_text(n)) ||
            !knows_names(r, n->right, false))
            return false;
        if (n->kind != NODE_NAME || n->type == NAME_TAG)
            continue;
        bool is_field = names_find(&r->names[INPUT_WRITTEN], r->field_owner->name, n->text) != NULL;
        bool is_tag   = !is_field && sources_find_tag(r->field_owner, n->text).n > 0;
        if (needs_tag && n->type == NAME_ANY ? !is_tag : !is_field)
            return false;
    }
    return true;
}

bool
sources_need_full_list(const struct influx_run *r)
{
    if (r->extent != EXTENT_SHORT)
        return false;
    bool has_one_policy = r->field_owner && r->field_owner == r->series[INPUT_WRITTEN].at[0]->data;
    bool knows_policy   = r->statement->sources->policy.n > 0 || r->policies.count == 1;
    return !has_one_policy || !knows_policy || !knows_names(r, r->statement->columns, false) ||
           !knows_names(r, r->condition, false);
}

/* Returns true if the list has found no points in the source's database, and nobody has created it.
 */
static bool
lacks_database(const struct influx_run *r, const struct influx_node *source)
{
    if (!source || source->database.n == 0 ||
        names_find(&r->databases, source->database, STR("")) ||
        r->statement->kind == STATEMENT_DATABASES || sources_default_policy(r, source->database).p)
        return false;
    return !str_eq(source->database, STR("hearsay")) && !str_eq(source->database, STR("telegraf"));
}

bool
sources_widen_list(struct influx_run *r)
{
    const struct influx_node *source = r->statement->sources;
    const struct str          before = r->filter[INPUT_WRITTEN];
    struct buf                filter = {0};
    if (!lacks_database(r, source) || !find_only_measurement(r->statement).p)
        return false;
    render(&filter, STR(INFLUX_TOPIC_PREFIX));
    influx_topic_add_name(&filter, source->database);
    render(&filter, STR("/#"));
    set_written_filter(r, &filter);
    return !str_eq(before, r->filter[INPUT_WRITTEN]);
}

/* As in InfluxDB, the lists of tags and measurements cover all policies. */
static bool
has_policy(struct influx_run *r, const struct influx_node *source, const struct influx_series *s)
{
    const struct measurement *m = names_find(&r->measurements, s->database, s->measurement)->data;
    if (r->statement->kind != STATEMENT_SELECT && r->statement->kind != STATEMENT_FIELD_KEYS)
        return true;
    if (names_other_policy(source) && !names_find(&r->policies, s->database, source->policy)) {
        influx_warn(
            r, WARNING_POLICY,
            "the retention policy \"%.*s\" has no points that you may read, so the query reads "
            "autogen instead: check its spelling, or leave it out",
            STR_ARG(influx_shorten(source->policy)));
        return str_eq(s->policy, DEFAULT_POLICY);
    }
    if (source->policy.n > 0)
        return str_eq(s->policy, source->policy);
    if (m->default_policy.n == 0)
        influx_warn(r, WARNING_POLICY,
                    "a measurement has several retention policies, and none is autogen: name one, "
                    "as in FROM \"%.*s\".\"%.*s\"",
                    STR_ARG(influx_shorten(s->policy)), STR_ARG(influx_shorten(s->measurement)));
    return str_eq(s->policy, m->default_policy);
}

/* Returns true if two written series differ only in their tags. */
static bool
are_siblings(const struct influx_series *a, const struct influx_series *b)
{
    return str_eq(a->measurement, b->measurement) && str_eq(a->policy, b->policy) &&
           str_eq(a->database, b->database);
}

static void
choose_written_series(struct influx_run *r)
{
    const struct influx_names *all = &r->series[INPUT_WRITTEN];
    for (uint32_t i = 0; i < all->count; i++) {
        const struct influx_series *s = all->at[i]->data;
        if (i > 0 && are_siblings(all->at[i - 1]->data, s))
            continue;
        struct influx_name *name   = names_add(r, &r->measurements, s->database, s->measurement);
        bool                is_new = !name->data;
        struct measurement *m      = is_new ? names_attach(r, name, sizeof *m) : name->data;
        if (is_new || str_eq(s->policy, DEFAULT_POLICY))
            m->default_policy = s->policy;
        else if (!str_eq(m->default_policy, s->policy) &&
                 !str_eq(m->default_policy, DEFAULT_POLICY))
            m->default_policy = STR("");
    }
    for (uint32_t i = 0; i < all->count && !influx_has_failed(r); i++) {
        struct influx_series *s = all->at[i]->data, *previous = i > 0 ? all->at[i - 1]->data : NULL;
        if (previous && are_siblings(previous, s)) {
            s->is_chosen = previous->is_chosen;
            continue;
        }
        for (const struct influx_node *n = r->statement->sources; n && !s->is_chosen; n = n->next)
            s->is_chosen =
                has_measurement(r, n, s->database, s->measurement) && has_policy(r, n, s);
    }
}

/* ---- MQTT topics ---- */

static bool
has_mqtt_measurement(struct influx_run *r, struct str name)
{
    for (const struct influx_node *n = r->statement->sources; n; n = n->next)
        if ((n->literal.p || r->policies.count == 0 || str_eq(name, CONSUMER)) &&
            condition_node_matches(r, n, name) && !names_find(&r->measurements, n->database, name))
            return true;
    return false;
}

void
sources_choose(struct influx_run *r)
{
    const struct influx_statement *s = r->statement;
    for (const struct influx_node *n = s->sources; n; n = n->next)
        if (lacks_database(r, n))
            influx_warn(r, WARNING_DATABASE,
                        "database not found: it has no points that you may read, so check its "
                        "spelling and your rights");
    choose_written_series(r);
    if (influx_lists_databases(s) || (influx_is_deletion(s) && !find_only_measurement(s).p))
        return;
    r->has_consumer = has_mqtt_measurement(r, CONSUMER);
    for (const struct influx_node *n = s->sources; n; n = n->next)
        if (!n->literal.p)
            r->has_topic_sources |= n->kind != NODE_SUBQUERY && r->policies.count == 0;
        else if (str_eq(n->literal, CONSUMER))
            r->has_mqtt_topic = r->has_consumer;
        else
            r->has_topic_sources |= !names_find(&r->measurements, n->database, n->literal);
    struct str topic = condition_find_topic(r, r->condition);
    if (!topic.p && !r->has_consumer)
        topic = find_only_measurement(s);
    if (r->has_consumer || r->has_topic_sources)
        r->filter[INPUT_MQTT] = !topic.p || client_topic_problem(topic) ? STR("#") : topic;
}

static bool
wants_mqtt_topic(struct influx_run *r, struct str topic)
{
    struct influx_tag          tag;
    const struct influx_series s = make_mqtt_series(topic, &tag);
    if (!r->has_consumer && !has_mqtt_measurement(r, topic))
        return false;
    r->has_mqtt_topic = true;
    return condition_allows(r, &s);
}

void
sources_use_tag(struct influx_run *r, struct str key)
{
    if (!r->foreign_tag.p && !str_eq(key, TOPIC_TAG))
        r->foreign_tag = key;
}

void
sources_warn_of_topics(struct influx_run *r)
{
    const struct influx_node *source = r->statement->sources;
    if (r->has_topic_sources && !r->has_mqtt_topic && source->literal.p && source->database.n == 0)
        influx_warn(
            r, WARNING_DATABASE,
            "no MQTT topic of this name has values: check its spelling, or add the parameter db "
            "to read written points");
    if (r->foreign_tag.p && r->has_mqtt_topic &&
        (r->statement->kind == STATEMENT_SELECT || r->measurements.count == 0))
        influx_warn(r, WARNING_TAG,
                    "MQTT topics have no tag \"%.*s\", so it counts as empty, and sensors may be "
                    "mixed or missing: use the tag \"topic\", or send the readings with their tags "
                    "to /write",
                    STR_ARG(influx_shorten(r->foreign_tag)));
}

/* ---- all sources ---- */

/* Each pass of a read asks about the same topics again. */
bool
sources_want_topic(struct influx_run *r, struct str topic)
{
    if (r->stage == STAGE_NUMBERS)
        return names_find(&r->sought_topics, topic, STR("")) != NULL;
    if (portions_skip_topic(r, topic))
        return false;
    if (r->input == INPUT_WRITTEN && r->stage != STAGE_WRITTEN_NAMES) {
        const struct influx_series *s = sources_find_written(r, topic);
        return s && s->is_chosen;
    }
    uint64_t    hash    = hash64(topic);
    const void *verdict = map_get(&r->verdicts, hash);
    if (verdict || !influx_charge(r, 1))
        return verdict == r;
    return condition_keep_verdict(r, hash,
                                  r->input == INPUT_MQTT ? wants_mqtt_topic(r, topic)
                                                         : wants_written_names(r, topic));
}

/* A SELECT only needs to know which fields a written measurement has.  Listing them for each of its
 * series would take longer than the rest of a panel's query. */
static bool
can_share_fields(const struct influx_run *r, const struct influx_series *a,
                 const struct influx_series *b)
{
    return r->statement->kind == STATEMENT_SELECT && a && a->input == INPUT_WRITTEN &&
           b->input == INPUT_WRITTEN && are_siblings(a, b);
}

static bool
has_room_for_names(const struct influx_run *r)
{
    return r->names[r->input].count < INFLUX_SERIES_MAX &&
           r->query->shared->names_bytes <= INFLUX_NAMES_BYTES_MAX / 2;
}

/* Sets r->listed and r->field_owner.  Returns false if the statement leaves the topic out. */
static bool
begin_listing(struct influx_run *r, struct str topic)
{
    if (r->listed && r->listed->input == r->input && str_eq(r->listed->name, topic))
        return true;
    if (!sources_want_topic(r, topic))
        return false;
    if (!has_room_for_names(r) && !names_find(&r->series[r->input], topic, STR(""))) {
        r->query->shared->is_partial = true;
        return false;
    }
    r->listed = sources_find_series(r, topic);
    if (r->listed && !can_share_fields(r, r->field_owner, r->listed))
        r->field_owner = r->listed;
    return r->listed != NULL;
}

void
sources_note_name(void *run, struct str topic, struct str path, unsigned kinds)
{
    struct influx_run   *r     = run;
    struct influx_names *names = &r->names[r->input];
    uint8_t              room[FIELD_PATH_BYTES_MAX];
    bool                 needs_paths  = influx_is_deletion(r->statement);
    bool                 needs_fields = needs_paths || r->statement->kind == STATEMENT_SELECT ||
                        r->statement->kind == STATEMENT_FIELD_KEYS;
    const struct str field = needs_paths    ? path
                             : needs_fields ? body_field_flatten(path, room)
                                            : STR("");
    if (r->input == INPUT_MQTT)
        kinds &= r->query->request.keeps_texts ? KIND_NUMBER | KIND_TEXT : KIND_NUMBER;
    if (kinds == 0 || !begin_listing(r, topic))
        return;
    if (has_room_for_names(r) || names_find(names, r->field_owner->name, field))
        names_add(r, names, r->field_owner->name, field)->kinds |= kinds;
    else
        r->query->shared->is_partial = true;
    if (!needs_fields && r->compares_texts && r->input == INPUT_WRITTEN)
        names_add(r, &r->fields, r->listed->measurement, body_field_flatten(path, room));
}

uint32_t
sources_find_measurements(struct influx_run *r, const struct influx_series *s, struct str names[2])
{
    uint32_t count = 0;
    if (s->input != INPUT_MQTT || r->has_consumer)
        names[count++] = s->input == INPUT_MQTT ? CONSUMER : s->measurement;
    if (s->input == INPUT_MQTT && r->has_topic_sources && !str_eq(s->name, CONSUMER) &&
        has_mqtt_measurement(r, s->name))
        names[count++] = s->name;
    return count;
}

static void
collect_names_of_subquery(struct influx_run *r, const struct influx_run *child)
{
    static const unsigned kinds[] = {[TYPE_TEXT]    = KIND_TEXT,
                                     [TYPE_BOOLEAN] = KIND_BOOLEAN,
                                     [TYPE_INTEGER] = KIND_INTEGER,
                                     [TYPE_FLOAT]   = KIND_NUMBER};
    for (const struct influx_column *c = child->column; c < child->column + child->column_count;
         c++)
        names_add(r, &r->fields, STR(""), c->name)->kinds |=
            kinds[plan_type_of(child, c->node)] |
            (c->node->kind == NODE_NAME && c->node->type == NAME_TAG ? KIND_TAG : 0);
    for (uint32_t i = 0; i < child->dimensions.count; i++)
        names_add(r, &r->keys, STR(""), child->dimensions.at[i]->text);
}

void
sources_collect_names(struct influx_run *r)
{
    for (int input = 0; input < INPUT_SUBQUERY; input++)
        for (uint32_t i = 0; i < r->names[input].count; i++) {
            const struct influx_name   *name = r->names[input].at[i];
            const struct influx_series *s =
                names_find(&r->series[input], name->owner, STR(""))->data;
            if (s->is_chosen || input == INPUT_MQTT)
                names_add(r, &r->fields, STR(""), name->text)->kinds |= name->kinds;
        }
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count; i++) {
        const struct influx_series *s = r->series[INPUT_WRITTEN].at[i]->data;
        for (uint32_t k = 0; s->is_chosen && k < s->tag_count; k++)
            names_add(r, &r->keys, STR(""), s->tag[k].key);
    }
    if (r->filter[INPUT_MQTT].p && (r->measurements.count == 0 || r->names[INPUT_MQTT].count > 0))
        names_add(r, &r->keys, STR(""), TOPIC_TAG);
    for (uint32_t i = 0; i < r->child_count; i++)
        collect_names_of_subquery(r, r->child[i]);
}

/* Returns the topic with the other name of its default policy, or an empty text. */
static struct str
name_twin(const struct influx_run *r, struct str topic, uint8_t *room)
{
    struct influx_key key;
    struct buf        name = {0};
    if (r->statement->kind != STATEMENT_SELECT || !influx_topic_parse(topic, room, &key))
        return STR("");
    const struct str alias = sources_default_policy(r, key.database);
    if (alias.n == 0 || str_eq(key.policy, alias) == str_eq(key.policy, DEFAULT_POLICY))
        return STR("");
    key.policy = str_eq(key.policy, alias) ? DEFAULT_POLICY : alias;

    const struct str twin =
        influx_topic_build(&name, &key) ? str_copy(&room, buf_str(&name)) : STR("");
    buf_fini(&name);
    return twin;
}

/* Returns true if each source that stands for the series names the policy of its twin. */
static bool
is_guest(struct influx_run *r, const struct influx_series *s)
{
    for (const struct influx_node *n = r->statement->sources; n; n = n->next)
        if (!str_eq(n->named_policy, s->twin->stored_policy) &&
            has_measurement(r, n, s->database, s->measurement) && has_policy(r, n, s))
            return false;
    return true;
}

static void
pair_with_twin(struct influx_run *r, struct influx_series *s)
{
    uint8_t room[TOPIC_BYTES_MAX];
    if (sources_default_policy(r, s->database).n == 0)
        return;
    s->twin = sources_find_written(r, name_twin(r, s->name, room));
    if (!s->twin)
        return;
    s->is_guest  = is_guest(r, s);
    r->has_twins = true;
    r->has_guests |= s->is_guest;
}

static struct str
find_twin(const void *run, struct str topic, uint8_t *room)
{
    const struct influx_run *r = run;
    if (room)
        return name_twin(r, topic, room);
    const struct influx_series *s = r->has_twins ? sources_find_written(r, topic) : NULL;
    return s && s->twin ? s->twin->name : STR("");
}

void
sources_describe_twins(const struct influx_run *r, struct series_query *q)
{
    q->find_twin      = find_twin;
    q->twin_ctx       = r;
    q->prefers_a_twin = r->has_guests ? shared_days_prefer_a_twin : NULL;
    q->leaves_out     = r->has_guests ? shared_days_leave_out : NULL;
}

void
sources_narrow(struct influx_run *r)
{
    struct str only  = {0};
    uint32_t   count = 0;
    for (uint32_t i = 0; i < r->series[INPUT_WRITTEN].count; i++) {
        struct influx_series *s = r->series[INPUT_WRITTEN].at[i]->data;
        s->is_chosen            = s->is_chosen && condition_allows(r, s);
        only                    = s->is_chosen ? s->name : only;
        count += s->is_chosen;
        if (s->is_chosen && r->statement->kind == STATEMENT_SELECT)
            pair_with_twin(r, s);
    }
    if (count <= 1)
        r->filter[INPUT_WRITTEN] = only;
}

unsigned
sources_field_kinds(const struct influx_run *r, struct str field)
{
    const struct influx_name *name = names_find(&r->fields, STR(""), field);
    return name ? name->kinds : 0;
}

enum influx_type
sources_type_of(unsigned kinds)
{
    if (kinds & (KIND_NUMBER | KIND_INTEGER | KIND_LONG))
        return kinds & KIND_NUMBER ? TYPE_FLOAT : TYPE_INTEGER;
    return kinds & KIND_BOOLEAN ? TYPE_BOOLEAN : kinds != 0 ? TYPE_TEXT : TYPE_NONE;
}
