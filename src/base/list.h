/* list.h - an intrusive doubly linked list; the head is a node of its own.
 *
 * A node lies inside its object; LIST_OF() finds the object.  A node that is in
 * no list points to itself, so removing it twice is harmless. */
#ifndef BASE_LIST_H
#define BASE_LIST_H

#include <stddef.h>

struct list {
    struct list *next, *prev;
};

#define LIST_OF(node, type, member) ((type *)(void *)((char *)(node)-offsetof(type, member)))
/* The body may remove `at`. */
#define LIST_EACH(at, head)                                                                        \
    for (struct list *at = (head)->next, *at##_next = at->next; at != (head);                      \
         at = at##_next, at##_next = at->next)

static inline void
list_init(struct list *l)
{
    l->next = l->prev = l;
}

static inline bool
list_is_empty(const struct list *head)
{
    return head->next == head;
}

static inline void
list_push_back(struct list *head, struct list *node)
{
    node->prev       = head->prev;
    node->next       = head;
    head->prev->next = node;
    head->prev       = node;
}

static inline void
list_remove(struct list *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

/* Moves the node to the end of this list, from any list or from none. */
static inline void
list_move_back(struct list *head, struct list *node)
{
    list_remove(node);
    list_push_back(head, node);
}

/* Likewise to the front.  The node may be the first one already. */
static inline void
list_move_front(struct list *head, struct list *node)
{
    list_remove(node);
    list_push_back(head->next, node);
}

#endif
