/* labels.h - keeps two different things, or two units, out of one imported series.
 *
 * A column such as "room" adds no level to the topic if it has only one name, and a series keeps
 * its unit if it has only one.  So the series itself does not show that it has the kitchen's
 * readings in kW, and the next part of the file could add the hall's in W.  A *label* records such
 * a fact: the series, the title of a column, and the one text that the column had.  A series has
 * the same labels in all rows and in all imports.
 *
 * An import publishes the labels that it has used in a side record for each topic
 * (core/topics/side_record.h), and undoing the import deletes these.  So a label lasts as long as
 * any import that needs it.  A daily import must not add records for ever, so a label that has
 * several already goes into a *lasting* record instead, which all imports share and no undo
 * deletes.
 *
 * A rename's factor may give a series several units.  Its label then has the one that holds at the
 * import's first reading of that series (units.h).
 *
 * Each line of the body is "KEY HASH TEXT", with two hexadecimal numbers.  A record counts only for
 * its own subject, whatever keys it has.  If a topic is too long or too deep to be a subject, its
 * record has none.  Deleting the topic cannot find that record, so it has only the hashes of names.
 */
#ifndef CLI_DATA_LABELS_H
#define CLI_DATA_LABELS_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/map.h"
#include "hearsay.h"

enum { LABELS_MAX = 200000 };

enum label_source { LABEL_NONE, LABEL_FROM_BROKER, LABEL_FROM_FILE };

struct label {
    enum label_source source;
    bool              is_used;      /* by this import */
    bool              is_name;      /* or else a unit; it is set with `is_used` */
    bool              is_lasting;   /* while it is being published */
    uint32_t          record_count; /* in the further entry for a text */
    uint64_t          key, hash;    /* the latter is that of the whole text */
    uint64_t          lamport;      /* of its message; the newest message counts */
    struct str        topic;        /* empty in a record without a subject */
    struct str        text;         /* printable, and perhaps shortened */
    struct str        import;       /* the id of its message's import; may be empty */
};

/* A zeroed struct has no labels. */
struct labels {
    struct map   all;
    struct arena arena;
    struct str   latest_topic; /* in the arena */
};

/* Returns the label of a series for a column's title, which is empty for the unit.  A missing label
 * is added with the source LABEL_NONE.  Returns NULL if that would exceed LABELS_MAX. */
struct label *labels_find(struct labels *l, struct str topic, struct str field, struct str title);
/* Returns a copy of the broker's label for a series' unit, and does not mark it as used.  With
 * `is_oldest`, `import` is the oldest import that has given it this text.
 */
struct label labels_peek_unit(const struct labels *l, struct str topic, struct str field,
                              bool is_oldest);
bool         label_has_text(const struct label *label, struct str text);
/* Returns true if any record of the broker, not only the newest, gives the label this text. */
bool labels_have_had(const struct labels *l, const struct label *label, struct str text);
/* Gives the label a text from the file. */
void labels_set(struct labels *l, struct label *label, struct str text);

enum hearsay_status labels_fetch(struct labels *l, struct hearsay *h);
/* Publishes the used labels in bodies of at most `bytes_max`.  Each message names its import, so
 * that an undo deletes it.  Unless `ids` is NULL, it gets the id of each message and a comma. */
enum hearsay_status labels_publish(const struct labels *l, struct hearsay *h, size_t bytes_max,
                                   const char *import, struct buf *ids);
void                labels_fini(struct labels *l);

#endif
