#include "server/pages/client_table.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/json/read.h"
#include "base/json/write.h"

enum { CLIENTS_MAX = 64, ROWS_MAX = 8, CONNECTIONS = CLIENT_COUNTERS, FIGURES };

static const char *const figure_names[FIGURES] = {[CLIENT_REQUESTS] = "requests_per_second",
                                                  [CLIENT_WORK_US] = "work_us_per_second",
                                                  [CLIENT_RECEIVED_BYTES] = "received_bytes_per_second",
                                                  [CLIENT_SENT_BYTES] = "sent_bytes_per_second",
                                                  [CLIENT_REFUSALS] = "refusals_per_second",
                                                  [CLIENT_LEASES] = "leases_granted",
                                                  [CLIENT_WATCHES] = "watches",
                                                  [CLIENT_HELD_BYTES] = "held_bytes",
                                                  [CONNECTIONS] = "connections"};

struct row {
    const char *name, *member, *address, *example;
    double figures[FIGURES];
    struct row *first; /* of a client's sum: its rows */
    size_t count;
};

void client_table_deinit(struct client_table *t)
{
    arena_deinit(&t->arena);
    buf_deinit(&t->rows);
    buf_deinit(&t->recent_rows);
}

static const char *keep(struct client_table *t, const char *text)
{
    return text == NULL ? "" : (const char *)arena_copy(&t->arena, bytes_of(text, strlen(text) + 1)).data;
}

static void add_lines(struct buf *rows, struct client_lines lines, const char *member)
{
    const double per_second = lines.interval_ms == 0 ? 0 : 1000 / (double)lines.interval_ms;

    for (const struct client_line *l = lines.items; l < lines.items + lines.count; l++) {
        struct row row = {.name = l->name, .member = member, .address = l->address, .example = l->example};

        for (size_t i = 0; i < CLIENT_COUNTERS; i++)
            row.figures[i] = (double)l->values[i] * (i < CLIENT_RATES ? per_second : 1);
        row.figures[CONNECTIONS] = !l->is_closed;
        buf_append(rows, &row, sizeof row);
    }
}

void client_table_add_accounts(struct client_table *t, struct client_accounts *all, const char *member)
{
    member = keep(t, member);
    add_lines(&t->rows, client_accounts_read(all, &t->arena), member);
    add_lines(&t->recent_rows, client_accounts_read_recent(all, &t->arena), member);
}

static void add_row(struct client_table *t, struct buf *to, const char *name, const struct json_object *json)
{
    struct row row = {.name = name,
                      .member = keep(t, json_as_text(json_get(json, "member"))),
                      .address = keep(t, json_as_text(json_get(json, "address"))),
                      .example = keep(t, json_as_text(json_get(json, "example")))};

    for (size_t i = 0; i < FIGURES; i++)
        (void)json_as_double(json_get(json, figure_names[i]), &row.figures[i]);
    buf_append(to, &row, sizeof row);
}

static void add_clients(struct client_table *t, struct buf *to, const struct json_object *clients)
{
    for (size_t i = 0; i < json_count(clients); i++) {
        const char *name = keep(t, json_as_text(json_get(json_at(clients, i), "name")));
        const struct json_object *rows = json_get(json_at(clients, i), "rows");

        for (size_t k = 0; k < json_count(rows); k++)
            add_row(t, to, name, json_at(rows, k));
    }
}

bool client_table_add_json(struct client_table *t, struct bytes json)
{
    struct json_object *document = json_read(json);
    const bool is_table = json_is_array(json_get(document, "clients"));

    add_clients(t, &t->rows, json_get(document, "clients"));
    add_clients(t, &t->recent_rows, json_get(document, "recent"));
    json_read_free(document);
    return is_table;
}

