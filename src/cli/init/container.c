#include "cli/init/container.h"

#include "cli/access/tls.h"
#include "cli/print/shell.h"

#include <stdio.h>

#define HOST_NETWORK " --network host"

/* A container needs the host's network if a listener names one address of the host, or if the
 * broker tells its address to other brokers. */
static const char *
format_ports(struct draft *d)
{
    struct draft_address a;
    const char          *flags = "";
    bool                 is_main_private =
        draft_is_on(d, "operators-only") && strcmp(draft_get(d, "host"), "localhost") == 0;
    if (draft_get(d, "join")[0] != '\0')
        return HOST_NETWORK;
    for (const struct draft_line *l = d->first; l; l = l->next) {
        bool is_main = draft_is_option(l, "port");
        if (!(is_main || draft_is_option(l, "listen") || draft_is_listener_address(l)) ||
            !draft_parse_address(d, str_of(l->value), &a))
            continue;
        if (!draft_is_any_host(a.host))
            return HOST_NETWORK;
        flags = draft_format(d, "%s -p %s%ld:%ld", flags,
                             is_main && is_main_private ? "127.0.0.1:" : "", a.port, a.port);
    }
    return flags;
}

/* In the image, the broker refuses HTTP requests for names that are not in --allowed-hosts. */
static void
print_certified_names(struct draft *d)
{
    struct buf names = {0};
    tls_read_names(draft_get(d, "tls-cert"), &names);
    for (struct str rest = buf_str(&names), item; str_next_item(&rest, &item);) {
        const char *name = draft_format(d, "%.*s", STR_ARG(item));
        if (!tls_is_host(name) || strpbrk(name, "*:") || strcmp(name, "localhost") == 0)
            continue;
        printf(" --allowed-hosts ");
        shell_print_word(stdout, name);
    }
    buf_fini(&names);
}

/* The image keeps its log in /data, so the folder with the users has to be mounted there. */
void
container_print_start(struct draft *d, const struct place *p)
{
    place_print_cd(p);
    printf("  sudo chown -R 3000:3000 .\n"
           "  docker run -d --name hearsay -v \"$PWD:/conf\" -v \"$PWD/" INIT_DATA
           ":/data\" -w /conf");
    if (strcmp(draft_get(d, "port"), "3000") != 0)
        printf(" -e HEARSAY_PORT=%s", draft_get(d, "port"));
    printf("%s hearsay --config " INIT_CONFIG, format_ports(d));
    print_certified_names(d);
    printf("\n");
}
