#include "cli/pubsub/execute.h"

#include "base/mem.h"
#include "io/portable.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

enum { OWN_VARIABLES = 5 };

/* Returns "NAME=value"; the caller frees it with mem_free(). */
static char *
variable(const char *name, const char *value)
{
    size_t n    = strlen(name) + strlen(value) + 2;
    char  *text = mem_new(n);
    snprintf(text, n, "%s=%s", name, value);
    return text;
}

/* Returns true if the environment entry `text` has the name of one of the message's variables. */
static bool
is_overridden(char *const own[OWN_VARIABLES], const char *text)
{
    for (size_t i = 0; i < OWN_VARIABLES; i++)
        if (strncmp(text, own[i], strcspn(own[i], "=") + 1) == 0)
            return true;
    return false;
}

/* Returns this process's environment plus the message's variables, which replace any with the same
 * names. tests/e2e/manual/test_manual.py reads the names from the calls below. */
static char **
make_environment(const struct hearsay_message *m)
{
    size_t count = 0, n = 0;
    while (environ[count])
        count++;
    char **all = mem_new((count + OWN_VARIABLES + 1) * sizeof *all);
    all[n++]   = variable("MESSAGE_TOPIC", m->topic);
    all[n++]   = variable("MESSAGE_ID", m->id);
    all[n++]   = variable("MESSAGE_TIME", m->time);
    all[n++]   = variable("MESSAGE_ORIGIN", m->origin);
    all[n++]   = variable("MESSAGE_TYPE", m->type ? m->type : "");
    for (size_t i = 0; i < count; i++)
        if (!is_overridden(all, environ[i]))
            all[n++] = environ[i];
    all[n] = NULL;
    return all;
}

static void
free_environment(char **all)
{
    for (size_t i = 0; i < OWN_VARIABLES; i++)
        mem_free(all[i]);
    mem_free(all);
}

/* Returns an anonymous in-memory file with the body, or -1 with errno set.  Unlike a pipe, a file
 * cannot block this process if the command does not read its input. */
static int
open_body(const struct hearsay_message *m)
{
    int         fd   = portable_open_unnamed("message");
    const char *rest = m->body;
    for (size_t left = m->body_bytes; fd >= 0 && left > 0;) {
        ssize_t n = write(fd, rest, left);
        if (n < 0 && errno != EINTR) {
            int problem = errno;
            close(fd);
            errno = problem;
            return -1;
        }
        rest += n > 0 ? n : 0;
        left -= n > 0 ? (size_t)n : 0;
    }
    if (fd >= 0)
        lseek(fd, 0, SEEK_SET);
    return fd;
}

/* Starts the program with `body` as its standard input.  Returns 0, or an errno value. */
static int
spawn_program(char *const words[], int body, struct execute_streams streams, char **environment,
              pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t          as;
    sigset_t                   none;
    /* The caller may have blocked signals until it has saved its cursor or reported the result.
     * The child must not inherit that mask. */
    sigemptyset(&none);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, body, STDIN_FILENO);
    if (streams.output != STDOUT_FILENO)
        posix_spawn_file_actions_adddup2(&files, streams.output, STDOUT_FILENO);
    if (streams.errors != STDERR_FILENO)
        posix_spawn_file_actions_adddup2(&files, streams.errors, STDERR_FILENO);
    posix_spawnattr_init(&as);
    posix_spawnattr_setsigmask(&as, &none);
    posix_spawnattr_setflags(&as, POSIX_SPAWN_SETSIGMASK);
    int problem = posix_spawnp(pid, words[0], &files, &as, words, environment);
    posix_spawnattr_destroy(&as);
    posix_spawn_file_actions_destroy(&files);
    return problem;
}

pid_t
execute_start(char *const words[], const struct hearsay_message *m, struct execute_streams streams,
              char why[EXECUTE_WHY_BYTES])
{
    pid_t pid;
    int   body = open_body(m);
    if (body < 0) {
        snprintf(why, EXECUTE_WHY_BYTES, "no room for the message: %s", strerror(errno));
        return 0;
    }
    char **environment = make_environment(m);
    int    problem     = spawn_program(words, body, streams, environment, &pid);
    free_environment(environment);
    close(body);
    if (problem == 0)
        return pid;
    snprintf(why, EXECUTE_WHY_BYTES, "it cannot be started: %s", strerror(problem));
    return 0;
}

void
execute_describe_status(int status, char why[EXECUTE_WHY_BYTES])
{
    if (WIFSIGNALED(status))
        snprintf(why, EXECUTE_WHY_BYTES, "signal %d (%s)", WTERMSIG(status),
                 strsignal(WTERMSIG(status)));
    else
        snprintf(why, EXECUTE_WHY_BYTES, "exit code %d", WEXITSTATUS(status));
}

bool
execute_shell(const char *command, const struct hearsay_message *m, char why[EXECUTE_WHY_BYTES])
{
    char *const words[] = {(char[]){"/bin/sh"}, (char[]){"-c"}, (char[]){"--"},
                           (char *)(uintptr_t)command, NULL};
    int         status  = 0;
    pid_t       pid =
        execute_start(words, m, (struct execute_streams){STDOUT_FILENO, STDERR_FILENO}, why);
    if (pid == 0)
        return false;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    execute_describe_status(status, why);
    return status == 0;
}
