/* `hearsay init`: sets up a broker that requires a login, from scratch or from a mosquitto.conf. */
#include "cli/access/key.h"
#include "cli/init/certificate.h"
#include "cli/init/choices.h"
#include "cli/init/container.h"
#include "cli/init/first_run.h"
#include "cli/init/relocate.h"
#include "cli/init/service.h"
#include "cli/layers.h"
#include "cli/mosquitto/translation.h"
#include "cli/print/plain.h"
#include "cli/stop.h"
#include "io/resolve.h"
#include "io/secret.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#define NAME "init"

enum { DEFAULT_PORT = 3000, MQTT_TLS_PORT = 8883 };

struct setup {
    struct init_choices      *choices;
    const struct translation *translation; /* NULL without --from-mosquitto */
    struct draft              config;
    const char               *certified; /* the names in the new certificate, or NULL */
    struct mosquitto_user     admin;     /* the first of all users */
    char                      secret[SECRET_TEXT_BYTES], hash[SECRET_HASH_BYTES];
};

/* Debian gives a machine's own name the address 127.0.1.1, at which no device finds it.  Brokers in
 * folders may have names for other loopback addresses on purpose, to share one machine. */
static bool
is_host_out_of_reach(const struct init_choices *c)
{
    static const uint8_t debian[] = {127, 0, 1, 1};
    struct endpoint      e;
    const char          *why;
    return !strstr(c->host, "localhost") && endpoint_parse(str_of(c->host), 0, &e) != ERR_OK &&
           resolve_now(str_of(c->host), 0, &e, &why) == ERR_OK && endpoint_is_loopback(&e) &&
           (c->place.is_service || memcmp(e.ip, debian, sizeof debian) == 0);
}

static const char automation_options[] =
    "# Administrators may change alarms and hooks at all brokers with 'hearsay section'.\n"
    "shared-sections = yes\n\n"
    "# The broker reports its own troubles, such as a disk that fills up, as alarms.\n"
    "self-alarms = yes\n\n";
static const char history_options[] =
    "# Charts outlast the messages: the broker keeps the hourly figures of every number.\n"
    "statistics = 10y\n"
    "# It also keeps every single number and short text, in about a byte each.\n"
    "readings = 10y\n\n";
/* A topic stays as long as the log has a message of it, even an expired one.  So a shorter
 * topic-retention would gain nothing.  A shorter retention would, but removes unfinished jobs. */
static const char programs_options[] =
    "# No statistics: they would keep the numbers and short strings of expired messages.\n"
    "statistics = 0\n\n"
    "# Messages, including unfinished jobs, are removed after this time.\n"
    "retention = 30d\n"
    "# An idle topic without a retained message is forgotten then, too. If your programs use\n"
    "# millions of topics, shorten both times to save memory.\n"
    "topic-retention = 30d\n\n"
    "# Only a work group's creator and administrators may drop its jobs.\n"
    "protect-groups = yes\n\n";

static const char *
options_for_purpose(const struct init_choices *c)
{
    if (c->is_for_programs)
        return programs_options;
    return program_parts.layers[0] ? history_options : "";
}

static void
write_options(const struct setup *s, struct buf *out)
{
    const struct init_choices *c = s->choices;
    buf_sayf(out, "%s\n",
             c->place.is_service
                 ? "# The options of the service. After a change: sudo systemctl reload hearsay"
                 : "# Start the broker in this folder: hearsay broker --config " INIT_CONFIG);
    buf_sayf(
        out,
        "# 'hearsay broker --help' lists all options. Put them above all sections, or in "
        "[broker].\n\n"
        "# With the host localhost, only programs on this machine reach the main port.\n"
        "host = %s\nport = %ld\n"
        "data = " INIT_DATA "\n\n"
        "# Clients need a user, and other brokers need the key.\n"
        "require-login = yes\n"
        "cluster-key = " INIT_KEY "\n\n"
        "%s# The oldest messages are removed when they take more of the file system than this.\n"
        "retention-bytes = 25%%\n\n"
        "%s# If one of these lines is lost, a reload does not open the broker or erase messages.\n"
        "reload-guard = yes\n\n",
        c->host, c->port, program_parts.layers[0] ? automation_options : "",
        options_for_purpose(c));
    if (is_host_out_of_reach(c))
        buf_sayf(out,
                 "# This machine takes its own name for a loopback address.\nbind = 0.0.0.0\n\n");
    if (s->translation) {
        buf_sayf(out,
                 "# The rest is translated from Mosquitto's configuration.\n%.*s%.*s" DRAFT_END,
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
                 "tls-cert = " INIT_TLS "/%s.crt\ntls-key = " INIT_TLS "/%s.key\n",
                 c->host, c->host);
    if (c->has_tls && c->port != MQTT_TLS_PORT && c->mqtt_port != MQTT_TLS_PORT)
        buf_sayf(out, "listen = %d\n", MQTT_TLS_PORT);
}

static void
draft_options(struct setup *s)
{
    struct buf text = {0};
    write_options(s, &text);
    draft_append(&s->config, buf_str(&text));
    buf_fini(&text);
    if (!s->translation || !s->choices->has_tls)
        return;
    s->choices->has_tls = draft_get(&s->config, "tls-cert")[0] == '\0';
    if (s->choices->has_tls)
        certificate_add_options(&s->config);
    else
        printf("--tls makes no certificate, because devices trust the one that Mosquitto has.\n\n");
}

static void
print_dry_run(struct setup *s)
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
    struct str options = draft_text(&s->config);
    printf("%.*s\n%.*s", STR_ARG(options), STR_ARG(buf_str(&plain)));
    buf_fini(&plain);
    buf_fini(&text);
}

