#include "server/backup/alarms.h"

/* a->count: there is none. */
static size_t find(const struct backup_alarms *a, uint64_t member)
{
    size_t i = 0;

    while (i < a->count && a->all[i].member != member)
        i++;
    return i;
}

bool backup_alarms_update(struct backup_alarms *a, const struct cluster_info *cluster, uint64_t applied)
{
    const struct backup_alarms before = *a;
    bool changed = false;

    for (size_t i = 0; i < a->count; i++)
        a->all[i].active = false;
    for (size_t i = 0; i < cluster->alarm_count; i++) {
        const size_t at = find(a, cluster->alarms[i].member_id);

        if (cluster->alarms[i].type != ALARM_CORRUPT || at == BACKUP_ALARMS_MAX)
            continue;
        a->count += at == a->count;
        a->all[at] = (struct backup_alarm){cluster->alarms[i].member_id, applied, true};
    }
    for (size_t i = 0; i < a->count; i++)
        changed = changed || i >= before.count || a->all[i].active != before.all[i].active;
    return changed;
}

bool backup_alarms_accuse(const struct backup_alarms *a, uint64_t member)
{
    for (size_t i = 0; i < a->count; i++)
        if (a->all[i].active && (a->all[i].member == member || a->all[i].member == 0))
            return true;
    return false;
}

void backup_alarms_forget(struct backup_alarms *a, const struct backup_alarms *noted)
{
    struct backup_alarms kept = {0};

    for (size_t i = 0; i < a->count; i++) {
        const size_t at = find(noted, a->all[i].member);

        if (a->all[i].active || at == noted->count || noted->all[at].active || noted->all[at].last != a->all[i].last)
            kept.all[kept.count++] = a->all[i];
    }
    *a = kept;
}
