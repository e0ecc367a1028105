#include "cmd/orlopctl/pieces.h"

#include "base/encoding/printable.h"
#include "cmd/orlopctl/fail.h"

void pieces_open(struct pieces *p, struct orlop_request *r)
{
    *p = (struct pieces){.stream = orlop_open(r, NULL, NULL)};
}

const struct orlop_kv *pieces_next(struct pieces *p)
{
    if (p->next != NULL)
        return p->next(p->ctx);
    while (p->at == p->count) {
        orlop_reply_free(p->page);
        p->page = orlop_next(p->stream, -1);
        if (p->page == NULL)
            return NULL;
        if (orlop_code(p->page) != ORLOP_OK)
            ctl_fail(CTL_ERROR, "%s", orlop_text(p->page));
        if (p->revision == 0)
            p->revision = orlop_number(p->page, ORLOP_HEADER_REVISION);
        p->kvs = orlop_kvs(p->page, &p->count);
        p->at = 0;
    }
    return &p->kvs[p->at++];
}

void pieces_close(struct pieces *p)
{
    if (p->close != NULL)
        p->close(p->ctx);
    orlop_reply_free(p->page);
    orlop_close(p->stream);
}

struct orlop_reply *pieces_get(struct ctl *c, struct bytes key, const struct orlop_kv **kv)
{
    struct orlop_request *r = orlop_get(ctl_client(c), ctl_bytes(key));
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    size_t count;

    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "cannot read %s: %s", printable_text(&c->arena, key), ctl_note_error(orlop_text(reply)));
    *kv = orlop_kvs(reply, &count);
    *kv = count > 0 ? *kv : NULL;
    return reply;
}