static bool
write_files(struct setup *s, struct change *f)
{
    const struct init_choices *c = s->choices;
    char                       key[KEY_LINE_BYTES];
    const char                *secret_name = draft_format(&s->config, "%s.secret", c->admin);
    const char                *secret      = draft_format(&s->config, "%s\n", s->secret);
    bool ok = key_make(key) && change_add_file(f, INIT_KEY, 0600, str_of(key)) &&
              change_add_file(f, secret_name, 0600, str_of(secret)) &&
              change_add_folder(f, INIT_DATA, 0750);
    if (ok && c->has_tls)
        ok = change_add_folder(f, INIT_TLS, 0755) &&
             (s->certified = certificate_write(&s->config, f, &c->aliases));
    const struct translated_file *file = s->translation ? s->translation->files : NULL;
    for (; ok && file; file = file->next)
        ok = change_add_file(f, file->name, 0600, str_of(file->text));
    if (ok && s->translation && (c->place.is_service || c->is_for_container))
        ok = relocate_files(&s->config, f, s->translation->folder);
    return ok;
}

static void
print_next_steps(struct setup *s)
{
    const struct init_choices *c    = s->choices;
    const struct place        *p    = &c->place;
    const char                *sudo = p->is_service || c->is_for_container ? "sudo " : "";
    const char                *dir  = p->is_service ? SERVICE_DIR "/" : "";
    const char                *port =
        c->port == DEFAULT_PORT ? "" : draft_format(&s->config, " --port %ld", c->port);
    printf("The broker is set up. The password of its administrator '%s' is in %s%s.secret.\n\n%s "
           "the broker:\n",
           c->admin, dir, c->admin,
           s->translation ? "Stop Mosquitto, whose ports it needs, and start" : "Start");
    if (s->translation && p->is_service)
        printf("  sudo systemctl disable --now mosquitto\n");
    if (c->is_for_container)
        container_print_start(&s->config, p);
    else
        place_print_start(p);
    printf("Look at it:\n  %shearsay status%s --credentials %s%s.secret\n", sudo, port, dir,
           c->admin);
    if (s->translation)
        printf("  %shearsay user list --data %s" INIT_DATA "\n"
               "To copy the retained messages, run Mosquitto once more, at port 1884, and then:\n"
               "  %shearsay import --from mqtt://127.0.0.1:1884 --data %s" INIT_DATA "\n",
               sudo, dir, sudo, dir);
    else if (c->is_for_programs)
        printf("Add a user for each program; the command prints the program's password:\n"
               "  %shearsay user add shop --publish 'orders/#' --subscribe 'orders/#' "
               "--data %s" INIT_DATA "\nPrograms connect to %s, port %ld.\n",
               sudo, dir, c->host, c->port);
    else
        printf("Add a user for each device; the command prints the device's password:\n"
               "  %shearsay user add lamp --publish 'lamps/%%u/#' --subscribe 'lamps/%%u/#' "
               "--data %s" INIT_DATA "\nDevices connect to %s, port %ld.\n",
               sudo, dir, c->host, c->mqtt_port);
    if (s->certified)
        printf("With TLS, devices need %s" INIT_TLS "/ca.crt, and connect to port %d of: %s.\n",
               dir, MQTT_TLS_PORT, s->certified);
    if (!s->translation && !c->is_for_container && strcmp(c->host, "localhost") == 0)
        printf("For %s on other machines, first set 'host' in %s to this machine's name.\n",
               c->is_for_programs ? "programs" : "devices", p->config);
    if (s->translation && p->is_service)
        printf("To go back to Mosquitto, whose files are unchanged:\n"
               "  sudo systemctl disable --now hearsay\n  sudo systemctl enable --now mosquitto\n");
}

static bool
install_broker(struct setup *s)
{
    struct place       *p      = &s->choices->place;
    struct change       change = {.place = p};
    struct service_room room   = {0};
    if (!place_enter(p, true))
        return false;
    if (!p->is_service && s->choices->has_tls && access(p->config, F_OK) == 0)
        place_say(p, "to add TLS to the broker that is in this folder, write --add-tls");
    stop_catch();
    bool ok = (p->is_service ? service_make_room(&room, &change)
                             : change_check_absent(&change, p->config)) &&
              write_files(s, &change) && first_run_add_users(p, &s->admin) &&
              change_install_config(&change, 0600, draft_text(&s->config));
    change_finish(&change, ok);
    service_finish(&room, p, ok);
    if (ok)
        print_next_steps(s);
    return ok;
}

static bool
set_up_broker(struct init_choices *c, const struct translation *t)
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
    draft_options(&s);
    if (c->is_dry_run)
        print_dry_run(&s);
    bool ok = c->is_dry_run || install_broker(&s);
    if (ok && options_for_purpose(c) == history_options) {
        fflush(stdout);
        fprintf(stderr, "\nThese settings keep the numbers and short strings of messages for 10 "
                        "years, for charts.\nFor jobs and business data, use 'hearsay init --for "
                        "programs' instead.\n");
    }
    draft_fini(&s.config);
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
    if (c.only_adds_tls) {
        ok = certificate_add_to_broker(&c.place, &c.aliases);
    } else if (c.mosquitto) {
        ok = translation_run(&t, c.mosquitto, c.place.dir, (unsigned)c.port) &&
             set_up_broker(&c, &t);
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
