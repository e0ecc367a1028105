#include "cmd/orlopctl/k3s/k3s.h"

#include "admin/conditions/condition.h"
#include "base/encoding/printable.h"
#include "base/json/write.h"
#include "cmd/orlopctl/host/install.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/gateway.h"
#include "cmd/orlopctl/k3s/k3s_common.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_token.h"
#include "cmd/orlopctl/k3s/migration.h"
#include "server/dir/layout.h"

enum { TOKEN_BYTES = 24 };

const char *k3s_agent_message(struct ctl *c, const struct k3s *k)
{
    const struct condition agent = {local_exists(local_path(c, K3S_UNIT_DROP_IN)) ? CONDITION_K3S_AGENT
                                                                                  : CONDITION_K3S_AGENT_FIRST,
                                    .facts = {.path = local_path(c, K3S_DROP_IN), .other = k->server_unit}};

    return condition_message(&c->arena, &agent, &installation_by_init);
}

static void refuse_endpoint(const struct setup *s, const struct k3s *k)
{
    const char *endpoint = variables_get(&k->settings, "datastore-endpoint");

    if (!k3s_is_on(k, "datastore-endpoint"))
        return;
    if (!s->founds || !s->is_new || line_given(&s->c->line, "recover"))
        ctl_fail(CTL_ERROR, "k3s has a datastore-endpoint of its own. Stop k3s, remove all its datastore-* settings, "
                            "and repeat this command");
    if (text_after(endpoint, "http://") == NULL && text_after(endpoint, "https://") == NULL)
        ctl_fail(CTL_ERROR,
                 "k3s has a datastore-endpoint of its own. Import its data with `orloputl import`, and pass the "
                 "result to `orlopctl init --k3s --from`. See docs/migrate/from-k3s.md#migrate-by-hand");
    ctl_fail(CTL_ERROR,
             "k3s has a datastore-endpoint of its own. To move its data into the new cluster:\n"
             "  1. Run `systemctl stop k3s` on every server.\n"
             "  2. If that orlop or etcd has several members, or runs on another host, save its data with\n"
             "     `orlopctl --endpoints LEADER-URL snapshot save FILE`. Then stop it, and disable its service.\n"
             "  3. Remove the datastore-* settings from k3s's configuration, unit and K3S_ variables. Do not start "
             "k3s.\n"
             "  4. Run `orlopctl init --k3s --from SOURCE`, with the snapshot or the only member's data directory.\n"
             "See docs/migrate/k3s-endpoint.md");
}

/* etcd-arg can put both parts of etcd's data on other disks. */
static void check_embedded_etcd(const struct setup *s, const struct k3s *k)
{
    const char *data_dir = k3s_argument(k, "etcd-arg", "data-dir");
    const char *wal_dir = k->etcd_wal_dir ?: ctl_text(s->c, "%s/" DIR_WAL_PATH, k->source ?: "");

    if (k->uses_etcd && !local_exists(wal_dir))
        ctl_fail(CTL_ERROR,
                 "k3s's etcd has a database in %s, but its WAL %s is missing. Mount that disk, or correct `etcd-arg: "
                 "wal-dir`",
                 k->source, wal_dir);
    if (s->is_new && data_dir != NULL && !k3s_brings_data(k) && local_exists(k3s_path(s->c, k, data_dir)))
        ctl_fail(CTL_ERROR,
                 "k3s's etcd has its data in %s, by `etcd-arg: data-dir`. To migrate it, follow "
                 "docs/migrate/from-k3s.md#migrate-by-hand. If you do not need it, remove that setting",
                 data_dir);
}

/* For a cluster that was founded without --k3s, and that k3s may have used as its own datastore-endpoint. */
static const char *token_of_present_data(const struct setup *s, const struct k3s *k)
{
    const char *token = k3s_token_for(&s->m, k, store_require_keys(s->c, s->old, K3S_BOOTSTRAP));

    if (token == NULL)
        ctl_fail(CTL_ERROR,
                 "k3s has run on this host, but its token opens no data in this cluster. Load k3s's data with "
                 "`orlopctl restore --whole-cluster SOURCE`, which replaces all keys, and repeat this command. To "
                 "start over, move %s away",
                 k->server_dir);
    return token;
}

