#include "server/net/conn/client_history.h"

#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/support/leak_check.h"

enum { BEGAN_MS = 1000, MINUTE_MS = 60000 };

TestSuite(client_history, .fini = leak_check);

static void add(struct client_history *h, const char *name, const char *example, uint64_t work_us)
{
    struct client_line line = {.values[CLIENT_WORK_US] = work_us};

    strcpy(line.name, name);
    strcpy(line.example, example);
    client_history_add(h, &line, BYTES_LIT("10.0.0.1"));
}

Test(client_history, a_burst_outlasts_many_small_clients_and_is_forgotten_after_five_minutes)
{
    struct client_history *h = client_history_new();
    struct arena arena = {0};
    struct client_lines lines;
    char name[32];

    client_history_advance(h, BEGAN_MS);
    add(h, "writer", "large", 5000);
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "c%d", i);
        add(h, name, "", 10);
    }
    client_history_advance(h, BEGAN_MS + 5 * MINUTE_MS);
    add(h, "writer", "small", 7);
    lines = client_history_read(h, &arena);
    cr_expect(lines.interval_ms == 5 * MINUTE_MS && lines.items[0].values[CLIENT_WORK_US] == 5007);
    cr_expect_str_eq(lines.items[0].example, "large");

    client_history_advance(h, BEGAN_MS + 6 * MINUTE_MS + 1);
    lines = client_history_read(h, &arena);
    cr_expect(lines.interval_ms == 5 * MINUTE_MS + 1 && lines.count == 1 && lines.items[0].values[CLIENT_WORK_US] == 7);
    arena_deinit(&arena);
    client_history_free(h);
}
