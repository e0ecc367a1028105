/* The kind of a server's error, which every language package passes on. */
#include <criterion/criterion.h>

#include "base/err.h"
#include "base/status.h"
#include "client/orlop.h"
#include "tests/unit/support/leak_check.h"

TestSuite(errors, .fini = leak_check);

/* etcd gives some of them the code of an invalid argument. */
Test(errors, a_token_or_login_that_is_not_accepted_is_a_denied_permission)
{
    static const struct {
        enum orlop_code code;
        enum status status;
        enum orlop_kind wanted;
    } rows[] = {
        {ORLOP_INVALID_ARGUMENT, STATUS_AUTH_OLD_REVISION, ORLOP_KIND_PERMISSION_DENIED},
        {ORLOP_UNAUTHENTICATED, STATUS_AUTH_BAD_TOKEN, ORLOP_KIND_PERMISSION_DENIED},
        {ORLOP_INVALID_ARGUMENT, STATUS_AUTH_USER_EMPTY, ORLOP_KIND_PERMISSION_DENIED},
        {ORLOP_INVALID_ARGUMENT, STATUS_AUTH_FAILED, ORLOP_KIND_PERMISSION_DENIED},
        {ORLOP_INVALID_ARGUMENT, STATUS_EMPTY_KEY, ORLOP_KIND_INVALID_ARGUMENT},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *const text = status_text(rows[i].status);

        cr_expect_eq(orlop_error_kind(rows[i].code, text), rows[i].wanted, "%s", text);
    }
}