static void check_data_and_token(struct setup *s, const struct k3s *k)
{
    const char *token = s->m.shared.k3s_token;
    const char *own = *k->used_token != '\0' ? k->used_token : k->given_token;

    if (k->agent_unit != NULL && !k3s_has_server(k))
        ctl_fail(CTL_ERROR, "%s", k3s_agent_message(s->c, k));
    refuse_endpoint(s, k);
    if (k->refusal != NULL)
        ctl_fail(CTL_ERROR,
                 "cannot configure this k3s: %s. Change that, or pass --k3s=false and follow "
                 "docs/migrate/k3s-other-sources.md#a-k3s-that-init-refuses",
                 k->refusal);
    check_embedded_etcd(s, k);
    if (k->external != NULL && k->db != NULL)
        ctl_fail(CTL_ERROR,
                 "k3s has a datastore of its own in %s. If its data is in %s, stop k3s and move that directory away; "
                 "otherwise leave out --from",
                 k->db, k->external);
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
    if (!s->is_new && !k3s_brings_data(k) && k->has_run) {
        shared_set(&s->m.shared, SHARED_K3S_TOKEN, token_of_present_data(s, k));
        return;
    }
    if (!k3s_brings_data(k) && k->has_run)
        ctl_fail(
            CTL_ERROR,
            "k3s has run on this host, but %s has no datastore, so a new cluster would be empty. Use `orlopctl join` "
            "if its cluster runs, and `orlopctl init --recover` if it is lost. If k3s had a datastore-endpoint, pass "
            "that store's data with --from. To start over, move that directory away",
            k->server_dir);
    if (!k3s_brings_data(k) && k->trace != NULL)
        ctl_fail(
            CTL_ERROR,
            "a k3s server has written %s, but %s has no data, so a new cluster would be empty. Mount k3s's disk, or "
            "correct its data-dir. To start over, move that file away",
            k->trace, k->server_dir);
    if (k3s_brings_data(k) && *own == '\0')
        ctl_fail(CTL_ERROR, "%s/token is missing, and k3s cannot read its data without it; put it back", k->server_dir);
    shared_set(&s->m.shared, SHARED_K3S_TOKEN, *own != '\0' ? own : issue_secret(&s->c->arena, TOKEN_BYTES));
}

static bool replaces_namesake(const struct setup *s)
{
    const char *list = s->founds ? s->m.shared.predecessors : s->m.shared.members;

    return strstr(ctl_text(s->c, ",%s", list), ctl_text(s->c, ",%s=", s->m.name)) != NULL;
}

void k3s_check(struct setup *s, const struct k3s *k)
{
    check_data_and_token(s, k);
    if (k->db != NULL)
        k3s_check_mounts(s, k);
    if (k->keeps_token_file && !k3s_same_password(k->given_token, s->m.shared.k3s_token))
        ctl_fail(CTL_ERROR,
                 "k3s's own token-file overrides orlop's settings, and lacks the cluster's token; remove that flag");
    if (k->keeps_token_file)
        setup_note(s, "k3s keeps its own token-file. Update it yourself after `k3s token rotate`.");
    if (k3s_token_is_overridden(k, s->m.shared.k3s_token))
        setup_note(s, ctl_text(s->c, "%s.",
                               condition_message(&s->c->arena, &(struct condition){.id = CONDITION_K3S_TOKEN_IGNORED},
                                                 &installation_by_init)));
    if (s->is_new && replaces_namesake(s) && !local_exists(local_path(s->c, "/etc/rancher/node/password")))
        setup_note(
            s, ctl_text(s->c,
                        "k3s refuses a new host with an old node's name until you run `kubectl --namespace kube-system "
                        "delete secret %s.node-password.k3s`.",
                        s->m.name));
    if (s->is_new || !local_exists(local_path(s->c, K3S_UNIT_DROP_IN)))
        k3s_carry_settings(s, k);
}

void k3s_append_setting(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "%s: ", name);
    if ((*value != '/' && text_after(value, "https://") == NULL && strcmp(value, "true") != 0) ||
        strchr(value, ' ') != NULL || !printable_is(bytes_str(value), "") || value[strlen(value) - 1] == ':')
        json_write_styled(out, NULL, bytes_str(value), JSON_STYLE_TERMINAL);
    else
        buf_append_str(out, value);
    buf_append_byte(out, '\n');
}

static const char *server_path(const struct setup *s, const struct k3s *k, const char *name)
{
    return ctl_text(s->c, "%s/%s", k->server_dir, name);
}

/* The user may have narrowed the listeners. */
static const char *own_address(struct ctl *c, const struct managed *m)
{
    const char *urls = managed_expand(m->arena, variables_get(&m->settings, "ETCD_LISTEN_CLIENT_URLS"), m->address);

    return strcmp(urls, managed_url(m->arena, m->address, MANAGED_CLIENT_PORT)) == 0 ? m->address
                                                                                     : local_own_address(c, m);
}

