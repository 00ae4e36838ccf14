/* Publishes one message with libhearsay, for test_members.py, and prints the receipt.
 *
 * usage: members_probe BROKER TOPIC BODY [MEMBER VALUE]...   with the names of base/publish.def */
#include "hearsay.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FIRST_MEMBER = 4, DECIMAL = 10, MS_PER_S = 1000 };

/* 0: libhearsay has no way to say it. */
static int
set_member(struct hearsay *h, struct hearsay_publish *p, const char *name, char *value)
{
    static struct hearsay_pair pair;
    char                      *equals = strchr(value, '=');
    if (strcmp(name, "type") == 0)
        p->type = value;
    else if (strcmp(name, "encoding") == 0)
        hearsay_set_encoding(h, value);
    else if (strcmp(name, "retain") == 0)
        hearsay_set_retain(h, 1);
    else if (strcmp(name, "expire") == 0)
        hearsay_set_expire(h, value);
    else if (strcmp(name, "delay") == 0 || strcmp(name, "at") == 0)
        hearsay_set_later(h, value);
    else if (strcmp(name, "key") == 0)
        hearsay_set_key(h, value);
    else if (strcmp(name, "lamport") == 0)
        p->lamport = strtoull(value, NULL, DECIMAL);
    else if (strcmp(name, "after") == 0)
        p->after = value;
    else if (strcmp(name, "acks") == 0)
        p->acks = value;
    else if (strcmp(name, "timeout") == 0)
        p->acks_timeout_ms = (int)strtol(value, NULL, DECIMAL) * MS_PER_S;
    else if (strcmp(name, "meta") == 0 && equals) {
        *equals       = '\0';
        pair          = (struct hearsay_pair){value, equals + 1};
        p->meta       = &pair;
        p->meta_count = 1;
    } else
        return 0;
    return 1;
}

int
main(int argc, char **argv)
{
    struct hearsay *h = argc >= FIRST_MEMBER ? hearsay_open(argv[1]) : NULL;
    if (!h)
        return 2;
    struct hearsay_publish p = {.topic = argv[2], .body = argv[3], .body_bytes = strlen(argv[3])};
    struct hearsay_receipt r;
    for (int i = FIRST_MEMBER; i + 1 < argc; i += 2)
        if (!set_member(h, &p, argv[i], argv[i + 1]))
            abort();
    enum hearsay_status status    = hearsay_publish(h, &p, &r);
    int                 is_stored = status == HEARSAY_OK || status == HEARSAY_FEWER;
    if (is_stored)
        printf("%.*s\n", (int)r.json_bytes, r.json);
    if (status != HEARSAY_OK)
        fprintf(stderr, "%s\n", hearsay_text(h));
    hearsay_close(h);
    return !is_stored;
}
