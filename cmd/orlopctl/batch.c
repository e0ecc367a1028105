#include "cmd/orlopctl/batch.h"

#include <inttypes.h>

#include "base/mem.h"
#include "cmd/orlopctl/fail.h"
#include "proto/reason.h"

enum { BATCH_BYTES = 1024 * 1024 /* servers accept 1.5 MiB */, CHANGE_BYTES = 64, OPS_MAX = 100000 };

size_t batch_ops_max(const struct line *l)
{
    int64_t max = line_int(l, "max-txn-ops");

    if (max <= 0 || max > OPS_MAX)
        ctl_fail(CTL_BAD_ARGUMENTS, "--max-txn-ops must be between 1 and %d", OPS_MAX);
    return (size_t)max;
}

static _Noreturn void fail(const struct batch *b, const struct batch_change *changes, size_t count, const char *why)
{
    const char *where = "";

    if (changes[0].line != 0)
        where = count == 1
                    ? ctl_text(b->c, ", line %" PRIu64, changes[0].line)
                    : ctl_text(b->c, ", lines %" PRIu64 " to %" PRIu64, changes[0].line, changes[count - 1].line);
    ctl_fail(CTL_ERROR, "%s%s: %s (%" PRIu64 " keys were written before)", b->refused, where, why, b->done);
}

/* A quota does not credit the deletes of the same transaction. */
static bool may_pass_in_parts(const struct batch_change *changes, size_t count, const struct orlop_reply *reply)
{
    if (reason_of(orlop_text(reply)) == REASON_REQUEST_TOO_LARGE)
        return count > 1 && changes[0].line != 0;
    return changes[0].deletes && !changes[count - 1].deletes && reason_of(orlop_text(reply)) == REASON_PREFIX_FULL;
}

/* --- leases ----------------------------------------------------------------------------------- */

static struct old_lease *old_leases(struct batch *b, const struct batch_change *changes, size_t count)
{
    struct old_lease *olds = arena_alloc(&b->arena, count * sizeof *olds);

    for (size_t i = 0; i < count; i++)
        olds[i] = changes[i].lease;
    return olds;
}

/* Grants the leases that the changes need, and removes those that get none. Returns how many are left. */
static size_t remove_expired(struct batch *b, struct batch_change *changes, size_t count)
{
    size_t kept = 0;

    if (b->leases == NULL)
        return count;
    leases_prepare(b->leases, old_leases(b, changes, count), count);
    for (size_t i = 0; i < count; i++) {
        const struct old_lease *old = &changes[i].lease;

        if (old->id == 0 || leases_id_for(b->leases, old) != 0 || leases_fate(b->leases, old) == LEASE_DROPPED)
            changes[kept++] = changes[i];
    }
    b->expired += count - kept;
    return kept;
}

static bool has_lease_ended(struct batch *b, const struct batch_change *changes, size_t count,
                            const struct orlop_reply *reply)
{
    return reason_of(orlop_text(reply)) == REASON_LEASE_NOT_FOUND && b->leases != NULL &&
           leases_check_again(b->leases, old_leases(b, changes, count), count);
}

/* The server does not say which permission is missing. */
static const char *explain_refusal(const struct batch *b, const struct batch_change *changes, size_t count,
                                   const struct orlop_reply *reply)
{
    if (reason_of(orlop_text(reply)) != REASON_PERMISSION_DENIED || b->leases == NULL)
        return ctl_note_error(orlop_text(reply));
    for (size_t i = 0; i < count; i++)
        if (leases_fate(b->leases, &changes[i].lease) == LEASE_RUNS)
            return ctl_text(b->c,
                            "%s. Keys return on their leases, so you need write permission for these keys and for all "
                            "others on those leases. Log in as a user who has it, or pass --skip-leased",
                            orlop_text(reply));
    return orlop_text(reply);
}

/* --- reading ---------------------------------------------------------------------------------- */

struct reading {
    struct batch *b;
    struct batch_change *changes;
    size_t kept;
};

