/* orlopctl provision-file. The file has the encoding of the shared state, with its own entries below "provision/". */
#include "cmd/orlopctl/cluster/provision.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/os/clock.h"
#include "cmd/orlopctl/cluster/settings.h"
#include "cmd/orlopctl/output.h"

#define OWN    SHARED_PROVISION
#define FORMAT "1"

enum { CLOCK_SKEW_S = 3600, SERVERS_MAX = 7 };

static const char *parse_servers(struct ctl *c)
{
    const char *list = "";
    size_t count = 0;

    for (char **item = text_split(&c->arena, line_text(&c->line, "servers"), ", "); *item != NULL; item++, count++) {
        const char *name = strsep(item, "="), *address = *item ?: "";

        if (!managed_is_name(name) || !managed_is_address(address) || address[strspn(address, "0.:")] == '\0')
            ctl_fail(CTL_BAD_ARGUMENTS, "--servers: write \"%s\" as NAME=ADDRESS, without a port", name);
        for (const struct managed_member *one = managed_members(&c->arena, list); one->name != NULL; one++)
            if (strcmp(one->name, name) == 0 || strcmp(one->address, address) == 0)
                ctl_fail(CTL_BAD_ARGUMENTS, "--servers has the name or the address of %s twice", name);
        list = ctl_text(c, "%s%s%s=%s", list, count > 0 ? "," : "", name,
                        managed_url(&c->arena, address, MANAGED_PEER_PORT));
    }
    if (count == 0 || count > SERVERS_MAX)
        ctl_fail(CTL_BAD_ARGUMENTS, "--servers must list 1 to %d servers, such as a=10.0.0.1,b=10.0.0.2,c=10.0.0.3",
                 SERVERS_MAX);
    return list;
}

void ctl_provision_file(struct ctl *c)
{
    const int64_t now_s = clock_unix_s(), until_s = now_s + line_ms(&c->line, "found-within") / 1000;
    struct shared_state s = shared_new(&c->arena);
    struct output o;

    local_expect_arguments(c, 1, 1);
    if (until_s == now_s)
        ctl_fail(CTL_BAD_ARGUMENTS, "--found-within must be at least 1s");
    if (local_exists(c->line.args[0]))
        ctl_fail(CTL_ERROR, "%s exists, and a new file would be for another cluster; keep it, or remove it first",
                 c->line.args[0]);
    shared_set(&s, OWN "format", FORMAT);
    shared_set(&s, OWN "secret", issue_secret(&c->arena, JOIN_SECRET_BYTES));
    shared_set(&s, OWN "servers", parse_servers(c));
    shared_set(&s, OWN "from", ctl_text(c, "%" PRId64, now_s - CLOCK_SKEW_S));
    shared_set(&s, OWN "until", ctl_text(c, "%" PRId64, until_s));
    shared_set(&s, OWN "k3s", line_has(&c->line, "k3s") ? "true" : "");
    shared_set(&s, SHARED_OPEN_METRICS, line_has(&c->line, "expose-metrics") ? "true" : "");
    settings_take_targets(c, &s);
    output_open(c, strcmp(c->line.args[0], "-") == 0 ? "/dev/stdout" : c->line.args[0], &o);
    output_write(&o, BYTES_LIT("# Keep this file secret. On every server, run: orlopctl provision THIS-FILE --yes\n"));
    output_write(&o, bytes_str(shared_encode(&s)));
    output_commit(&o);
    fprintf(output_messages(&o),
            "Keep the file secret, and run `orlopctl provision FILE --yes` on every server.\n"
            "It founds a cluster until %s. After that it only joins, until you revoke it.\n",
            local_time(c, until_s));
}

struct provision_file provision_file_read(struct ctl *c, const char *path)
{
    struct shared_state s;
    const char *why = managed_read_state(&c->arena, path, &s);
    struct provision_file f;

    if (why != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s; pass the file that `orlopctl provision-file` wrote", why);
    f = (struct provision_file){.secret = shared_get(&s, OWN "secret"),
                                .servers = managed_members(&c->arena, shared_get(&s, OWN "servers")),
                                .from_s = strtoll(shared_get(&s, OWN "from"), NULL, 10),
                                .until_s = strtoll(shared_get(&s, OWN "until"), NULL, 10),
                                .with_k3s = *shared_get(&s, OWN "k3s") != '\0',
                                .settings = shared_new(&c->arena)};
    if (strcmp(shared_get(&s, OWN "format"), FORMAT) != 0 || f.servers->name == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s was not written by `orlopctl provision-file`, or by that of a newer release",
                 path);
    SHARED_EACH(e, &s, "")
        if (text_after(e->key, OWN) == NULL)
            shared_set(&f.settings, e->key, e->value);
    return f;
}

/* A clock that is not set yet must not bring the deadline back. */
bool provision_may_found(const struct provision_file *f)
{
    return clock_unix_s() >= f->from_s && clock_unix_s() < f->until_s;
}
