#include "cmd/orlopctl/cluster/founding.h"

#include <inttypes.h>

#include "base/os/clock.h"
#include "cmd/orlopctl/cluster/settings.h"

enum { CA_LIFETIME_S = 30 * 366 * 86400, LIFETIME_S_MIN = 10 };

static void create_ca(struct shared_state *state, const char *kind, const char *certificate_key, const char *key_key,
                      const char *secret)
{
    const char *key = issue_key(state->arena);
    const struct issue_request r = {.key = key,
                                    .organization = secret == NULL ? NULL : provision_mark(state->arena, secret, key),
                                    .common_name = text_printf(state->arena, "orlop %s CA %s", kind, state->id),
                                    .use = ISSUE_CA,
                                    .until_s = clock_unix_s() + CA_LIFETIME_S};
    const char *certificate = issue_certificate(state->arena, &r);

    if (certificate == NULL)
        ctl_fail(CTL_ERROR, "OpenSSL cannot create a CA");
    shared_set(state, certificate_key, certificate);
    shared_set(state, key_key, r.key);
}

static void forget(struct shared_state *state, const char *prefix)
{
    SHARED_EACH(e, state, prefix)
        shared_set(state, e->key, "");
}

void founding_create_keys(struct shared_state *state)
{
    succession_drop_ca(state);
    create_ca(state, "client", SHARED_CLIENT_CA, SHARED_CLIENT_CA_KEY, NULL);
    create_ca(state, "peer", SHARED_PEER_CA, SHARED_PEER_CA_KEY, NULL);
    settings_rotate_backup_key(state);
    forget(state, SHARED_ISSUED);
    forget(state, SHARED_REVOKED);
    shared_remove_horizon(state);
}

void founding_begin_cluster(struct setup *s)
{
    shared_set(&s->m.shared, SHARED_MEMBERS, ctl_text(s->c, "%s=%s", s->m.name, setup_peer_url(s)));
    succession_begin(&s->m.shared);
    forget(&s->m.shared, SHARED_TOKEN);
    forget(&s->m.shared, SHARED_ABSENT);
    forget(&s->m.shared, SHARED_OLD_SERVER);
    forget(&s->m.shared, SHARED_OLD_REPORT);
}

void founding_create_cluster(struct setup *s)
{
    const int64_t lifetime_s = line_ms(&s->c->line, "certificate-lifetime") / 1000;
    struct shared_state *state = &s->m.shared;

    if (lifetime_s < LIFETIME_S_MIN || lifetime_s > CA_LIFETIME_S)
        ctl_fail(CTL_BAD_ARGUMENTS, "--certificate-lifetime must be from 10s to 30 years");
    founding_begin_cluster(s);
    founding_create_keys(state);
    shared_set(state, SHARED_CLUSTER_TOKEN, ctl_text(s->c, "orlop-%s", state->id));
    shared_set(state, SHARED_LIFETIME, ctl_text(s->c, "%" PRId64, lifetime_s));
}

void founding_take_provision_file(struct shared_state *state, const struct provision_file *f)
{
    SHARED_EACH(e, &f->settings, "")
        shared_set(state, e->key, e->value);
    create_ca(state, "peer", SHARED_PEER_CA, SHARED_PEER_CA_KEY, f->secret);
    join_token_add(state, f->secret, clock_unix_s(), CA_LIFETIME_S);
}
