/* orlopctl leave --hand-back: today's data as a snapshot for k3s's embedded etcd.
 *
 * The snapshot is complete before anything stops, so a failure leaves the cluster as it was. */
#include "cmd/orlopctl/k3s/hand_back.h"

#include <stdlib.h>

#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/store.h"
#include "cmd/orlopctl/k3s/api_servers.h"
#include "cmd/orlopctl/k3s/k3s_elections.h"
#include "cmd/orlopctl/k3s/k3s_token.h"

#define LOST_WRITES "its later writes would be lost"

enum { FIRST_MINOR_WITH_ETCD_3_6 = 34 };

const char *hand_back_path(const struct setup *s, const struct k3s *k, const char *name)
{
    return ctl_text(s->c, "%s/from-orlop%s", k->server_dir, name);
}

static const char *fitting_token(struct setup *s, const struct k3s *k)
{
    const char *keys = store_require_keys(s->c, &s->m, K3S_BOOTSTRAP), *token = k3s_token_for(&s->m, k, keys);

    if (*keys == '\0')
        ctl_fail(CTL_ERROR,
                 "the cluster has no key below " K3S_BOOTSTRAP ", so k3s has never used it; leave with --force");
    if (token == NULL)
        ctl_fail(CTL_ERROR,
                 "no known server token opens k3s's data; first run `orlopctl settings set --k3s-token-file FILE`");
    return token;
}

/* An etcd also reads the data of the release before it. */
const char *hand_back_etcd_version(const struct setup *s, const struct k3s *k)
{
    struct subprocess p = {.words = WORDS(local_path(s->c, k->program ?: ""), "--version")};
    const char *minor;

    if (line_given(&s->c->line, "etcd-version"))
        return line_text(&s->c->line, "etcd-version");
    minor = k->program != NULL && subprocess_run(&s->c->arena, &p) ? strstr(p.out, " v1.") : NULL;
    if (minor == NULL)
        ctl_fail(CTL_ERROR,
                 "cannot ask k3s for its version; pass --etcd-version 3.5 up to k3s 1.33, or 3.6 for a later one");
    return strtol(minor + strlen(" v1."), NULL, 10) >= FIRST_MINOR_WITH_ETCD_3_6 ? "3.6" : "3.5";
}

/* After a linearizable read, this member has applied every acknowledged write. */
static void save_current_snapshot(struct setup *s, const char *path)
{
    struct ctl *c = s->c;
    struct orlop_client *client = members_client(c, &s->m, managed_url(&c->arena, s->m.address, MANAGED_CLIENT_PORT));
    struct orlop_stream *stream;
    struct orlop_reply *reply;

    ctl_call(c, orlop_get(client, orlop_str(K3S_BOOTSTRAP)), &etcdserverpb__range_response__descriptor);
    stream = orlop_open(orlop_snapshot(client), NULL, NULL);
    reply = orlop_snapshot_save(stream, path);
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "cannot save a snapshot to %s: %s", path, ctl_note_error(orlop_text(reply)));
    orlop_reply_free(reply);
    orlop_close(stream);
}

void hand_back_stage_snapshot(struct setup *s, const struct k3s *k)
{
    struct orloputl u = host_orloputl();
    const char *work = hand_back_path(s, k, ".part");
    const char *saved = hand_back_path(s, k, ".part/saved.db"), *data = hand_back_path(s, k, ".part/data");

    api_servers_await_none(s, LOST_WRITES);
    host_stage(work);
    local_write(hand_back_path(s, k, ".part/out/token"), fitting_token(s, k), 0600);
    save_current_snapshot(s, saved);
    host_require(&u, orloputl_run(&u, WORDS("snapshot", "restore", "--data-dir", data, "--", saved)));
    local_remove(saved);
    host_require(
        &u, orloputl_run(&u, WORDS("export", "--data-dir", data, "--disable-auth", "--etcd-version",
                                   hand_back_etcd_version(s, k), "--", hand_back_path(s, k, ".part/out/snapshot.db"))));
    api_servers_require_none(s, LOST_WRITES);
    host_install(&s->changes, hand_back_path(s, k, ".part/out"), hand_back_path(s, k, ""));
    host_remove(&s->changes, work);
}

void hand_back_check(struct setup *s, const struct k3s *k)
{
    if (s->has_systemd && host_is_active(s->c, "k3s"))
        ctl_fail(CTL_ERROR, "k3s still runs on this host; run `systemctl stop k3s` on every server first");
    (void)fitting_token(s, k);
}

/* With etcd-s3, k3s would look for the file in its bucket. A shell lacks the unit's data-dir. */
static const char *reset_command(const struct setup *s, const struct k3s *k)
{
    struct arena *a = &s->c->arena;
    const char *dir = variables_get(&k->settings, "data-dir");

    return text_printf(
        a, "k3s server --cluster-reset --cluster-reset-restore-path=%s --token-file=%s --etcd-s3=false%s",
        shell_word(a, hand_back_path(s, k, "/snapshot.db")), shell_word(a, hand_back_path(s, k, "/token")),
        *dir == '\0' ? "" : text_printf(a, " --data-dir=%s", shell_word(a, dir)));
}

/* The steps are kept beside the snapshot, so that they outlive the terminal. */
void hand_back_stage_steps(struct setup *s, const struct k3s *k, const char *way_back)
{
    const char *steps = ctl_text(
        s->c,
        "Do not start k3s before step 2 has succeeded: it would create an empty cluster.\n"
        "  1. %s run `orlopctl leave --force`.\n"
        "  2. Here, remove any `server`%s from k3s's settings. Then run this, with the flags and K3S_ variables "
        "of k3s's unit:\n\n"
        "       %s\n\n"
        "  3. If k3s's settings have a token, make it that one. Run `systemctl enable --now k3s`.\n"
        "  4. On each other server, delete " K3S_DROP_IN ".\n"
        "     Set `server: https://%s:6443` and that token, and run `systemctl enable --now k3s`.\n"
        "For more than 2 GiB of data, each server needs the etcd-arg quota-backend-bytes.\n\n"
        "If step 2 fails, you can return to orlop. On every server, move k3s's server/db away if it exists, move "
        "back what\n"
        "`leave` has set aside, and run `init`, which waits for the other servers:\n\n%s  orlopctl init --k3s\n",
        s->has_systemd ? "On every other server," : "On every server, stop the member and",
        k->etcd_wal_dir != NULL ? " and the etcd-arg wal-dir, which has an outdated WAL," : "", reset_command(s, k),
        managed_host(&s->c->arena, s->m.address), way_back);

    local_write(hand_back_path(s, k, ".part/out/steps.txt"), steps, 0600);
    host_remove(&s->changes, local_path(s->c, K3S_DROP_IN));
    k3s_elections_remove(s);
}

/* Once k3s has its own datastore again, the steps would replace newer data. */
bool hand_back_is_done(const struct setup *s, const struct k3s *k)
{
    return local_exists(hand_back_path(s, k, "/steps.txt")) && k->db == NULL;
}

void hand_back_print_steps(const struct setup *s, const struct k3s *k)
{
    const char *path = hand_back_path(s, k, "/steps.txt");

    printf("The remaining steps are in %s.\n%s", path, whole_file_text(&s->c->arena, path) ?: "");
}
