/* For tests that read only the names and sizes of a backup's objects. */
#ifndef ORLOP_TESTS_UNIT_SUPPORT_BACKUP_NAMES_H
#define ORLOP_TESTS_UNIT_SUPPORT_BACKUP_NAMES_H

#include <criterion/criterion.h>

#include "server/backup/catalog.h"
#include "tests/unit/support/backup_target_memory.h"

static inline void put_named(struct memory_target *t, struct backup_object o, enum backup_kind kind)
{
    static const uint8_t content[4096];
    char name[BACKUP_NAME_MAX + 1];

    o.kind = kind;
    backup_object_name(&o, name);
    cr_assert_eq(backup_target_put_bytes(&t->base, name, bytes_of(content, sizeof content)), OK);
}

#endif