const char *k3s_drop_in(struct ctl *c, const struct managed *m, const struct k3s *k3s, const char *token_file)
{
    struct buf out = {0};

    buf_append_str(&out, "# Written by orlopctl, and again before each start of k3s.\n");
    k3s_append_setting(&out, "datastore-endpoint",
                       gateway_runs(c) ? GATEWAY_URL : members_endpoints(m, own_address(c, m)));
    k3s_append_setting(&out, "datastore-cafile", managed_path(m, "client-ca.crt"));
    k3s_append_setting(&out, "datastore-certfile", managed_path(m, "k3s.crt"));
    k3s_append_setting(&out, "datastore-keyfile", managed_path(m, "k3s.key"));
    k3s_append_setting(&out, "token-file", managed_path(m, token_file));
    if (k3s_is_on(k3s, "server"))
        k3s_append_setting(&out, "server", "");
    return arena_take_text(&c->arena, &out);
}

/* k3s does not want orlop.service: its automatic restarts would start a member that an operator has stopped. */
void k3s_configure_unit(struct setup *s)
{
    const char *orlopctl = s->has_systemd ? ctl_text(s->c, "%s/orlopctl", install_dir(s->c)) : "orlopctl";

    if (s->has_systemd)
        gateway_configure_unit(s);
    host_write(&s->changes, local_path(s->c, K3S_UNIT_DROP_IN),
               ctl_text(s->c,
                        "# Written by orlopctl.\n[Unit]\nAfter=orlop.service\n%s"
                        "[Service]\nEnvironmentFile=-" K3S_ELECTIONS_VARIABLES "\n"
                        "ExecStartPre=%s k3s-prepare\nExecStartPost=-%s k3s-prepare --started\n",
                        s->has_systemd ? "Wants=" GATEWAY_UNIT ".service\nAfter=" GATEWAY_UNIT ".service\n" : "",
                        orlopctl, orlopctl),
               0644);
}

void k3s_configure(struct setup *s, const struct k3s *k)
{
    host_write(&s->changes, local_path(s->c, K3S_DROP_IN), k3s_drop_in(s->c, &s->m, k, "k3s-token"), 0644);
    k3s_configure_unit(s);
    if (k->db != NULL)
        host_move(&s->changes, k->db, server_path(s, k, K3S_DB_KEPT));
}

/* The user may have edited K3S_COMMON_FILE. k3s does not read it under its new name. */
void k3s_unconfigure(struct setup *s)
{
    static const char *const files[] = {K3S_DROP_IN, K3S_UNIT_DROP_IN, K3S_AGENT_TOKEN_FILE, K3S_FIRST_START_FILE,
                                        K3S_KEYS_FILE};

    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        host_remove(&s->changes, local_path(s->c, files[i]));
    host_set_aside(&s->changes, local_path(s->c, K3S_COMMON_FILE));
    k3s_elections_remove(s);
}

/* `k3s kubectl` obeys KUBECONFIG, which may name another cluster. */
static void patch_all(const struct setup *s, const struct k3s *k, const char *kind, const char *type, const char *patch)
{
    const char *k3s = k->program, *config = server_path(s, k, "cred/admin.kubeconfig");
    struct subprocess list = {.words = WORDS(k3s, "kubectl", "--kubeconfig", config, "get", kind, "--output=name")};
    const char *why = host_try(&list) || strstr(list.error, "have a resource type") != NULL ? NULL : list.error;

    for (char **name = text_split(&s->c->arena, list.out, "\n"); *name != NULL; name++) {
        struct subprocess p = {
            .words = WORDS(k3s, "kubectl", "--kubeconfig", config, "patch", *name, "--type", type, "--patch", patch)};

        why = host_try(&p) ? why : p.error;
    }
    if (why != NULL)
        fprintf(stderr,
                "Warning: cannot remove the finalizer of k3s's etcd from its %s: %s\n`orlopctl join` tries again.\n",
                kind, why);
}

/* No controller handles them any more, so a deletion would never finish. */
static void remove_etcd_finalizers(const struct setup *s, const struct k3s *k)
{
    patch_all(
        s, k, "nodes", "strategic",
        "{\"metadata\":{\"$deleteFromPrimitiveList/finalizers\":[\"wrangler.cattle.io/managed-etcd-controller\"]}}");
    patch_all(s, k, "etcdsnapshotfiles", "merge", "{\"metadata\":{\"finalizers\":null}}");
}

const char *k3s_start(struct setup *s, const struct k3s *k)
{
    const bool waits = migration_is_pending(&s->m);
    struct subprocess start = {.words = WORDS("systemctl", "start", "k3s", waits ? "--no-block" : NULL),
                               .timeout_ms = (uint64_t)line_ms(&s->c->line, "wait")};

    if (!host_try(&start))
        return start.error;
    if (!waits && shared_find(s->m.shared.entries, SHARED_OLD_SERVER) != NULL)
        remove_etcd_finalizers(s, k);
    return NULL;
}
