#include "admin/recovery/newest.h"

enum newest newest_of(const struct newest_candidate *data, const struct newest_candidate *backup)
{
    if (data->cluster != backup->cluster)
        return data->is_replaced ? NEWEST_BACKUP : backup->is_replaced ? NEWEST_DATA : NEWEST_UNRELATED;
    if (data->index > backup->index)
        return data->revision >= backup->revision ? NEWEST_DATA : NEWEST_FORKED;
    return data->revision <= backup->revision ? NEWEST_BACKUP : NEWEST_FORKED;
}
