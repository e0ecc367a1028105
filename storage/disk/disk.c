#include "storage/disk/disk.h"

void disk_destroy(struct disk *d)
{
    if (d != NULL)
        d->ops->destroy(d);
}

err_t disk_why(struct disk *d, char *out, size_t size)
{
    out[0] = '\0';
    return d->ops->why != NULL ? d->ops->why(d, out, size) : OK;
}
