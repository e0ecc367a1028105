/* What a member does when disk space is short. */
#include <criterion/criterion.h>

#include "base/bytes.h"
#include "server/node/disk_policy.h"
#include "tests/unit/support/leak_check.h"

TestSuite(disk_policy, .fini = leak_check);

#define MIB ((size_t)1 << 20)

#define HAVE  .others = OTHERS_HAVE_ROOM
#define ASKED .others = OTHERS_ARE_ASKED
#define LACK  .others = OTHERS_LACK_ROOM

Test(disk_policy, the_verdict_follows_from_the_disk_and_the_others_room)
{
    static const struct {
        const char *name;
        struct disk_facts facts;
        enum status put, delete;
        unsigned readiness;
        bool sends_away;
    } rows[] = {
        {"room", {HAVE}, STATUS_OK, STATUS_OK, DISK_READY, false},
        {"room, but the others are full", {LACK}, STATUS_QUORUM_DISK_FULL, STATUS_OK, DISK_READY, false},
        {"no descriptors",
         {HAVE, .disk.shortage = ERR_TOO_MANY_FILES},
         STATUS_TOO_MANY_FILES,
         STATUS_TOO_MANY_FILES,
         DISK_READY,
         false},
        {"full alone", {LACK, .disk.level = DISK_FULL}, STATUS_DISK_FULL, STATUS_OK, DISK_IMPAIRED, false},
        {"full, with few tombstones",
         {LACK, .disk.level = DISK_FULL, .disk.usable_bytes = 16 * MIB, .tombstone_bytes = 2 * MIB},
         STATUS_DISK_FULL,
         STATUS_OK,
         DISK_IMPAIRED,
         false},
        {"full, with many tombstones",
         {LACK, .disk.level = DISK_FULL, .disk.usable_bytes = 16 * MIB, .tombstone_bytes = 3 * MIB},
         STATUS_DISK_FULL,
         STATUS_DISK_NEEDS_COMPACTION,
         DISK_IMPAIRED,
         false},
        {"full beside others with room", {HAVE, .disk.level = DISK_FULL}, STATUS_OK, STATUS_OK, DISK_IMPAIRED, false},
        {"just full", {ASKED, .disk.level = DISK_FULL}, STATUS_OK, STATUS_OK, DISK_IMPAIRED, false},
        {"exhausted alone",
         {LACK, .disk.level = DISK_EXHAUSTED},
         STATUS_NO_DISK_SPACE,
         STATUS_NO_DISK_SPACE,
         DISK_IMPAIRED,
         false},
        {"exhausted, and no reads",
         {LACK, .disk.level = DISK_EXHAUSTED, .cannot_read = true},
         STATUS_NO_DISK_SPACE,
         STATUS_NO_DISK_SPACE,
         DISK_NOT_READY,
         false},
        {"exhausted beside others with room",
         {HAVE, .disk.level = DISK_EXHAUSTED},
         STATUS_OK,
         STATUS_OK,
         DISK_IMPAIRED,
         false},
        {"blocked alone",
         {LACK, .disk.level = DISK_BLOCKED},
         STATUS_NO_DISK_SPACE,
         STATUS_NO_DISK_SPACE,
         DISK_IMPAIRED,
         false},
        {"just blocked",
         {ASKED, .disk.level = DISK_BLOCKED},
         STATUS_DISK_FULL_USE_OTHERS,
         STATUS_DISK_FULL_USE_OTHERS,
         DISK_IMPAIRED,
         false},
        {"blocked beside others with room",
         {HAVE, .disk.level = DISK_BLOCKED},
         STATUS_DISK_FULL_USE_OTHERS,
         STATUS_DISK_FULL_USE_OTHERS,
         DISK_NOT_READY,
         true},
        {"only its WAL is blocked",
         {HAVE, .disk.level = DISK_BLOCKED, .outruns_disk = true},
         STATUS_OK,
         STATUS_OK,
         DISK_NOT_READY,
         true},
        {"its database is blocked too",
         {HAVE, .disk.level = DISK_BLOCKED, .disk.holds_batch = true, .outruns_disk = true},
         STATUS_DISK_FULL_USE_OTHERS,
         STATUS_DISK_FULL_USE_OTHERS,
         DISK_NOT_READY,
         true},
        {"a little space has returned",
         {HAVE, .disk.level = DISK_FULL, .sent_clients_away = true},
         STATUS_OK,
         STATUS_OK,
         DISK_NOT_READY,
         true},
        {"the others have become full too",
         {LACK, .disk.level = DISK_FULL, .sent_clients_away = true},
         STATUS_DISK_FULL,
         STATUS_OK,
         DISK_IMPAIRED,
         false},
        {"room again, but behind",
         {HAVE, .sent_clients_away = true, .lacks_entries = true},
         STATUS_OK,
         STATUS_OK,
         DISK_NOT_READY,
         true},
        {"room again", {HAVE, .sent_clients_away = true}, STATUS_OK, STATUS_OK, DISK_READY, false},
        {"only behind", {HAVE, .lacks_entries = true}, STATUS_OK, STATUS_OK, DISK_READY, false},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct disk_verdict v = disk_policy_judge(&rows[i].facts, (struct disk_write){.adds_data = true});

        cr_expect_eq(v.status, rows[i].put, "%s: a put", rows[i].name);
        cr_expect_eq(disk_policy_judge(&rows[i].facts, (struct disk_write){0}).status, rows[i].delete, "%s: a delete",
                     rows[i].name);
        cr_expect_eq(v.readiness, rows[i].readiness, "%s: the readiness", rows[i].name);
        cr_expect_eq(v.sends_clients_away, rows[i].sends_away, "%s: the clients", rows[i].name);
    }
}

Test(disk_policy, puts_in_flight_take_a_quarter_of_the_room)
{
    static const struct {
        struct disk_write write;
        enum status status;
    } rows[] = {
        {{true, MIB, 9 * MIB}, STATUS_OK},
        {{true, MIB + 1, 9 * MIB}, STATUS_TOO_MANY_REQUESTS},
        {{true, 20 * MIB, 0}, STATUS_OK},
        {{false, MIB, 20 * MIB}, STATUS_OK},
    };
    const struct disk_facts facts = {HAVE, .disk.room_bytes = 40 * MIB};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(disk_policy_judge(&facts, rows[i].write).status, rows[i].status, "row %zu", i);
}
