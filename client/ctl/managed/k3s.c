/* Points k3s at the cluster, and starts it. */
#include "client/ctl/managed/setup.h"

#include <unistd.h>

#include "base/json/write.h"

enum { TOKEN_BYTES = 24 };

void k3s_check(struct setup *s)
{
    const struct k3s *k = &s->k3s;
    const char *token = shared_get(&s->m.shared, SHARED_K3S_TOKEN), *own;

    s->k3s = k3s_survey(s->c);
    own = *k->used_token != '\0' ? k->used_token : k->given_token;
    if (k->refusal != NULL)
        ctl_fail(CTL_ERROR,
                 "cannot configure this k3s: %s. Change that, or pass --k3s=false and follow \"Migrate by hand\" in "
                 "the manual",
                 k->refusal);
    if (!s->is_new && k->db != NULL && strstr(k->db, K3S_DB_MIGRATING) == NULL)
        ctl_fail(CTL_ERROR,
                 "k3s has a datastore of its own in %s, and this host is already a member. To migrate that data, "
                 "run `orlopctl leave` and then `orlopctl init --k3s`; to give it up, move it away",
                 k->db);
    if (*token != '\0' && s->is_new && (k->has_run || k->db != NULL) && *own != '\0' && !k3s_same_password(own, token))
        ctl_fail(CTL_ERROR,
                 "k3s on this host has another server token than the cluster, so it belongs to another cluster; stop "
                 "it, and move %s away",
                 k->server_dir);
    if (*token != '\0')
        return;
    if (k->db == NULL && k->has_run)
        ctl_fail(
            CTL_ERROR,
            "k3s has run on this host, but %s has no datastore, so a new cluster would be empty. Use `orlopctl join` "
            "if its cluster runs, and `orlopctl init --recover` if it is lost. To start over, move that directory away",
            k->server_dir);
    if (k->db != NULL && *own == '\0')
        ctl_fail(CTL_ERROR, "%s/token is missing, and k3s cannot read its data without it; put it back", k->server_dir);
    shared_set(&s->m.shared, SHARED_K3S_TOKEN, *own != '\0' ? own : issue_secret(&s->c->arena, TOKEN_BYTES));
}

static void append_setting(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "%s: ", name);
    if (*value == '\0' || strpbrk(value, " \t") != NULL)
        json_write_text(out, NULL, value);
    else
        buf_append_str(out, value);
    buf_append_byte(out, '\n');
}

static const char *server_path(const struct setup *s, const char *name)
{
    return ctl_text(s->c, "%s/%s", s->k3s.server_dir, name);
}

static const char *drop_in(struct ctl *c, const struct managed *m, const struct k3s *k3s)
{
    struct buf out = {0};

    buf_append_str(&out, "# Written by orlopctl, and again before each start of k3s.\n");
    append_setting(&out, "datastore-endpoint", members_endpoints(m, local_own_address(c, m)));
    append_setting(&out, "datastore-cafile", managed_path(m, "client-ca.crt"));
    append_setting(&out, "datastore-certfile", managed_path(m, "k3s.crt"));
    append_setting(&out, "datastore-keyfile", managed_path(m, "k3s.key"));
    append_setting(&out, "token-file", managed_path(m, "k3s-token"));
    if (k3s->has_server_url)
        append_setting(&out, "server", "");
    return arena_take_text(&c->arena, &out);
}

/* k3s reads its endpoints only when it starts, and its uninstaller deletes the drop-in. */
void ctl_k3s_prepare(struct ctl *c)
{
    const struct k3s k3s = k3s_survey(c);
    const char *staged;

    local_expect_arguments(c, 0, 0);
    if (!local_exists(local_path(c, K3S_UNIT_DROP_IN)))
        ctl_fail(CTL_ERROR, "k3s on this host was not set up by `orlopctl init --k3s` or `join`");
    staged = managed_state_path(local_load(c), "staged");
    if (local_exists(staged))
        fputs("Waiting until orlop has its first data; `orlopctl init` shows the servers that must still join.\n",
              stderr);
    while (local_exists(staged))
        sleep(1);
    local_write(local_path(c, K3S_DROP_IN), drop_in(c, local_load(c), &k3s), 0600);
}

