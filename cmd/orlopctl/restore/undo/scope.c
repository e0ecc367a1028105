#include "cmd/orlopctl/restore/undo/scope.h"

#include "base/cli/progress.h"
#include "base/crc32c.h"

enum { KEYS_BETWEEN_PROGRESS = 1000 };

struct reference {
    uint32_t owner, dependent;
};

/* Never 0. */
static uint32_t fingerprint(struct bytes text)
{
    return crc32c_update(0, text.data, text.len) ?: 1;
}

static enum scope_need need_of_uid(const struct scope *s, uint32_t uid)
{
    return (enum scope_need)u64_map_get_number(&s->needs, uid);
}

static void add_pair(struct scope *s, const struct orlop_kv *kv, struct arena *scratch, struct buf *references)
{
    const struct object_name name = object_name_of(s->subject->prefix, ctl_from(kv->key));
    const struct object_meta meta =
        kv->lease == 0 ? object_meta_of(scratch, ctl_from(kv->value)) : (struct object_meta){0};
    const uint32_t uid = meta.readable ? fingerprint(meta.uid) : 0;

    buf_append(&s->uids, &uid, sizeof uid);
    s->count++;
    for (size_t i = 0; i < meta.owner_count; i++)
        buf_append(references, &(struct reference){fingerprint(meta.owners[i].uid), uid}, sizeof(struct reference));
    if (!subject_covers(s->subject, ctl_from(kv->key), &name))
        return;
    if (uid != 0)
        u64_map_set_number(&s->needs, uid, SCOPE_VALUE);
    if (name.space.len > 0)
        u64_map_set_number(&s->spaces, fingerprint(name.space), 1);
}

static void follow_references(struct scope *s, const struct buf *references)
{
    const struct reference *all = (const void *)references->data;
    const size_t count = references->len / sizeof *all;

    for (size_t before = 0; before != s->needs.count;) {
        before = s->needs.count;
        for (size_t i = 0; i < count; i++)
            if (need_of_uid(s, all[i].owner) == SCOPE_VALUE)
                u64_map_set_number(&s->needs, all[i].dependent, SCOPE_VALUE);
    }
    for (size_t i = 0; i < count; i++)
        if (need_of_uid(s, all[i].dependent) == SCOPE_VALUE && need_of_uid(s, all[i].owner) == SCOPE_NOTHING)
            u64_map_set_number(&s->needs, all[i].owner, SCOPE_METADATA);
}

static void show_count(struct progress *progress, size_t count)
{
    char text[32];

    snprintf(text, sizeof text, "%zu keys", count);
    progress_show(progress, text, -1);
}

void scope_init(struct scope *s, const struct subject *subject, struct past *past)
{
    struct progress progress = {.what = "searching"};
    struct buf references = {0};
    struct arena scratch = {0};
    const struct orlop_kv *kv;
    struct pieces pieces;

    *s = (struct scope){.subject = subject};
    past_open(past, &pieces);
    while ((kv = pieces_next(&pieces)) != NULL) {
        add_pair(s, kv, &scratch, &references);
        arena_reset(&scratch);
        if (s->count % KEYS_BETWEEN_PROGRESS == 0)
            show_count(&progress, s->count);
    }
    pieces_close(&pieces);
    follow_references(s, &references);
    progress_end(&progress);
    arena_deinit(&scratch);
    buf_deinit(&references);
}

void scope_deinit(struct scope *s)
{
    buf_deinit(&s->uids);
    u64_map_deinit(&s->needs);
    u64_map_deinit(&s->spaces);
}

enum scope_need scope_need_of(const struct scope *s, size_t index, const struct orlop_kv *kv)
{
    const struct object_name name = object_name_of(s->subject->prefix, ctl_from(kv->key));
    const uint32_t *uids = (const void *)s->uids.data;

    if (index >= s->count)
        ctl_fail(CTL_ERROR, "two reads of the same revision gave different keys; run `orlopctl doctor`");
    if (name.name.len == 0)
        return SCOPE_NOTHING;
    if (subject_covers(s->subject, ctl_from(kv->key), &name))
        return SCOPE_VALUE;
    if (uids[index] != 0 && need_of_uid(s, uids[index]) != SCOPE_NOTHING)
        return need_of_uid(s, uids[index]);
    if (uids[index] == 0 && kv->lease == 0 && u64_map_get_number(&s->spaces, fingerprint(name.space)) != 0)
        return SCOPE_METADATA;
    return object_is(&name, OBJECT_NAMESPACES, OBJECT_CRDS) ? SCOPE_METADATA : SCOPE_NOTHING;
}
