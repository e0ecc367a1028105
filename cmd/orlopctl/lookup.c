#include "cmd/orlopctl/lookup.h"

#include "base/encoding/printable.h"
#include "base/min.h"
#include "cmd/orlopctl/fail.h"

enum {
    FIRST_VALUES = 16,              /* their size is not known yet */
    RESPONSE_BYTES_WANTED = 2 << 20 /* well within a command's timeout on a slow link */
};

static struct orlop_reply *read_some(const struct lookup *l, const struct bytes *keys, size_t count)
{
    struct orlop_request *txn = orlop_txn(l->client);

    for (size_t i = 0; i < count; i++)
        orlop_txn_then(txn, orlop_with(orlop_get(l->client, ctl_bytes(keys[i])), ORLOP_KEYS_ONLY, l->omits_values));
    return orlop_call(orlop_with(txn, ORLOP_TIMEOUT_MS, ctl_timeout_ms(l->c)));
}

/* The server's limits may be lower than ours, and it does not say which key a user may not read. */
static bool may_pass_in_parts(const struct orlop_reply *reply)
{
    const enum orlop_code code = orlop_code(reply);

    return code == ORLOP_INVALID_ARGUMENT || code == ORLOP_RESOURCE_EXHAUSTED || code == ORLOP_PERMISSION_DENIED;
}

static void fit_step(struct lookup *l, size_t count, size_t response_bytes)
{
    const size_t fitting = RESPONSE_BYTES_WANTED / (response_bytes / count + 1) + 1;

    l->step = min_size(fitting, min_size(4 * l->step, l->ops_max));
}

const char *lookup_keys(struct lookup *l, const struct bytes *keys, size_t count, lookup_fn *each, void *ctx)
{
    const char *why = NULL;

    if (l->step == 0)
        l->step = l->omits_values ? l->ops_max : min_size(FIRST_VALUES, l->ops_max);
    for (size_t done = 0; done < count && why == NULL;) {
        const size_t asked = min_size(l->step, count - done);
        struct orlop_reply *reply = read_some(l, keys + done, asked);

        if (orlop_code(reply) == ORLOP_OK && orlop_answer(reply, asked - 1) != NULL) {
            for (size_t i = 0, found; i < asked; i++) {
                const struct orlop_kv *kv = orlop_kvs(orlop_answer(reply, i), &found);

                each(ctx, done++, found > 0 ? kv : NULL);
            }
            fit_step(l, asked, orlop_message(reply).len);
        } else if (asked > 1 && may_pass_in_parts(reply)) {
            l->step = l->ops_max = asked / 2;
        } else {
            why = ctl_text(l->c, "cannot read %s: %s", printable_text(&l->c->arena, keys[done]),
                           orlop_code(reply) == ORLOP_OK ? "the response is incomplete"
                                                         : ctl_note_error(orlop_text(reply)));
        }
        orlop_reply_free(reply);
    }
    return why;
}
