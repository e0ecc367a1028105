#include "proto/reason.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "base/prng.h"
#include "base/status.h"
#include "tests/unit/support/leak_check.h"

TestSuite(reason, .fini = leak_check);

Test(reason, a_reworded_status_keeps_its_reason)
{
    static const struct {
        enum status status;
        const char *name;
    } rows[] = {
        {STATUS_OK, ""},
        {STATUS_EMPTY_KEY, ""},
        {STATUS_LEASE_EXISTS, "LEASE_EXISTS"},
        {STATUS_LEASE_TTL_TOO_LARGE, "TTL_TOO_LARGE"},
        {STATUS_TOO_MANY_OPS, "TOO_MANY_OPERATIONS"},
        {STATUS_NO_SPACE, "DATABASE_FULL"},
        {STATUS_NO_DISK_SPACE, "DISK_FULL"},
        {STATUS_TOO_MANY_FILES, "DISK_STALLED"},
        {STATUS_NO_MEMORY, "DISK_STALLED"},
        {STATUS_FILE_LIMIT, "DISK_STALLED"},
        {STATUS_FILES_DENIED, "DISK_STALLED"},
        {STATUS_DISK_FULL, "DISK_FULL"},
        {STATUS_DISK_NEEDS_COMPACTION, "DISK_FULL"},
        {STATUS_QUORUM_DISK_FULL, "DISK_FULL"},
        {STATUS_DISK_FULL_USE_OTHERS, "DISK_FULL"},
        {STATUS_WRITE_TOO_LARGE, "WRITE_TOO_LARGE"},
        {STATUS_ANSWER_TOO_LARGE, "RESPONSE_TOO_LARGE"},
        {STATUS_LEASE_TOO_LARGE, "MEMORY_LIMIT"},
        {STATUS_TOO_MANY_LEASES, "MEMORY_LIMIT"},
        {STATUS_KEY_TOO_LONG, "MEMORY_LIMIT"},
        {STATUS_STALLED, "DISK_STALLED"},
        {STATUS_MEMBER_NOT_LEARNER, "NOT_A_LEARNER"},
        {STATUS_LEARNER_NOT_READY, "LEARNER_BEHIND"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_str_eq(reason_name(reason_of(status_text(rows[i].status))), rows[i].name, "%s",
                         status_text(rows[i].status));
}

Test(reason, only_the_start_of_a_text_decides)
{
    cr_expect_eq(reason_of("not sent: etcdserver: no leader"), REASON_NO_LEADER);
    cr_expect_eq(reason_of("orlop: the prefix etcdserver: requested lease not found has no room"), REASON_PREFIX_FULL);
    cr_expect_eq(reason_of("cannot create " TEXT_DISK_FULL), REASON_NONE);
    cr_expect_eq(reason_of("the embedded server has failed: no space left on device"), REASON_SERVER_FAILED);
    cr_expect_eq(reason_of("not sent: unix://etcd-tls: No such file or directory"), REASON_NONE);
    cr_expect_eq(reason_of(TEXT_NOT_SERVING ": " TEXT_CANNOT_REOPEN TEXT_DISK_FULL "wal"), REASON_DISK_FULL);
    cr_expect_eq(reason_of("context deadline exceeded"), REASON_TIMED_OUT);
    cr_expect_eq(reason_of("context deadline exceeded: etcdserver: no leader"), REASON_NO_LEADER);
    cr_expect_eq(reason_of("not sent: http://tls.certificates:1: Connection refused"), REASON_CONNECTION_REFUSED);
    cr_expect_eq(reason_of("http://a:1: " TEXT_PROXY_FAILED "Connection refused"), REASON_PROXY_FAILED);
    cr_expect_eq(reason_in((struct bytes){0}), REASON_NONE);
}

Test(reason, no_key_or_host_name_changes_a_reason)
{
    static const char *const separators[] = {"", " ", ": ", "/", "-"};
    struct prng prng;
    char text[512];

    prng_init(&prng, 1);
    for (enum status status = 0; status < STATUS_COUNT; status++) {
        const char *before = separators[prng_below(&prng, ARRAY_LEN(separators))];
        char host[256];

        snprintf(text, sizeof text, "orlop: the prefix %s%s has no room", before, status_text(status));
        cr_expect_eq(reason_of(text), REASON_PREFIX_FULL, "%s", text);
        snprintf(text, sizeof text, "cannot read %s%s", before, status_text(status));
        cr_expect_eq(reason_of(text), REASON_NONE, "%s", text);
        snprintf(host, sizeof host, "%s", status_text(status));
        for (char *at = host; (at = strstr(at, ": ")) != NULL;) /* no endpoint in an error has that */
            *at = '-';
        snprintf(text, sizeof text, TEXT_NOT_SENT "https://%s.mtls: Name or service not known", host);
        cr_expect_eq(reason_of(text), REASON_NONE, "%s", text);
    }
}
