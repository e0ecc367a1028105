#include "base/os/proxy.h"

#include <criterion/criterion.h>

#include "base/err.h"
#include "tests/unit/support/leak_check.h"

TestSuite(proxy, .fini = leak_check);

Test(proxy, exceptions_are_reached_directly)
{
    static const struct {
        const char *url, *no_proxy;
        bool applies;
    } rows[] = {
        {"http://a.example:1", NULL, true},
        {"unix:///run/orlop", NULL, false},
        {"http://localhost:1", NULL, false},
        {"http://127.1.2.3:1", NULL, false},
        {"https://[::1]:1", NULL, false},
        {"http://a.example:1", "b, EXAMPLE", false},
        {"http://a.example:1", "*.example", false},
        {"http://a.example:1", "a.example:1", false},
        {"http://a.example:1", "ample,.a.example,example:2,,", true},
        {"http://10.0.1.9:1", "10.0.0.0/23", false},
        {"http://10.0.2.9:1", "10.0.0.0/23,2.9,10.0.2.9/33,::/0", true},
        {"http://[fd00::1]:1", "fd00::/8", false},
        {"http://[fd00::1]:1", "[fd00::1]:1", false},
        {"https://[fd00::1]/bucket", "fd00::/8", false},
        {"https://a.example/bucket", "a.example:443", false},
        {"http://a.example?list-type=2", "*.example:80", false},
        {"http://a.example/bucket", "a.example:443", true},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        cr_expect_eq(proxy_applies("p", rows[i].no_proxy, rows[i].url), rows[i].applies, "row %zu", i);
}

Test(proxy, its_url_has_a_port_and_no_login)
{
    static const char *const rows[][2] = {
        {"p", "http://p:443"}, {"http://u:a@b@p:1/", "http://p:1"}, {"http://[::1]", "http://[::1]:443"}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf url = {0};

        proxy_url(rows[i][0], &url);
        cr_expect_str_eq((const char *)url.data, rows[i][1]);
        buf_deinit(&url);
    }
}
