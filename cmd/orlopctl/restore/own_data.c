#include "cmd/orlopctl/restore/own_data.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdlib.h>

#include "admin/activity/activity.h"
#include "server/dir/layout.h"

void own_data_refuse_during_heal(struct ctl *c, const struct managed *m)
{
    const struct activity now = activity_read(&c->arena, m->dir);
    const char *refusal = activity_heal_refusal(&c->arena, &now, &installation_by_init);

    if (refusal != NULL)
        ctl_fail(CTL_ERROR, "%s", refusal);
}

static bool has_segment(const char *wal_dir)
{
    DIR *dir = opendir(wal_dir);
    const struct dirent *entry;

    if (dir == NULL)
        return false;
    while ((entry = readdir(dir)) != NULL && strcmp(strrchr(entry->d_name, '.') ?: "", ".wal") != 0)
        continue;
    closedir(dir);
    return entry != NULL;
}

bool own_data_exists(const struct managed *m)
{
    return local_exists(managed_data_path(m, DIR_KV_CURRENT_PATH)) ||
           has_segment(*m->wal_dir != '\0' ? m->wal_dir : managed_data_path(m, DIR_WAL_PATH));
}

struct point own_data_read(struct ctl *c, const struct managed *m, const struct point *given)
{
    const struct point own = point_in_member(c, m, NULL);
    struct point other;

    /* Only damaged data has a warning. */
    if (given == NULL || (own.error == NULL && *own.warnings == '\0'))
        return own;
    other = point_in_member(c, m, given);
    return other.error == NULL && (own.error != NULL || other.facts.index >= own.facts.index) ? other : own;
}

static struct newest_candidate candidate_of(const struct managed *m, const struct point *p)
{
    const uint64_t cluster = strtoull(p->facts.cluster, NULL, 16);
    const char *record = shared_get(&m->shared, text_printf(m->arena, SHARED_REPLACES "%" PRIx64, cluster));

    return (struct newest_candidate){
        cluster, {.index = p->facts.index, .revision = p->facts.revision}, .is_replaced = *record != '\0'};
}

/* The host's state may be older than a restore. The backup's current history then succeeds its relatives (descent.h). */
enum newest own_data_compare(const struct managed *m, const struct point *data, const struct point *backup)
{
    struct newest_candidate own = candidate_of(m, data);
    const struct newest_candidate other = candidate_of(m, backup);

    for (char **id = text_split(m->arena, backup->facts.relatives, ","); *id != NULL && !other.is_replaced; id++)
        own.is_replaced |= strtoull(*id, NULL, 16) == own.cluster;
    return newest_of(&own, &other);
}
