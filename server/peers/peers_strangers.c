/* Callers that have this cluster's ID but another history: a member ID with another data directory, or one that the
 * cluster never had. They redial all the time, so a record expires soon after the last refusal. */
#include "server/peers/peers_private.h"

enum {
    EXPIRY_MS = 5000,
    LOG_AGAIN_MS = 60000,
};

static bool has_expired(const struct peers *p, const struct stranger *s)
{
    return s->id == 0 || peers_now(p) > s->last_ms + EXPIRY_MS;
}

/* NULL: all slots are in use. */
static struct stranger *stranger_of(struct peers *p, uint64_t id)
{
    struct stranger *unused = NULL;

    for (struct stranger *s = p->strangers; s < p->strangers + ARRAY_LEN(p->strangers); s++) {
        if (has_expired(p, s))
            unused = s;
        else if (s->id == id)
            return s;
    }
    if (unused != NULL)
        *unused = (struct stranger){.id = id, .first_ms = peers_now(p)};
    return unused;
}

void peers_note_stranger(struct peers *p, uint64_t id, bool is_unknown, struct bytes urls)
{
    const uint64_t now_ms = peers_now(p);
    struct stranger *s;
    char text[512];

    if (is_unknown && (p->o.on.leads == NULL || !p->o.on.leads(p->o.ctx)))
        return;
    s = stranger_of(p, id);
    if (s == NULL)
        return;
    s->last_ms = now_ms;
    if ((is_unknown && now_ms < s->first_ms + UNKNOWN_GRACE_MS) || now_ms < s->log_at_ms)
        return;
    s->log_at_ms = now_ms + LOG_AGAIN_MS;
    log_error(p->logger, "a member of another history dials this one: it has the same cluster ID, but other data",
              F_ID("remote-peer-id", id), F_STR("remote-peer-urls", bytes_to_str(urls, text, sizeof text) ? text : ""),
              F_STR("reason", is_unknown ? "unknown member" : "incarnation mismatch"),
              F_STR("advice", "one side started with empty or restored data; stop the side that you do not want"));
}

size_t peers_strangers(const struct peers *p)
{
    size_t count = 0;

    for (const struct stranger *s = p->strangers; s < p->strangers + ARRAY_LEN(p->strangers); s++)
        count += !has_expired(p, s) && s->log_at_ms != 0;
    return count;
}