/* Without the drop-in, a k3s that has lost `db` would create an empty one, so that is moved last. */
void k3s_configure(struct setup *s)
{
    host_write(local_path(s->c, K3S_DROP_IN), drop_in(s->c, &s->m, &s->k3s), 0600);
    host_write(local_path(s->c, K3S_UNIT_DROP_IN),
               "# Written by orlopctl.\n[Unit]\nWants=orlop.service\nAfter=orlop.service\n"
               "[Service]\nExecStartPre=-orlopctl k3s-prepare\n",
               0644);
    if (s->k3s.db != NULL && strcmp(s->k3s.db, server_path(s, K3S_DB_MIGRATING)) != 0)
        host_move(s->k3s.db, server_path(s, K3S_DB_MIGRATING));
}

void k3s_keep_old_datastore(struct setup *s)
{
    host_set_aside(server_path(s, K3S_DB_KEPT));
    host_move(server_path(s, K3S_DB_MIGRATING), server_path(s, K3S_DB_KEPT));
}

/* An API server writes its leases as soon as it serves. Without a response, it may have. */
static bool may_have_served(struct setup *s)
{
    struct orlop_client *client = members_client(s->c, &s->m, members_endpoints(&s->m, s->m.address));
    struct orlop_request *r = orlop_with(orlop_get(client, ctl_bytes(BYTES_LIT("/registry/"))), ORLOP_PREFIX, 1);
    const char *why;
    const Etcdserverpb__RangeResponse *newer =
        ctl_try(s->c, orlop_with(orlop_with(r, ORLOP_MIN_MOD_REVISION, s->first_revision + 1), ORLOP_LIMIT, 1),
                &etcdserverpb__range_response__descriptor, &why);

    return newer == NULL || newer->n_kvs > 0;
}

/* No controller handles it any more, so `kubectl delete node` would never finish. */
static void remove_etcd_finalizers(const struct setup *s)
{
    static const char patch[] = "--patch={\"metadata\":{\"$deleteFromPrimitiveList/finalizers\":[\"wrangler.cattle.io/"
                                "managed-etcd-controller\"]}}";
    const char *k3s = s->k3s.program, *nodes = host_run(WORDS(k3s, "kubectl", "get", "nodes", "--output=name"));

    for (char **node = text_split(&s->c->arena, nodes, "\n"); *node != NULL; node++)
        host_run(WORDS(k3s, "kubectl", "patch", *node, patch));
}

void k3s_start(struct setup *s)
{
    const bool waits = migration_is_pending(&s->m);
    struct subprocess start = {.words = WORDS("systemctl", "start", "k3s", waits ? "--no-block" : NULL),
                               .timeout_ms = (uint64_t)line_ms(&s->c->line, "wait")};
    struct subprocess stop = {.words = WORDS("systemctl", "stop", "k3s")};

    host_will_start("k3s");
    if (!host_try(&start)) {
        if (!host_can_undo() || !subprocess_run(&s->c->arena, &stop) || may_have_served(s)) {
            host_keep_changes();
            ctl_fail(CTL_ERROR,
                     "orlop runs and has the data, but k3s did not start: %s\nRead `journalctl -u k3s`, and run this "
                     "command again",
                     start.error);
        }
        ctl_fail(CTL_ERROR, "k3s did not start on orlop: %s\nRead `journalctl -u k3s`", start.error);
    }
    host_keep_changes();
    if (!waits && shared_find(s->m.shared.entries, SHARED_OLD_SERVER) != NULL)
        remove_etcd_finalizers(s);
}
