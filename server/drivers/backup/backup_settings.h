/* backup_settings -- where and how a member backs up: by its flags, or by the shared state of its managed cluster. */
#ifndef ORLOP_SERVER_DRIVERS_BACKUP_BACKUP_SETTINGS_H
#define ORLOP_SERVER_DRIVERS_BACKUP_BACKUP_SETTINGS_H

#include "server/backup/target.h"
#include "server/config/config.h"

struct shared_state;

struct backup_settings {
    struct arena arena;
    struct backup_access access; /* `url` "": no backup is wanted */
    struct backup_keys *keys;
    const char *local_dir; /* "": the target is the cluster's */
    uint64_t delay_ms, copy_every_ms, verify_every_ms, retention_ms;
    uint64_t founding;  /* as in struct backup_catalog */
    const char *digest; /* equal for equal settings of one member */
    char problem[512];  /* why no target can be opened with them; "": none */
};

/* Both borrow `config`. The first reads the key file or the managed directory. */
struct backup_settings *backup_settings_load(const struct config *config);
struct backup_settings *backup_settings_of(const struct config *config, const struct shared_state *shared);
void backup_settings_free(struct backup_settings *s); /* after its targets are closed */
MUST_CHECK err_t backup_settings_open(const struct backup_settings *s, const atomic_bool *stop, char *report,
                                      size_t report_size, struct backup_target **out);
uint64_t backup_retained_since_ms(const struct backup_settings *s); /* in Unix time */

#endif
