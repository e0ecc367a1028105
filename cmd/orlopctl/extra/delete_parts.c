/* delete_parts -- del --in-parts: shows the progress of the library's delete with ORLOP_IN_PARTS. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cli/progress.h"
#include "cmd/orlopctl/commands.h"

static struct orlop_request *new_request(struct ctl *c)
{
    const struct line *l = &c->line;
    struct orlop_request *r = orlop_delete(
        ctl_client(c), *l->args[0] == '\0' && l->arg_count > 1 ? (struct orlop_bytes){"", 1} : orlop_str(l->args[0]));

    if (l->arg_count > 1)
        orlop_until(r, orlop_str(l->args[1]));
    else
        orlop_with(r, line_has(l, "prefix") ? ORLOP_PREFIX : ORLOP_FROM_KEY, 1);
    orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c));
    return orlop_with(orlop_with(r, ORLOP_IN_PARTS, 1), ORLOP_PROGRESS, 1);
}

static void show_progress(struct progress *progress, const struct orlop_reply *reply)
{
    const int64_t deleted = orlop_count(reply), all = deleted + orlop_number(reply, ORLOP_REMAINING_KEYS);
    char text[64];

    snprintf(text, sizeof text, "%" PRId64 " of %" PRId64 " keys", deleted, all);
    progress_show(progress, text, all == 0 ? 1 : (double)deleted / (double)all);
}

static _Noreturn void fail(const struct orlop_reply *reply)
{
    if (orlop_may_be_applied(orlop_code(reply), orlop_text(reply)))
        fprintf(stderr,
                "At least %" PRId64
                " keys were deleted. The outcome of the last part is unknown. Run the command again "
                "to delete the rest.\n",
                orlop_count(reply));
    else if (orlop_count(reply) > 0)
        fprintf(stderr, "%" PRId64 " keys were deleted. Run the command again to delete the rest.\n",
                orlop_count(reply));
    ctl_fail_call(orlop_text(reply));
}

const Etcdserverpb__DeleteRangeResponse *ctl_delete_in_parts(struct ctl *c)
{
    struct orlop_stream *parts = orlop_open(new_request(c), NULL, NULL);
    struct progress progress = {.what = "deleting"};
    Etcdserverpb__DeleteRangeResponse *all;
    struct orlop_reply *reply;

    while (orlop_more(reply = orlop_next(parts, -1))) {
        show_progress(&progress, reply);
        orlop_reply_free(reply);
    }
    progress_end(&progress);
    if (orlop_code(reply) != ORLOP_OK)
        fail(reply);
    all = ctl_decode(&c->arena, reply, &etcdserverpb__delete_range_response__descriptor); /* of the last part */
    all->deleted = orlop_count(reply);
    orlop_reply_free(reply);
    orlop_close(parts);
    return all;
}
