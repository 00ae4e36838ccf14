/* whole_pages.c - lets SQLite check the pages of a file, on a thread and a connection of their own.
 *
 * That check takes about as long as the walk through the log, and needs nothing from it.  If a
 * broker is running, the two may see different snapshots, each of which has to be sound.
 *
 * The thread only collects what SQLite says.  The caller's thread reports it, ahead of any other
 * fault, so the order of the report does not depend on which thread is faster. */
#include "store/whole/whole_private.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/text.h"
#include "store/store_private.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct page_check {
    pthread_t    thread;
    struct whole file;
    struct buf   lines; /* SQLite stops after 100 faults of a check */
    struct buf   problem;
    enum err     err;
};

/* In a new copy, SQLite has just built the pages of `messages`, and the walk reads all of its rows.
 * Only an index that a user has added could have brought damage along. */
static const char check_copy[] =
    "SELECT integrity_check FROM sqlite_schema t, pragma_integrity_check(t.name)"
    " WHERE t.type = 'table' AND t.rootpage > 0 AND (t.name <> 'messages' OR EXISTS"
    " (SELECT 1 FROM sqlite_schema WHERE type = 'index' AND tbl_name = 'messages'))";

static void *
run_page_check(void *ctx)
{
    struct page_check *p  = ctx;
    sqlite3_stmt      *q  = NULL;
    int                rc = whole_connect(&p->file);
    if (rc == SQLITE_OK)
        rc = sqlite3_prepare_v2(
            p->file.db, p->file.is_copied ? check_copy : "PRAGMA integrity_check", -1, &q, NULL);
    while (rc == SQLITE_OK || rc == SQLITE_ROW) {
        rc = sqlite3_step(q);
        if (rc == SQLITE_ROW)
            buf_sayf(&p->lines, "%.*s\n", STR_ARG(sql_bytes(q, 0)));
    }
    p->err = rc == SQLITE_DONE ? ERR_OK : whole_failed(&p->file, &p->problem);
    sqlite3_finalize(q);
    sqlite3_close(p->file.db);
    return NULL;
}

void
check_pages_begin(struct check *c, const struct whole *w)
{
    c->pages = mem_new(sizeof *c->pages);
    c->pages->file =
        (struct whole){.path = w->path, .is_immutable = w->is_immutable, .is_copied = w->is_copied};
    CHECK(pthread_create(&c->pages->thread, NULL, run_page_check, c->pages) == 0);
}

/* SQLite names a page, but people need the offset in the file. */
static void
report_page_fault(struct check *c, struct str line)
{
    char text[256];
    snprintf(text, sizeof text, "%.*s", STR_ARG(line));
    const char        *at   = strcasestr(text, "page ");
    unsigned long long page = at ? strtoull(at + strlen("page "), NULL, 10) : 0;
    if (str_starts(line, STR("***")) || str_eq(line, STR("ok")))
        return; /* a heading with the database's name, or "no faults" */
    if (strcmp(text, sqlite3_errstr(SQLITE_CORRUPT)) == 0)
        check_fault(c, "a page of the file is damaged, so the others could not all be checked");
    else if (page > 0)
        check_fault(c, "the file at byte %llu: %s", (page - 1) * STORE_PAGE_BYTES, text);
    else
        check_fault(c, "the file: %s", text);
}

void
check_pages_end(struct check *c)
{
    struct page_check *p = c->pages;
    if (!p)
        return;
    c->pages = NULL;
    pthread_join(p->thread, NULL);
    struct str rest = buf_str(&p->lines), line;
    while (text_next_line(&rest, &line))
        report_page_fault(c, line);
    c->pages_err     = p->err;
    c->pages_problem = p->problem;
    buf_fini(&p->lines);
    mem_free(p);
}
