#include "admin/managed/managed_backup.h"

#include <stdlib.h>
#include <unistd.h>

struct managed_backup managed_backup_of(const struct managed *m)
{
    const struct shared_state effective = settings_effective(m->arena, &m->shared, m->name);
    const char *local = text_printf(m->arena, "file://%s", m->backup_dir);
    const bool is_local = *effective.backup_target == '\0';

    return (struct managed_backup){.place = is_local ? local : effective.backup_target,
                                   .is_local = is_local,
                                   .earlier = !is_local && access(m->backup_dir, F_OK) == 0 ? local : NULL,
                                   .id = effective.id,
                                   .keys = effective.backup_keys,
                                   .environment = managed_s3_environment(&effective)};
}

void managed_backup_export(const struct managed_backup *b)
{
    for (size_t i = 0; managed_s3_variables[i] != NULL; i++)
        setenv(managed_s3_variables[i], strchr(b->environment[i], '=') + 1, 1);
}
