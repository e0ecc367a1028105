#include "admin/recovery/newest.h"

bool log_end_is_newer(const struct log_end *a, const struct log_end *b)
{
    return a->term != b->term ? a->term > b->term : a->index > b->index;
}

/* Revisions grow with the entries of one log, so where they contradict those, the logs have forked. */
enum newest newest_of(const struct newest_candidate *data, const struct newest_candidate *backup)
{
    if (data->cluster != backup->cluster)
        return data->is_replaced ? NEWEST_BACKUP : backup->is_replaced ? NEWEST_DATA : NEWEST_UNRELATED;
    if (log_end_is_newer(&data->end, &backup->end))
        return data->end.revision >= backup->end.revision ? NEWEST_DATA : NEWEST_FORKED;
    return data->end.revision <= backup->end.revision ? NEWEST_BACKUP : NEWEST_FORKED;
}
