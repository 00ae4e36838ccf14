#include "io/memory_limit.h"

#include "base/text.h"
#include "io/file.h"

#include <limits.h>
#include <stdio.h>
#include <sys/sysinfo.h>

enum { FILE_BYTES_MAX = 64 << 10 };

/* Returns the text of the file ROOT/FOLDER/NAME, which is empty if the file cannot be read.  The
 * caller frees it. */
static struct buf
read_text(const char *root, struct str folder, const char *name)
{
    char        path[PATH_MAX];
    const char *why;
    struct buf  text;
    buf_init(&text, FILE_BYTES_MAX);
    int n = snprintf(path, sizeof path, "%s%.*s/%s", root, STR_ARG(folder), name);
    if (n >= PATH_MAX || file_read(path, &text, &why) != ERR_OK)
        buf_consume(&text, text.n);
    return text;
}

/* LXC shows the limit of a container only in /proc/meminfo, so that file comes first. */
static uint64_t
read_machine_bytes(const char *root)
{
    const struct str label = STR("MemTotal:");
    struct buf       text  = read_text(root, STR("/proc"), "meminfo");
    struct str       rest  = buf_str(&text), line;
    struct sysinfo   info;
    uint64_t         bytes;
    if (!text_next_line(&rest, &line) || !str_starts(line, label) ||
        !text_to_bytes(str_trim(str_cut(line, label.n, line.n)), &bytes))
        bytes = sysinfo(&info) == 0 ? (uint64_t)info.totalram * info.mem_unit : UINT64_MAX;
    buf_fini(&text);
    return bytes;
}

/* Lowers *least to the number in the file `name` of the group and of each group above it.  In a
 * container, often only the topmost of these folders exists. */
static void
apply_group_limits(const char *mount, struct str group, const char *name, uint64_t *least)
{
    for (size_t end = 0; end <= group.n; end++) {
        if (end < group.n && group.p[end] != '/')
            continue;
        struct buf text = read_text(mount, str_cut(group, 0, end), name);
        struct str rest = buf_str(&text), line;
        uint64_t   bytes;
        if (text_next_line(&rest, &line) && str_to_u64(line, &bytes) && bytes < *least)
            *least = bytes;
        buf_fini(&text);
    }
}

uint64_t
memory_limit_bytes(const char *root)
{
    char       mount[PATH_MAX];
    uint64_t   least  = read_machine_bytes(root);
    struct buf groups = read_text(root, STR("/proc/self"), "cgroup");
    /* A line is NUMBER:CONTROLLERS:GROUP, and names no controllers in version 2. */
    for (struct str rest = buf_str(&groups), line; text_next_line(&rest, &line);) {
        str_take_until(&line, ':');
        struct str controllers = str_take_until(&line, ':');
        if (controllers.n == 0) {
            snprintf(mount, sizeof mount, "%s/sys/fs/cgroup", root);
            apply_group_limits(mount, line, "memory.max", &least);
            apply_group_limits(mount, line, "memory.high", &least);
        } else if (str_holds(controllers, STR("memory"))) {
            snprintf(mount, sizeof mount, "%s/sys/fs/cgroup/memory", root);
            apply_group_limits(mount, line, "memory.limit_in_bytes", &least);
        }
    }
    buf_fini(&groups);
    return least;
}
