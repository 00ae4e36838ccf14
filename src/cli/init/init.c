/* `hearsay init`: sets up a broker that requires a login, from scratch or from a mosquitto.conf. */
#include "cli/access/key.h"
#include "cli/access/tls.h"
#include "cli/init/choices.h"
#include "cli/init/first_run.h"
#include "cli/init/new_folder.h"
#include "cli/mosquitto/translation.h"
#include "cli/print/plain.h"
#include "cli/print/shell.h"
#include "cli/stop.h"
#include "io/secret.h"

#include <signal.h>
#include <stdio.h>

#define NAME "init"
#define TLS_DIR "tls"

enum { DEFAULT_PORT = 3000, MQTT_TLS_PORT = 8883 };

struct setup {
    const struct init_choices *choices;
    const struct translation  *translation; /* NULL without --from-mosquitto */
    struct buf                 config;
    struct mosquitto_user      admin; /* the first of all users */
    char                       secret[SECRET_TEXT_BYTES], hash[SECRET_HASH_BYTES];
};

static void
write_config(struct setup *s)
{
    const struct init_choices *c   = s->choices;
    struct buf                *out = &s->config;
    buf_sayf(
        out,
        "# Start the broker in this folder: hearsay broker --config " INIT_CONFIG "\n"
        "# 'hearsay broker --help' lists all options. Write them before the first [section].\n\n"
        "# With the host localhost, only programs on this machine reach the main port.\n"
        "host = %s\nport = %ld\n"
        "data = " INIT_DATA "\n\n"
        "# Clients need a user, and other brokers need the key.\n"
        "require-login = yes\n"
        "cluster-key = " INIT_KEY "\n\n"
        "# The oldest messages are removed when they take more of the file system than this.\n"
        "retention-bytes = 25%%\n\n"
        "# Charts outlast the messages: the broker keeps the hourly figures of every number.\n"
        "statistics = 10y\n\n"
        "# If one of these lines is lost, a reload does not open the broker or erase messages.\n"
        "reload-guard = yes\n\n",
        c->host, c->port);
    if (s->translation) {
        buf_sayf(out, "# The rest is translated from Mosquitto's configuration.\n%.*s%.*s",
                 STR_ARG(buf_str(&s->translation->options)),
                 STR_ARG(buf_str(&s->translation->sections)));
        return;
    }
    buf_sayf(out, "# A device that returns to its MQTT session gets no old commands with QoS 0.\n"
                  "mqtt-queue-qos0 = no\n");
    if (c->mqtt_port != c->port)
        buf_sayf(out, "\n# MQTT clients expect this port.\nlisten = %ld\n", c->mqtt_port);
    if (c->has_tls)
        buf_sayf(out,
                 "\n# To refuse clients without TLS, add tls-required = yes.\n"
                 "tls-cert = " TLS_DIR "/%s.crt\ntls-key = " TLS_DIR "/%s.key\n",
                 c->host, c->host);
    if (c->has_tls && c->port != MQTT_TLS_PORT && c->mqtt_port != MQTT_TLS_PORT)
        buf_sayf(out, "listen = %d\n", MQTT_TLS_PORT);
}

static void
print_dry_run(const struct setup *s)
{
    static const char *const verb[USER_LISTS] = {"publish", "subscribe", "deny-publish",
                                                 "deny-subscribe"};
    struct buf               text, plain;
    buf_init(&text, 0);
    buf_init(&plain, 0);
    for (const struct mosquitto_user *u = &s->admin; u; u = u->next) {
        buf_sayf(&text, "# user %s%s\n", u->change.name,
                 u->change.role   ? ", administrator"
                 : u->change.hash ? ""
                                  : ", without a password");
        for (int list = 0; list < USER_LISTS; list++)
            for (unsigned i = 0; i < u->change.may[list].count; i++)
                buf_sayf(&text, "#     %s %s\n", verb[list], u->change.may[list].at[i]);
    }
    plain_add(&plain, buf_str(&text), PLAIN_TEXT);
    printf("%.*s\n%.*s", STR_ARG(buf_str(&s->config)), STR_ARG(buf_str(&plain)));
    buf_fini(&plain);
    buf_fini(&text);
}

