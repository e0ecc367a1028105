/* snapshot -- a member's data as a file of etcd's. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cli/progress.h"
#include "base/min.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/output.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/probe.h"

enum { CATCH_UP_MS_MAX = 5000 };

/* Takes the pieces; returns the version of the server, if it said one. */
static const char *receive(struct ctl *c, struct orlop_stream *s, const struct output *o, uint64_t *bytes)
{
    const char *version = "";
    struct progress progress = {.what = "saving"};
    struct orlop_reply *reply;
    struct arena arena = {0};

    while ((reply = orlop_next(s, -1)) != NULL) {
        const Etcdserverpb__SnapshotResponse *m;
        double total;

        if (orlop_code(reply) != ORLOP_OK) {
            progress_end(&progress);
            output_abandon(o);
            ctl_fail(CTL_INTERRUPTED, "%s", orlop_text(reply));
        }
        m = ctl_decode(&arena, reply, &etcdserverpb__snapshot_response__descriptor);
        output_write(o, pb_bytes(m->blob));
        *bytes += m->blob.len;
        total = (double)*bytes + (double)m->remaining_bytes;
        if (*m->version != '\0' && *version == '\0')
            version = (const char *)arena_copy(&c->arena, bytes_of(m->version, strlen(m->version) + 1)).data;
        progress_show(&progress, print_size(&arena, (uint64_t)total), (double)*bytes / (total + 1));
        orlop_reply_free(reply);
        arena_reset(&arena);
    }
    progress_end(&progress);
    arena_deinit(&arena);
    return version;
}

/* The snapshot is saved all the same: it may be the best copy. */
static void warn_of_corrupt_alarm(struct ctl *c)
{
    const char *why;
    const Etcdserverpb__StatusResponse *m =
        ctl_try(c, orlop_status(ctl_client(c)), &etcdserverpb__status_response__descriptor, &why);

    if (m == NULL)
        fprintf(stderr, "Warning: cannot check for a CORRUPT alarm: %s\n", why);
    for (size_t i = 0; m != NULL && i < m->n_errors; i++)
        if (strstr(m->errors[i], "alarm:CORRUPT") != NULL)
            fprintf(stderr,
                    "Warning: the members' data differs (%s), and this snapshot is from member %" PRIu64
                    ". Run `orlopctl doctor` before you rely on it.\n",
                    m->errors[i], m->header->member_id);
}

/* After a linearizable read, the member has every acknowledged write. Returns why it failed, or NULL. Without a quorum
 * the read times out, so it leaves most of the time for the download. */
static const char *catch_up(struct ctl *c)
{
    struct orlop_request *r = orlop_with(orlop_get(ctl_client(c), orlop_str("health")), ORLOP_COUNT_ONLY, 1);
    const int64_t timeout_ms = (int64_t)min_u64((uint64_t)ctl_timeout_ms(c) / 3 + 1, CATCH_UP_MS_MAX);
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, timeout_ms));
    const char *why = orlop_code(reply) == ORLOP_OK ? NULL : ctl_text(c, "%s", orlop_text(reply));

    orlop_reply_free(reply);
    return why;
}

/* A read that times out does not say why. */
static bool is_disk_full(struct ctl *c, const char *endpoint)
{
    struct probe p = {.endpoint = endpoint};

    probe_status(c, &p, 1);
    if (p.status != NULL)
        probe_report(c, &p);
    return p.report != NULL && p.report->disk_full == 1;
}

static struct orlop_stream *open_snapshot(struct ctl *c, int64_t deadline_ms)
{
    struct orlop_request *r = orlop_with(orlop_snapshot(ctl_client(c)), ORLOP_SERIALIZABLE, 1); /* see catch_up() */
    const int64_t left_ms = deadline_ms - ctl_now_ms();

    if (deadline_ms != 0)
        orlop_with(r, ORLOP_TIMEOUT_MS, left_ms > 0 ? left_ms : 1);
    return orlop_open(r, NULL, NULL);
}

void ctl_snapshot_save_until(struct ctl *c, int64_t deadline_ms)
{
    const char **endpoints = ctl_endpoints(c), *version, *why_stale;
    struct orlop_stream *s;
    struct output o;
    uint64_t bytes = 0;

    if (c->line.arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "snapshot save expects one argument <filename>");
    if (endpoints[0] != NULL && endpoints[1] != NULL)
        ctl_fail(CTL_INTERRUPTED, "snapshot must be requested to one selected node, not multiple: use --endpoints");
    output_open(c, c->line.args[0], &o);
    why_stale = catch_up(c);
    s = open_snapshot(c, deadline_ms);
    version = receive(c, s, &o, &bytes);
    orlop_close(s);
    /* Whole pages, and the SHA-256 of them. */
    if (bytes % 512 != 32) {
        output_abandon(&o);
        ctl_fail(CTL_INTERRUPTED, "the snapshot is incomplete: received %llu bytes and no checksum; try again",
                 (unsigned long long)bytes);
    }
    output_commit(&o);
    fprintf(output_messages(&o), "Snapshot saved at %s\n", print_name(c, o.path));
    if (*version != '\0')
        fprintf(output_messages(&o), "Server version %s\n", version);
    if (why_stale != NULL)
        fprintf(stderr,
                "Warning: this snapshot may lack recent writes, because the member could not confirm that it is up to "
                "date (%s). %sIf other members have a quorum, save from one of them.\n",
                why_stale, is_disk_full(c, endpoints[0]) ? "Its disk is full, so it may be far behind. " : "");
    warn_of_corrupt_alarm(c);
}

/* As in etcdctl, the default timeout does not limit the download. */
void ctl_snapshot_save(struct ctl *c)
{
    const bool is_limited = line_given(&c->line, "command-timeout") && ctl_timeout_ms(c) > 0;

    ctl_snapshot_save_until(c, is_limited ? ctl_now_ms() + ctl_timeout_ms(c) : 0);
}
