/* fields.h - a line of text such as "PUBLISH topic=a/b qos=1 payload='two words'".
 *
 * The first word is the type.  Each further word is a name and a value; a name without "=" has the
 * value 1.  A value with blanks stands in single quotes.  A name may appear more than once. */
#ifndef SIM_WHOLE_CLIENTS_FIELDS_H
#define SIM_WHOLE_CLIENTS_FIELDS_H

#include "base/str.h"

enum { FIELDS_MAX = 32 };

struct field {
    struct str name, value;
    bool       is_used;
};

/* All strings point into the text that was parsed. */
struct fields {
    struct str   type;
    struct field at[FIELDS_MAX];
    uint32_t     count;
};

void fields_parse(struct fields *f, struct str text);

/* These three mark the first field with the name as used. */
bool       fields_has(struct fields *f, const char *name);
struct str fields_text(struct fields *f, const char *name); /* empty if there is none */
/* The value is decimal, or hexadecimal after "0x". */
uint32_t fields_number(struct fields *f, const char *name, uint32_t otherwise);

/* Returns the first field that nobody has used, or NULL.  Its name is probably misspelt. */
const struct field *fields_unused(const struct fields *f);

/* Returns true if `text` has the type of `pattern` and each of its fields.  A value of the pattern
 * that ends with "*" matches every value that begins with the rest. */
bool fields_match(struct str text, struct str pattern);

#endif
