/* Resolving localhost without an entry in /etc/hosts, as in a scratch container. */
#include <criterion/criterion.h>

#include <dlfcn.h>
#include <netinet/in.h>

#include "base/os/resolve.h"
#include "server/net/listener.h"
#include "server/net/loop/runtime.h"
#include "tests/unit/support/leak_check.h"

TestSuite(resolve, .fini = leak_check);

/* Resolves only numeric addresses. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **out)
{
    __typeof__(&getaddrinfo) real = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
    struct addrinfo numeric = *hints;

    numeric.ai_flags |= AI_NUMERICHOST;
    return real(host, port, &numeric, out);
}

/* Counts the addresses of `family`, which must all be loopback addresses. */
static int count_loopback(const struct addrinfo *list, int family)
{
    int count = 0;

    for (; list != NULL; list = list->ai_next) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)list->ai_addr;
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)list->ai_addr;

        cr_expect(list->ai_family == AF_INET ? v4->sin_addr.s_addr == htonl(INADDR_LOOPBACK)
                                             : IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr));
        count += list->ai_family == family;
    }
    return count;
}

Test(resolve, localhost_and_what_is_below_it_are_this_machine)
{
    static const struct {
        const char *name;
        bool is_known;
    } rows[] = {{"localhost", true},     {"LocalHost.", true}, {"a.localhost", true},
                {"notlocalhost", false}, {"", false},          {"localhost.example", false}};
    const struct addrinfo any = {.ai_socktype = SOCK_STREAM};
    const struct addrinfo v6 = {.ai_socktype = SOCK_STREAM, .ai_family = AF_INET6};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct addrinfo *list = NULL;
        int error = resolve(rows[i].name, "2379", &any, &list);

        cr_expect_eq(error == 0, rows[i].is_known, "%s", rows[i].name);
        if (error != 0)
            continue;
        cr_expect_eq(count_loopback(list, AF_INET), 1, "%s", rows[i].name);
        cr_expect_eq(count_loopback(list, AF_INET6), 1, "%s", rows[i].name);
        freeaddrinfo(list);
        cr_assert_eq(resolve(rows[i].name, NULL, &v6, &list), 0);
        cr_expect_eq(count_loopback(list, AF_INET), 0);
        freeaddrinfo(list);
    }
}

static void nobody_asks(void *ctx, struct http_request *r)
{
    (void)ctx, (void)r;
}

Test(resolve, a_server_listens_at_localhost)
{
    const struct listener_options o = {
        .url = "http://localhost:0", .serve_http = true, .http = {.handle = nobody_asks}};
    struct runtime *r;
    struct listener *l;
    char report[256] = "";

    cr_assert_eq(runtime_new(&(struct runtime_options){0}, &r), OK);
    cr_expect_eq(listener_open(r, &o, report, sizeof report, &l), OK, "%s", report);
    runtime_stop(r, 0);
    runtime_run(r);
    runtime_free(r);
}