static bool
write_files(const struct setup *s, struct new_folder *f)
{
    const struct init_choices *c     = s->choices;
    const struct option_value  hosts = {.text  = {c->host, "localhost"},
                                        .count = strcmp(c->host, "localhost") == 0 ? 1 : 2};
    char                       key[KEY_LINE_BYTES], secret_name[CHOICE_BYTES + sizeof ".secret"],
        secret[SECRET_TEXT_BYTES + 1];
    snprintf(secret_name, sizeof secret_name, "%s.secret", c->admin);
    snprintf(secret, sizeof secret, "%s\n", s->secret);
    bool ok = new_folder_add_file(f, INIT_CONFIG, 0644, buf_str(&s->config)) && key_make(key) &&
              new_folder_add_file(f, INIT_KEY, 0600, str_of(key)) &&
              new_folder_add_file(f, secret_name, 0600, str_of(secret)) &&
              new_folder_add_folder(f, INIT_DATA, 0750);
    if (ok && c->has_tls)
        ok = new_folder_add_folder(f, TLS_DIR, 0755) && tls_make(TLS_DIR, &hosts);
    const struct translated_file *file = s->translation ? s->translation->files : NULL;
    for (; ok && file; file = file->next)
        ok = new_folder_add_file(f, file->name, 0600, str_of(file->text));
    return ok;
}

static void
print_next_steps(const struct setup *s)
{
    const struct init_choices *c        = s->choices;
    char                       port[32] = "";
    if (c->port != DEFAULT_PORT)
        snprintf(port, sizeof port, " --port %ld", c->port);
    printf("The broker is set up. The password of its administrator '%s' is in %s.secret.\n\n%s "
           "the broker:\n",
           c->admin, c->admin,
           s->translation ? "Stop Mosquitto, whose ports it needs, and start" : "Start");
    if (strcmp(c->dir, ".") != 0) {
        printf("  cd ");
        shell_print_word(stdout, c->dir);
        printf("\n");
    }
    printf("  hearsay broker --config " INIT_CONFIG " &\nLook at it:\n");
    printf("  hearsay status%s --credentials %s.secret\n", port, c->admin);
    if (s->translation) {
        printf("  hearsay user list --data " INIT_DATA "\n"
               "Retained messages are not in Mosquitto's configuration: 'hearsay import --from' "
               "copies them.\n");
        return;
    }
    printf("Add a user for each device; the command prints the device's password:\n"
           "  hearsay user add lamp --publish 'lamps/%%u/#' --subscribe 'lamps/%%u/#' "
           "--data " INIT_DATA "\n"
           "Devices connect to %s, port %ld%s.\n",
           c->host, c->mqtt_port, c->has_tls ? ", or with " TLS_DIR "/ca.crt to port 8883" : "");
    if (strcmp(c->host, "localhost") == 0)
        printf("For devices on other machines, first set 'host' in " INIT_CONFIG
               " to this machine's name.\n");
}

static bool
install_broker(const struct setup *s)
{
    struct new_folder folder;
    if (!new_folder_open(&folder, s->choices->dir))
        return false;
    stop_catch();
    bool ok = write_files(s, &folder) && first_run_check_config() && first_run_add_users(&s->admin);
    new_folder_close(&folder, ok);
    if (ok)
        print_next_steps(s);
    return ok;
}

static bool
set_up_broker(const struct init_choices *c, const struct translation *t)
{
    /* This user also closes brokers without require-login that join the cluster later. */
    struct mosquitto_user anonymous = {.change.name = USER_ANONYMOUS};
    struct setup          s         = {.choices = c, .translation = t};
    if (t && mosquitto_users_find(&t->users, str_of(c->admin))) {
        fprintf(stderr,
                "hearsay " NAME
                ": Mosquitto has a user '%s' already: choose another name with --admin\n",
                c->admin);
        return false;
    }
    secret_make(s.secret, s.hash);
    s.admin.change = (struct user_change){.name = c->admin, .hash = s.hash, .role = "admin"};
    s.admin.next   = t ? t->users.first : &anonymous;
    buf_init(&s.config, 0);
    write_config(&s);
    if (c->is_dry_run)
        print_dry_run(&s);
    bool ok = c->is_dry_run || install_broker(&s);
    buf_fini(&s.config);
    return ok;
}

int
cli_init(int argc, char **argv)
{
    struct options      o;
    struct init_choices c;
    struct translation  t;
    bool                ok;
    int                 code = init_choices_read(&c, &o, argc, argv);
    if (code >= 0)
        return code;
    if (c.mosquitto) {
        ok = translation_run(&t, c.mosquitto, c.dir, (unsigned)c.port) && set_up_broker(&c, &t);
        translation_fini(&t);
    } else {
        ok = set_up_broker(&c, NULL);
    }
    if (ok)
        return cli_finish(NAME);
    fprintf(stderr, "hearsay " NAME ": nothing was written\n");
    if (stop_signal() > 0)
        raise(stop_signal());
    return EXIT_ERROR;
}