/* A client that holds much and does nothing must be seen too. */
static double weight_of(const struct row *r)
{
    enum { HELD_BYTES_PER_US = 64, LEASE_US = 1 };

    return r->figures[CLIENT_WORK_US] + r->figures[CLIENT_HELD_BYTES] / HELD_BYTES_PER_US +
           r->figures[CLIENT_LEASES] * LEASE_US;
}

static int by_weight(const void *a, const void *b)
{
    return (weight_of(a) < weight_of(b)) - (weight_of(a) > weight_of(b));
}

/* The rows for the rest of a member's connections come last. */
static int by_name_and_weight(const void *a, const void *b)
{
    const struct row *x = a, *y = b;

    if (strcmp(x->name, y->name) != 0)
        return strcmp(x->name, y->name);
    return (*x->member == '\0') != (*y->member == '\0') ? (*x->member == '\0' ? 1 : -1) : by_weight(a, b);
}

static struct row sum_of(const char *name, struct row *rows, size_t count)
{
    struct row sum = {.name = name, .member = "", .address = "", .example = "", .first = rows, .count = count};

    for (size_t k = 0; k < count; k++)
        for (size_t i = 0; i < FIGURES; i++)
            sum.figures[i] += rows[k].figures[i];
    return sum;
}

static void write_figures(const struct row *r, struct buf *out)
{
    char number[32];

    for (size_t i = 0; i < FIGURES; i++) {
        const uint64_t tenths = r->figures[i] > 0 && r->figures[i] < 1e17 ? (uint64_t)(r->figures[i] * 10 + 0.5) : 0;

        snprintf(number, sizeof number, i < CLIENT_RATES ? "%llu.%u" : "%llu%.0u", (unsigned long long)(tenths / 10),
                 (unsigned)(tenths % 10));
        json_write_raw(out, figure_names[i], number);
    }
}

static void write_row(const struct row *r, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_styled(out, "member", bytes_str(r->member), JSON_STYLE_LOG);
    json_write_styled(out, "address", bytes_str(r->address), JSON_STYLE_LOG);
    json_write_styled(out, "example", bytes_str(r->example), JSON_STYLE_LOG);
    write_figures(r, out);
    json_end_object(out);
}

static void write_client(const struct row *client, size_t rows_max, struct buf *out)
{
    size_t shown = 0;

    json_begin_object(out, NULL);
    json_write_styled(out, "name", bytes_str(client->name), JSON_STYLE_LOG);
    write_figures(client, out);
    json_begin_array(out, "rows");
    for (; shown < client->count && shown < rows_max && *client->first[shown].member != '\0'; shown++)
        write_row(&client->first[shown], out);
    if (shown < client->count) {
        const struct row rest = sum_of("", client->first + shown, client->count - shown);

        write_row(&rest, out);
    }
    json_end_array(out);
    json_end_object(out);
}

static void write_clients(struct arena *arena, const char *name, struct buf *all, struct buf *out)
{
    const size_t count = all->len / sizeof(struct row);
    struct row *rows = (struct row *)(void *)all->data, *clients = arena_alloc(arena, (count + 1) * sizeof *clients);
    size_t client_count = 0;

    if (count > 0)
        qsort(rows, count, sizeof *rows, by_name_and_weight);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && strcmp(rows[end].name, rows[first].name) == 0)
            end++;
        clients[client_count++] = sum_of(rows[first].name, rows + first, end - first);
    }
    qsort(clients, client_count, sizeof *clients, by_weight);
    json_begin_array(out, name);
    for (size_t i = 0; i < client_count && i < CLIENTS_MAX; i++)
        write_client(&clients[i], ROWS_MAX, out);
    if (client_count > CLIENTS_MAX) {
        const struct row others = sum_of("(others)", clients + CLIENTS_MAX, client_count - CLIENTS_MAX);

        write_client(&others, 0, out);
    }
    json_end_array(out);
}

void client_table_write(struct client_table *t, struct buf *out)
{
    write_clients(&t->arena, "clients", &t->rows, out);
    write_clients(&t->arena, "recent", &t->recent_rows, out);
}
