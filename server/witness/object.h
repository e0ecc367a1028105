/* witness_object -- one object of a witness (store.h): a few numbers as JSON. Calls block. */
#ifndef ORLOP_SERVER_WITNESS_OBJECT_H
#define ORLOP_SERVER_WITNESS_OBJECT_H

#include "server/backup/target.h"

enum { WITNESS_FIELDS_MAX = 4 };

struct witness_name {
    char text[BACKUP_NAME_MAX + 1];
};

struct witness_fields {
    struct witness_field {
        const char *key; /* NULL: no more */
        uint64_t *value;
    } at[WITNESS_FIELDS_MAX + 1];
    size_t required; /* the others keep their values if an object lacks them */
};

MUST_CHECK err_t witness_object_put(struct backup_target *t, struct witness_name name, struct witness_fields fields,
                                    bool only_new);
/* ERR_CORRUPT may leave some fields changed. */
MUST_CHECK err_t witness_object_get(struct backup_target *t, struct witness_name name, struct witness_fields fields);

static inline bool witness_object_is_missing(err_t err)
{
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT;
}

#endif
