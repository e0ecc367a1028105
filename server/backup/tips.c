#include "server/backup/tips.h"

#include <stdlib.h>

#include "base/mem.h"
#include "server/backup/lineage.h"

/* A branch that another one contains comes last, whatever its clock said. */
static int newest_first(const void *a, const void *b)
{
    const struct backup_tip *x = a, *y = b;

    if ((x->contained_in != 0) != (y->contained_in != 0))
        return x->contained_in != 0 ? 1 : -1;
    return (x->writer < y->writer) - (x->writer > y->writer);
}

/* A base backup ahead of the uploaded log is not in a successor's history. */
static struct backup_tip tip_of(const struct backup_lineage *lineage, const struct backup_object *log)
{
    const struct backup_object *copy = backup_lineage_copy(lineage, log->writer, log->last);

    return (struct backup_tip){.writer = log->writer,
                               .last = log->last,
                               .revision = log->revision,
                               .unix_ms = log->unix_ms,
                               .anchor = log->anchor,
                               .anchor_hash = log->anchor_hash,
                               .contained_in = log->contained_in,
                               .copy_unix_ms = copy == NULL ? 0 : copy->unix_ms};
}

void backup_tips_find(const struct backup_catalog *c, uint64_t cluster, uint64_t known_writer, struct backup_tips *out)
{
    const struct backup_span objects = backup_catalog_cluster(c, cluster);
    const uint64_t known_history = backup_history_main(c, cluster, known_writer);
    struct backup_lineage lineage;

    backup_lineage_init(&lineage, c, cluster, known_writer);
    *out = (struct backup_tips){.all = mem_alloc((c->count + 1) * sizeof *out->all)};
    BACKUP_SPAN_EACH(o, objects)
        if (backup_catalog_is_tip(c, o) && o->anchor != 0)
            out->all[out->count++] = tip_of(&lineage, o);
    qsort(out->all, out->count, sizeof *out->all, newest_first);
    for (size_t i = 0; i < out->count && known_writer != 0 && out->known.writer == 0; i++)
        if (backup_lineage_reach(&lineage, out->all[i].writer) != 0 || out->all[i].writer == known_history)
            out->known = out->all[i];
    backup_lineage_deinit(&lineage);
}

void backup_tips_deinit(struct backup_tips *t)
{
    mem_free(t->all);
    *t = (struct backup_tips){0};
}
