/* orlopctl token */
#include "cmd/orlopctl/cluster/token.h"

#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/cluster/provision.h"
#include "cmd/orlopctl/host/members.h"

const char *token_text(const struct managed *m, const char *secret)
{
    struct join_token t = {.ca_digest = issue_inspect(m->arena, m->shared.peer_ca, NULL).sha256, .secret = secret};
    struct buf addresses = {0};

    MEMBERS_EACH(one, m)
        buf_printf(&addresses, "%s%s", addresses.len > 0 ? "," : "", one->address);
    t.addresses = arena_take_text(m->arena, &addresses);
    return join_token_encode(m->arena, &t);
}

const char *token_join_command(struct arena *a, const char *token, const char *orlopctl)
{
    return text_printf(a, "echo %s | %s join", token, shell_word(a, orlopctl));
}

static const char *token_create(struct ctl *c, struct managed *m, int64_t ttl_s)
{
    const char *secret = issue_secret(&c->arena, JOIN_SECRET_BYTES);

    join_token_add(&m->shared, secret, clock_unix_s(), ttl_s);
    (void)members_sync(c, m); /* `join` tries every address */
    return token_text(m, secret);
}

void ctl_token_create(struct ctl *c)
{
    const int64_t ttl_s = line_ms(&c->line, "ttl") / 1000;
    const char *token;

    local_expect_arguments(c, 0, 0);
    if (ttl_s < 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "--ttl must be at least 1s");
    token = token_create(c, local_load(c), ttl_s);
    puts(c->at_terminal ? token_join_command(&c->arena, token, "orlopctl") : token);
    if (c->at_terminal)
        puts("With the tarball, run it as ./orlopctl in the unpacked directory.");
}

void ctl_token_list(struct ctl *c)
{
    struct managed *m;

    local_expect_arguments(c, 0, 0);
    m = local_load(c);
    (void)members_sync(c, m);
    SHARED_EACH(e, &m->shared, SHARED_TOKEN)
        if (join_token_expiry_s(e->value) > clock_unix_s())
            printf("%.*s, expires %s\n", JOIN_TOKEN_ID_LEN, shared_name(e),
                   local_time(c, join_token_expiry_s(e->value)));
}

void ctl_token_revoke(struct ctl *c)
{
    struct join_token t;
    struct managed *m;
    const char *id;
    bool found = false;

    local_expect_arguments(c, 1, 1);
    id = join_token_decode(&c->arena, c->line.args[0], &t) ? text_sha256(&c->arena, bytes_str(t.secret))
         : local_exists(c->line.args[0])
             ? text_sha256(&c->arena, bytes_str(provision_file_read(c, c->line.args[0]).secret))
             : c->line.args[0];
    m = local_load(c);
    (void)members_sync(c, m);
    SHARED_EACH(e, &m->shared, SHARED_TOKEN) {
        if (strlen(id) >= JOIN_TOKEN_ID_LEN && text_after(shared_name(e), id) != NULL) {
            shared_set(&m->shared, e->key, "");
            found = true;
        }
    }
    if (!found)
        ctl_fail(CTL_ERROR, "there is no such token; `orlopctl token list` shows the IDs");
    members_publish(c, m);
    printf("Revoked the token %.*s.\n", JOIN_TOKEN_ID_LEN, id);
}
