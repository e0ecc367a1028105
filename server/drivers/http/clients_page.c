#include "server/drivers/http/clients_page.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/mem.h"

enum { TIMEOUT_MS = 2000 };

struct question {
    struct clients_page *page;
    char member[64];
};

void clients_page_for_peer(const struct clients_page *p, const struct member_facts *f, struct buf *out)
{
    struct client_table table = {0};

    client_table_add_accounts(&table, p->accounts, f->config->name);
    json_begin_object(out, NULL);
    client_table_write(&table, out);
    json_end_object(out);
    client_table_deinit(&table);
}

static void respond(struct clients_page *p)
{
    struct buf body = {0}, requests = buf_take(&p->requests);

    json_begin_object(&body, NULL);
    client_table_write(&p->table, &body);
    json_begin_array(&body, "missing");
    buf_append_bytes(&body, buf_bytes(&p->missing));
    json_end_array(&body);
    json_end_object(&body);
    client_table_deinit(&p->table);
    *p = (struct clients_page){.accounts = p->accounts, .missing = p->missing};
    buf_deinit(&p->missing);
    for (size_t i = 0; i < requests.len / sizeof(void *); i++)
        http_reply(((void **)(void *)requests.data)[i], 200, "application/json", "Cache-Control: no-store\r\n",
                   buf_bytes(&body));
    buf_deinit(&requests);
    buf_deinit(&body);
}

static void answered(void *ctx, const struct peers_response *r)
{
    struct question *q = ctx;
    struct clients_page *p = q->page;

    if (r->status != 200 || !client_table_add_json(&p->table, r->body)) {
        json_begin_object(&p->missing, NULL);
        json_write_styled(&p->missing, "member", bytes_str(q->member), JSON_STYLE_LOG);
        json_write_text(&p->missing, "reason", r->status == 404 ? "it runs etcd" : "it does not respond");
        json_end_object(&p->missing);
    }
    mem_free(q);
    if (--p->awaited == 0)
        respond(p);
}

static void ask(struct clients_page *p, struct peers *peers, const struct member_info *m)
{
    struct question *q = mem_zalloc(sizeof *q);

    q->page = p;
    if (m->name != NULL && m->name[0] != '\0')
        snprintf(q->member, sizeof q->member, "%s", m->name);
    else
        snprintf(q->member, sizeof q->member, "%" PRIx64, m->id);
    p->awaited++;
    peers_request(peers, &(struct peers_request){.peer = m->id,
                                                 .method = "POST",
                                                 .path = "/orlop/clients",
                                                 .timeout_ms = TIMEOUT_MS,
                                                 .done = answered,
                                                 .ctx = q});
}

void clients_page_serve(struct clients_page *p, const struct member_facts *f, struct http_request *r)
{
    const struct cluster_info *cluster = node_cluster(f->node);

    buf_append(&p->requests, &r, sizeof(void *));
    if (p->awaited > 0)
        return;
    client_table_add_accounts(&p->table, p->accounts, f->config->name);
    for (size_t i = 0; i < cluster->member_count; i++)
        if (cluster->members[i].id != f->store->booted.member_id)
            ask(p, f->peers, &cluster->members[i]);
    if (p->awaited == 0)
        respond(p);
}
