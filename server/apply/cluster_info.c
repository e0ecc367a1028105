#include "base/mem.h"
#include "server/apply/applier_private.h"

struct cluster_info *cluster_info_ref(struct cluster_info *c)
{
    atomic_fetch_add_explicit(&c->refs, 1, memory_order_relaxed);
    return c;
}

static void free_urls(char **urls, size_t count)
{
    for (size_t i = 0; i < count; i++)
        mem_free(urls[i]);
    mem_free(urls);
}

void cluster_info_unref(struct cluster_info *c)
{
    if (c == NULL || atomic_fetch_sub_explicit(&c->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (size_t i = 0; i < c->member_count; i++) {
        mem_free(c->members[i].name);
        free_urls(c->members[i].peer_urls, c->members[i].peer_url_count);
        free_urls(c->members[i].client_urls, c->members[i].client_url_count);
    }
    mem_free(c->members);
    mem_free(c->removed);
    buf_deinit(&c->barred_names);
    mem_free(c->alarms);
    mem_free(c);
}

const struct member_info *cluster_info_member(const struct cluster_info *c, uint64_t id)
{
    for (size_t i = 0; i < c->member_count; i++)
        if (c->members[i].id == id)
            return &c->members[i];
    return NULL;
}

bool cluster_info_was_removed(const struct cluster_info *c, uint64_t id)
{
    for (size_t i = 0; i < c->removed_count; i++)
        if (c->removed[i] == id)
            return true;
    return false;
}

uint8_t *barred_name_find(const struct buf *names, const char *name)
{
    for (size_t at = 0; at < names->len; at += strlen((const char *)names->data + at) + 1)
        if (strcmp((const char *)names->data + at, name) == 0)
            return names->data + at;
    return NULL;
}

bool cluster_info_bars_name(const struct cluster_info *c, const char *name)
{
    return barred_name_find(&c->barred_names, name) != NULL;
}

void applied_run_free(struct applied_run *r)
{
    if (r == NULL)
        return;
    kv_view_unref(r->view);
    mem_free(r->results);
    buf_deinit(&r->replies);
    if (r->events != NULL)
        watch_batch_unref(r->events);
    mem_free(r->leases);
    cluster_info_unref(r->cluster);
    auth_state_unref(r->auth);
    for (size_t i = 0; i < r->token_count; i++) {
        mem_free(r->tokens[i].letters);
        mem_free(r->tokens[i].user);
    }
    mem_free(r->tokens);
    mem_free(r);
}
