/* session -- lock and elect: a lease that is renewed as long as this program runs, and a key that
 * goes with it.
 *
 * Whatever ends the wait, the lease is revoked, so that the next one need not wait until it runs
 * out. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "client/ctl/commands.h"
#include "client/ctl/print/print.h"

enum { ELECTION_TTL = 60 };

struct session {
    int64_t lease;
    struct orlop_stream *renewal;
};

static struct session begin(struct ctl *c, int64_t ttl)
{
    const Etcdserverpb__LeaseGrantResponse *m =
        ctl_call(c, orlop_lease_grant(ctl_client(c), ttl, 0), &etcdserverpb__lease_grant_response__descriptor);
    struct session s = {.lease = m->id};

    s.renewal = orlop_open(orlop_lease_keep(ctl_client(c), m->id), NULL, NULL);
    ctl_catch_signals(c);
    return s;
}

/* False: the lease had already expired or been revoked. */
static bool end(struct ctl *c, const struct session *s)
{
    struct orlop_reply *reply;
    bool existed;

    orlop_close(s->renewal);
    reply = orlop_call(orlop_with(orlop_lease_revoke(c->client, s->lease), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    existed = orlop_code(reply) != ORLOP_NOT_FOUND;
    orlop_reply_free(reply);
    return existed;
}

/* Waits for the key that stands for the lock or the lead, and returns it. */
static struct orlop_bytes acquire(struct ctl *c, const struct session *s, struct orlop_request *r, int64_t *revision)
{
    struct orlop_stream *wait = orlop_open(r, NULL, NULL);
    struct orlop_reply *reply = ctl_next(c, c->client, wait, -1);
    const struct orlop_kv *kv;
    size_t count = 0;
    struct bytes key;

    if (reply == NULL) {
        orlop_close(wait);
        end(c, s);
        ctl_fail(CTL_ERROR, "context canceled");
    }
    kv = orlop_kvs(reply, &count);
    if (orlop_code(reply) != ORLOP_OK || count == 0) {
        end(c, s);
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    }
    key = arena_copy(&c->arena, ctl_from(kv->key));
    *revision = kv->create_revision;
    orlop_reply_free(reply);
    orlop_close(wait);
    return ctl_bytes(key);
}

static void print_range(struct ctl *c, const Etcdserverpb__RangeResponse *m)
{
    if (!print_reply(c, &m->base, fields_range)) {
        for (size_t i = 0; i < m->n_kvs; i++)
            print_kv(c, m->kvs[i], true);
    }
    fflush(stdout);
}

/* Prints the key and keeps it until a signal comes, or the lease is lost. */
static void hold(struct ctl *c, const struct session *s, struct orlop_bytes key)
{
    struct orlop_reply *reply;
    bool lost = false;

    print_range(c, ctl_call(c, orlop_get(c->client, key), &etcdserverpb__range_response__descriptor));
    while (!lost && (reply = ctl_next(c, c->client, s->renewal, -1)) != NULL) {
        lost = orlop_code(reply) != ORLOP_OK;
        orlop_reply_free(reply);
    }
    end(c, s);
    if (lost)
        ctl_fail(CTL_ERROR, "session expired");
}

/* --- lock ------------------------------------------------------------------------------------- */

static int run_locked(struct ctl *c, const struct session *s, struct orlop_bytes key, int64_t revision)
{
    char name[1024], number[64], *variables[] = {name, number, NULL};
    int status;

    snprintf(name, sizeof name, "ETCD_LOCK_KEY=%.*s", (int)key.len, (const char *)key.data);
    snprintf(number, sizeof number, "ETCD_LOCK_REV=%" PRId64, revision);
    fflush(stdout);
    status = ctl_run_guarded(c, c->client, s->renewal, c->line.args + 1, variables);
    if (status == CTL_RUN_STOPPED) {
        end(c, s);
        ctl_fail(CTL_ERROR,
                 "the lock was lost, because its lease expired or was revoked; %s was stopped. Check its work, and "
                 "raise --ttl if the cluster was unreachable",
                 c->line.args[1]);
    }
    if (status < 0) {
        fprintf(stderr, "Error: cannot run %s: %s\n", c->line.args[1], strerror(errno));
        status = CTL_ERROR;
    } else if (status > 0) {
        fprintf(stderr, "Error: exit status %d\n", status);
    }
    return status;
}

void ctl_lock(struct ctl *c)
{
    int64_t ttl = line_int(&c->line, "ttl"), revision;
    struct session s;
    struct orlop_bytes key;
    int status;

    if (c->line.arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "lock takes a lock name argument and an optional command to execute");
    s = begin(c, ttl > 0 ? ttl : 60);
    key = acquire(c, &s, orlop_lock(c->client, orlop_str(c->line.args[0]), s.lease), &revision);
    if (c->line.arg_count == 1) {
        hold(c, &s, key);
        return;
    }
    status = run_locked(c, &s, key, revision);
    if (!end(c, &s))
        ctl_fail(status != 0 ? (enum ctl_exit)status : CTL_ERROR,
                 "the lock was lost, possibly before %s ended: its lease expired or was revoked", c->line.args[1]);
    ctl_end(c, status);
}

/* --- elect ------------------------------------------------------------------------------------ */

/* Says who leads, and who comes next. */
static void observe(struct ctl *c)
{
    struct orlop_stream *s;
    struct orlop_reply *reply;

    s = orlop_open(orlop_leader(ctl_client(c), orlop_str(c->line.args[0])), NULL, NULL);
    ctl_catch_signals(c);
    while ((reply = ctl_next(c, c->client, s, -1)) != NULL) {
        struct arena arena = {0};

        print_range(c, ctl_decode(&arena, reply, &etcdserverpb__range_response__descriptor));
        arena_deinit(&arena);
        orlop_reply_free(reply);
    }
    orlop_close(s);
}

void ctl_elect(struct ctl *c)
{
    bool listen = line_has(&c->line, "listen");
    size_t args = c->line.arg_count;
    int64_t revision;
    struct session s;

    if (args != 1 && args != 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "elect takes one election name argument and an optional proposal argument");
    if (args == 2 && listen)
        ctl_fail(CTL_BAD_ARGUMENTS, "proposal given but -l is set");
    if (args == 1 && !listen)
        ctl_fail(CTL_BAD_ARGUMENTS, "no proposal argument but -l not set");
    if (listen) {
        observe(c);
        return;
    }
    s = begin(c, ELECTION_TTL);
    hold(c, &s,
         acquire(c, &s, orlop_campaign(c->client, orlop_str(c->line.args[0]), s.lease, orlop_str(c->line.args[1])),
                 &revision));
}
