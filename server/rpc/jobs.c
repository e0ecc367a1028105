/* Shares a loop's time between the clients' scans and long responses.
 *
 * Each iteration gives them about LOOP_NS, so that single gets and writes are never far away. What does not fit waits
 * in a fair queue, and a client is charged the time that its slices took. */
#include "server/rpc/caller.h"

enum { LOOP_NS = 2 * 1000 * 1000 };

struct job_state {
    struct rpc_state state;
    struct rpc_job *job;
};

void rpc_job_start(struct rpc_server *s, struct grpc_call *call, struct rpc_job *job)
{
    struct job_state *state = arena_alloc(grpc_call_arena(call), sizeof *state);

    state->state.kind = RPC_STATE_JOB;
    state->job = job;
    job->call = call;
    job->client = grpc_call_client(call);
    job->turn = client_account_key(job->client);
    grpc_call_set_state(call, &state->state);
    list_add_tail(&s->jobs, &job->link);
    runtime_wake(s->o.runtime);
}

void rpc_job_closed(struct rpc_state *state)
{
    struct rpc_job *job = LIST_ENTRY(state, struct job_state, state)->job;

    list_remove(&job->link);
    job->client = NULL;
    if (job->deinit != NULL)
        job->deinit(job);
}

static uint64_t charge_since(struct client_account *client, uint64_t started_ns)
{
    const uint64_t took_ns = runtime_fresh_ns() - started_ns;

    if (client != NULL)
        client_account_add(client, CLIENT_WORK_US, (int64_t)(took_ns / 1000));
    return took_ns;
}

/* A slice may unlink or free its job. Returns the time that it took, or 0 if it had nothing to do. */
static uint64_t run_slice(struct rpc_server *s, struct rpc_job *job, bool *more)
{
    enum { IDLE_NS = 20 * 1000 };
    const struct fair_key turn = job->turn;
    struct client_account *client = job->client;
    uint64_t took_ns = runtime_fresh_ns();
    bool is_busy;

    list_remove(&job->link);
    list_add_tail(&s->jobs, &job->link);
    is_busy = job->slice(job);
    took_ns = charge_since(client, took_ns);
    fair_queue_charge(&s->job_queue, turn, took_ns);
    *more |= is_busy;
    return is_busy || took_ns > IDLE_NS ? took_ns : 0;
}

bool rpc_jobs_step(struct rpc_server *s)
{
    uint64_t spent_ns = 0;
    struct list *first;
    bool more = false;

    s->scanned_ns = 0;
    LIST_EACH_SAFE(it, next, &s->jobs) {
        list_remove(it);
        fair_queue_add(&s->job_queue, LIST_ENTRY(it, struct rpc_job, link)->turn, it);
    }
    while ((first = fair_queue_first(&s->job_queue)) != NULL && spent_ns < LOOP_NS)
        spent_ns += run_slice(s, LIST_ENTRY(first, struct rpc_job, link), &more);
    return more || first != NULL;
}

/* --- reads of ranges ------------------------------------------------------------------------------------------ */

struct range_read { /* while it waits, a job of one slice */
    struct rpc_job job;
    void (*go)(struct grpc_call *call, struct rpc_server *s, void *q);
    void *q;
};

static void read_or_wait(struct grpc_call *call, struct rpc_server *s, void *arg);

static bool read_in_turn(struct rpc_job *job)
{
    struct range_read *r = LIST_ENTRY(job, struct range_read, job);
    struct grpc_call *call = job->call;
    struct rpc_server *s = grpc_call_server_ctx(call);
    const enum status status = rpc_look(s) ? rpc_judge(call, s, (struct bytes){0}) : STATUS_STOPPED;

    list_remove(&job->link);
    grpc_call_set_state(call, NULL);
    if (status != STATUS_OK || grpc_call_finished(call))
        rpc_finish(call, status);
    else if (grpc_call_has_response_room(call))
        r->go(call, s, r->q);
    else
        rpc_read(call, s, true, read_or_wait, r);
    return true;
}

static void read_or_wait(struct grpc_call *call, struct rpc_server *s, void *arg)
{
    struct range_read *r = arg;
    uint64_t started_ns;

    if (s->scanned_ns >= LOOP_NS || fair_queue_first(&s->job_queue) != NULL) {
        rpc_job_start(s, call, &r->job);
        return;
    }
    started_ns = runtime_fresh_ns();
    r->go(call, s, r->q);
    s->scanned_ns += charge_since(grpc_call_client(call), started_ns);
}

void rpc_read_range(struct grpc_call *call, struct rpc_server *s, bool serializable,
                    void (*go)(struct grpc_call *call, struct rpc_server *s, void *q), void *q)
{
    struct range_read *r = arena_alloc(grpc_call_arena(call), sizeof *r);

    *r = (struct range_read){.job.slice = read_in_turn, .go = go, .q = q};
    rpc_read(call, s, serializable, read_or_wait, r);
}
