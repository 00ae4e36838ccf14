#include "front/mqtt/image/image.h"

#include "base/check.h"
#include "core/topics/filter.h"
#include "core/types/vector.h"
#include "front/users.h"

#include <stdlib.h>

enum { FILTER_ID_MAX = 268435455 }; /* the largest subscription identifier: section 3.8.2.1.2 */

void
image_add(struct buf *list, const void *item, size_t bytes)
{
    CHECK(buf_add(list, (struct str){item, bytes}) == ERR_OK);
}

void
image_fini(struct session_image *image)
{
    vector_fini(&image->seen);
    buf_fini(&image->flights);
    buf_fini(&image->receipts);
    buf_fini(&image->fetched);
    buf_fini(&image->resend_filters);
    buf_fini(&image->retained_filters);
    buf_fini(&image->subscriptions);
    buf_fini(&image->owed);
}

struct mqtt_owner
mqtt_owner_of(struct str name)
{
    struct mqtt_owner owner = {0};
    uint8_t          *to    = owner.name;
    owner.bytes = (uint8_t)str_copy(&to, str_cut(sender_name(name), 0, OWNER_BYTES_MAX)).n;
    return owner;
}

static int
compare_ids(const void *id, const void *receipt)
{
    return *(const uint16_t *)id - ((const struct image_receipt *)receipt)->id;
}

struct image_receipt *
image_find_receipt(const struct session_image *image, uint16_t id)
{
    size_t count = IMAGE_COUNT(struct image_receipt, image->receipts);
    return count > 0
               ? bsearch(&id, image->receipts.p, count, sizeof(struct image_receipt), compare_ids)
               : NULL;
}

bool
mqtt_share_split(struct str text, struct str *name, struct str *filter)
{
    const struct str begin = STR("$share/");
    if (!str_starts(text, begin))
        return false;
    struct str rest = str_cut(text, begin.n, text.n);
    size_t     end  = str_index(rest, '/');
    *name           = str_cut(rest, 0, end);
    *filter         = str_cut(rest, end + 1, rest.n);
    return true;
}

bool
image_subscription_is_valid(const struct image_subscription *w)
{
    struct str name, filter = w->filter;
    bool       is_shared = mqtt_share_split(w->filter, &name, &filter);
    return !client_filter_problem(filter) && !(is_shared && topic_problem(name)) &&
           (w->flags & FILTER_QOS) <= 2 && w->id <= FILTER_ID_MAX;
}