static void read_keys(struct reading *r, size_t count, lookup_fn *each)
{
    struct batch *b = r->b;
    struct bytes *keys = arena_alloc(&b->arena, count * sizeof *keys);
    const char *why;

    if (b->lookup.c == NULL)
        b->lookup = (struct lookup){.c = b->c, .client = b->to, .ops_max = b->ops_max, .omits_values = !b->preview};
    for (size_t i = 0; i < count; i++)
        keys[i] = r->changes[i].key;
    why = lookup_keys(&b->lookup, keys, count, each, r);
    if (why != NULL && b->preview != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
    if (why != NULL)
        fail(b, r->changes, count, why);
}

static void test_guard(void *ctx, size_t index, const struct orlop_kv *now)
{
    struct reading *r = ctx;
    const struct batch_change *change = &r->changes[index];

    if (change->guard == BATCH_ANY || change->guard == (now == NULL ? 0 : now->mod_revision))
        r->changes[r->kept++] = *change;
    else
        r->b->left(r->b->ctx, change->key);
}

/* Reports and removes the changes whose guards would fail. Returns how many are left. */
static size_t remove_conflicts(struct batch *b, struct batch_change *changes, size_t count)
{
    struct reading r = {.b = b, .changes = changes};

    read_keys(&r, count, test_guard);
    b->reads_first = r.kept < count;
    return r.kept;
}

static void preview_one(void *ctx, size_t index, const struct orlop_kv *now)
{
    const struct reading *r = ctx;

    r->b->preview(r->b->ctx, &r->changes[index], now);
}

static void preview_all(struct batch *b)
{
    if (b->leases != NULL)
        leases_look_up(b->leases, old_leases(b, b->changes, b->count), b->count);
    read_keys(&(struct reading){.b = b, .changes = b->changes}, b->count, preview_one);
}

/* --- writing ---------------------------------------------------------------------------------- */

static struct orlop_request *request_of(const struct batch *b, const struct batch_change *change)
{
    const struct orlop_bytes key = ctl_bytes(change->key);

    if (change->deletes)
        return orlop_delete(b->to, key);
    return orlop_with(orlop_put(b->to, key, ctl_bytes(change->value)), ORLOP_LEASE,
                      b->leases == NULL ? 0 : leases_id_for(b->leases, &change->lease));
}

enum outcome { WRITTEN, GUARD_HAS_FAILED, NEEDS_SPLIT, LEASE_HAS_ENDED };

/* Commits these changes in one transaction. */
static enum outcome write_some(struct batch *b, const struct batch_change *changes, size_t count)
{
    struct orlop_request *txn = orlop_txn(b->to);
    struct orlop_reply *reply;
    enum outcome outcome = NEEDS_SPLIT;

    for (size_t i = 0; i < count; i++) {
        struct orlop_bytes key = ctl_bytes(changes[i].key), none = {0};

        if (changes[i].guard != BATCH_ANY)
            orlop_txn_if(txn, key, none, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL, changes[i].guard);
        orlop_txn_then(txn, request_of(b, &changes[i]));
    }
    reply = orlop_call(orlop_with(txn, ORLOP_TIMEOUT_MS, ctl_timeout_ms(b->c)));
    if (orlop_code(reply) == ORLOP_OK)
        outcome = orlop_succeeded(reply) ? WRITTEN : GUARD_HAS_FAILED;
    else if (has_lease_ended(b, changes, count, reply))
        outcome = LEASE_HAS_ENDED;
    else if (!may_pass_in_parts(changes, count, reply))
        fail(b, changes, count, explain_refusal(b, changes, count, reply));
    orlop_reply_free(reply);
    return outcome;
}

/* A transaction without conditions never runs its else branch, but the server checks its size all the same. */
void batch_rehearse(const struct batch *b, const struct batch_change *put)
{
    struct orlop_request *txn =
        orlop_txn_else(orlop_txn(b->to), orlop_put(b->to, ctl_bytes(put->key), ctl_bytes(put->value)));
    struct orlop_reply *reply = orlop_call(orlop_with(txn, ORLOP_TIMEOUT_MS, ctl_timeout_ms(b->c)));

    if (reason_of(orlop_text(reply)) == REASON_REQUEST_TOO_LARGE)
        fail(b, put, 1, orlop_text(reply));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s: %s (no keys were written)", b->refused, ctl_note_error(orlop_text(reply)));
    orlop_reply_free(reply);
}

static void write_all(struct batch *b, struct batch_change *changes, size_t count)
{
    enum outcome outcome;
    size_t kept;

    do {
        count = remove_expired(b, changes, count);
        outcome = count == 0 ? WRITTEN : write_some(b, changes, count);
    } while (outcome == LEASE_HAS_ENDED);
    if (outcome == WRITTEN) {
        b->done += count;
        for (size_t i = 0; i < count; i++)
            b->dropped += changes[i].lease.id != 0 && leases_id_for(b->leases, &changes[i].lease) == 0;
    } else if (count == 1) {
        b->left(b->ctx, changes[0].key);
    } else if (outcome == GUARD_HAS_FAILED && (kept = remove_conflicts(b, changes, count)) < count) {
        write_all(b, changes, kept);
    } else { /* also if a key has come and gone before it was read */
        write_all(b, changes, count / 2);
        write_all(b, changes + count / 2, count - count / 2);
    }
}

void batch_flush(struct batch *b)
{
    if (b->count > 0 && b->preview != NULL)
        preview_all(b);
    else if (b->count > 0)
        write_all(b, b->changes, b->reads_first ? remove_conflicts(b, b->changes, b->count) : b->count);
    b->highest_key = (struct bytes){0};
    b->count = b->bytes = 0;
    arena_reset(&b->arena);
}

/* No transaction may write a key twice. Keys usually come in order, and then need no search. */
static bool has(const struct batch *b, struct bytes key)
{
    if (bytes_cmp(key, b->highest_key) > 0)
        return false;
    for (size_t i = 0; i < b->count; i++) {
        if (bytes_eq(b->changes[i].key, key))
            return true;
    }
    return false;
}

void batch_add(struct batch *b, const struct batch_change *change)
{
    size_t bytes = 2 * change->key.len + change->value.len + CHANGE_BYTES;

    if (b->changes == NULL)
        b->changes = mem_alloc(b->ops_max * sizeof *b->changes);
    if (b->count == b->ops_max || b->bytes + bytes > BATCH_BYTES || has(b, change->key))
        batch_flush(b);
    b->changes[b->count] = *change;
    b->changes[b->count].key = arena_copy(&b->arena, change->key);
    if (bytes_cmp(change->key, b->highest_key) > 0)
        b->highest_key = b->changes[b->count].key;
    b->changes[b->count++].value = arena_copy(&b->arena, change->value);
    b->bytes += bytes;
}

void batch_deinit(struct batch *b)
{
    mem_free(b->changes);
    arena_deinit(&b->arena);
}
