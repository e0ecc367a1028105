/* top --by client, and client disconnect. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/cli/width.h"
#include "base/cli/wrap.h"
#include "base/json/read.h"
#include "base/json/write.h"
#include "clients.pb-c.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/top.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/round.h"

static double figure(const struct json_object *row, const char *name)
{
    double value = 0;

    (void)json_as_double(json_get(row, name), &value);
    return value;
}

static const char *text_of(struct ctl *c, const struct json_object *row, const char *name)
{
    return printable_text(&c->arena, json_as_bytes(json_get(row, name)));
}

enum { FIGURES_COLUMNS = 69, LABEL_INDENT = 8 };

static void print_figures(const struct json_object *row)
{
    struct arena arena = {0};

    printf("%5.0f%%  %10.1f  %8s  %8s  %7.0f  %7.0f  %9.1f  ", figure(row, "work_us_per_second") / 10000,
           figure(row, "requests_per_second"), print_size(&arena, (uint64_t)figure(row, "received_bytes_per_second")),
           print_size(&arena, (uint64_t)figure(row, "sent_bytes_per_second")), figure(row, "watches"),
           figure(row, "leases_granted"), figure(row, "refusals_per_second"));
    arena_deinit(&arena);
}

/* Returns its number of lines. A label that the terminal would break goes below its figures. */
static size_t print_row(const struct json_object *row, const char *label)
{
    const size_t columns = terminal_columns(STDOUT_FILENO);
    size_t lines = 1;
    struct buf text = {0};

    print_figures(row);
    if (FIGURES_COLUMNS + width_of(bytes_str(label)) <= columns) {
        puts(label);
        return lines;
    }
    buf_printf(&text, "\n%*s", LABEL_INDENT, "");
    wrap_text(&text, label, LABEL_INDENT, columns);
    for (size_t i = 0; i < text.len; i++)
        lines += text.data[i] == '\n';
    printf("%.*s\n", (int)text.len, (const char *)text.data);
    buf_deinit(&text);
    return lines;
}

static const char *connection_label(struct ctl *c, const struct json_object *row)
{
    const char *member = text_of(c, row, "member"), *address = text_of(c, row, "address");

    if (*member == '\0')
        return ctl_text(c, "  %.0f more connections", figure(row, "connections"));
    return ctl_text(c, "  %s%s on %s  %s", *address == '\0' ? "in process" : address,
                    figure(row, "connections") == 0 ? " (closed)" : "", member, text_of(c, row, "example"));
}

/* One client with many connections must not push the others off the screen. */
static void print_clients(struct ctl *c, const struct json_object *clients)
{
    size_t room = top_rows();

    printf("%s  WORK  REQUESTS/s      IN/s     OUT/s  WATCHES   LEASES  REFUSED/s  CLIENT\n", top_begin());
    for (size_t i = 0; i < json_count(clients) && (room > 0 || !c->at_terminal); i++) {
        const struct json_object *client = json_at(clients, i), *rows = json_get(client, "rows");
        const size_t shown = c->at_terminal ? room / 2 : SIZE_MAX;
        size_t lines = print_row(client, text_of(c, client, "name"));

        for (size_t k = 0; k < json_count(rows) && lines <= shown; k++)
            lines += print_row(json_at(rows, k), connection_label(c, json_at(rows, k)));
        room -= lines < room ? lines : room;
    }
}

static void print_page(struct ctl *c)
{
    struct buf text = {0};
    struct json_object *page = http_json(c, "/orlop/clients", "the clients", &text);
    const struct json_object *missing = json_get(page, "missing");

    if (c->format == CTL_SIMPLE)
        print_clients(c, json_get(page, "clients"));
    else
        puts((const char *)text.data);
    fflush(stdout);
    for (size_t i = 0; i < json_count(missing); i++)
        fprintf(stderr, "Warning: the clients of %s are not shown: %s\n", text_of(c, json_at(missing, i), "member"),
                text_of(c, json_at(missing, i), "reason"));
    json_read_free(page);
    buf_deinit(&text);
}

void top_of_clients(struct ctl *c, int64_t interval_ms, int64_t left)
{
    while (c->signal == 0) {
        struct round round = round_begin(c);

        print_page(c);
        round_end(c, &round);
        if (left > 0 && --left == 0)
            break;
        ctl_next(c, c->client, NULL, interval_ms);
    }
}

/* --- client disconnect ------------------------------------------------------------------------ */

/* Tries the member's client URLs in turn. NULL: *why has the last error. */
static const Orloppb__DisconnectResponse *disconnect_at(struct ctl *c, const Etcdserverpb__Member *m, const char **why)
{
    Orloppb__DisconnectRequest q = ORLOPPB__DISCONNECT_REQUEST__INIT;
    const Orloppb__DisconnectResponse *response = NULL;

    q.client = c->line.args[0];
    for (size_t i = 0; i < m->n_clienturls && response == NULL; i++) {
        struct orlop_client *client = ctl_client_of(c, m->clienturls[i]);

        response = ctl_try(c, ctl_raw(client, "/orloppb.Clients/Disconnect", &q.base),
                           &orloppb__disconnect_response__descriptor, why);
        orlop_client_free(client);
    }
    return response;
}

void ctl_client_disconnect(struct ctl *c)
{
    Etcdserverpb__MemberListRequest q = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *list;
    uint64_t closed = 0;
    bool failed = false;

    if (c->line.arg_count != 1 || *c->line.args[0] == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "client disconnect needs one name or address, as `orlopctl top --by client` shows it");
    c->seeks_the_dead = true;
    list = ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Cluster/MemberList", &q.base),
                    &etcdserverpb__member_list_response__descriptor);
    orlop_client_free(c->client); /* or its connection could count as one of them */
    c->client = NULL;
    for (size_t i = 0; i < list->n_members; i++) {
        const char *why = NULL;
        const Orloppb__DisconnectResponse *response = disconnect_at(c, list->members[i], &why);

        closed += response == NULL ? 0 : response->connections;
        if (response == NULL && why != NULL)
            fprintf(stderr, "Error: cannot close the connections to %s: %s\n", list->members[i]->name, why);
        failed |= response == NULL && why != NULL;
    }
    if (closed > 0 || failed)
        printf("Closed %" PRIu64 " connection%s. The client can connect again.\n", closed, closed == 1 ? "" : "s");
    else
        ctl_fail(CTL_ERROR, "%s has no connection; `orlopctl top --by client` shows the names and addresses",
                 c->line.args[0]);
    if (failed)
        ctl_end(c, CTL_ERROR);
}
