#include "server/net/conn/client_certificates.h"

#include <pthread.h>
#include <stdio.h>

#include "base/crc32c.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/u64_map.h"

enum {
    REMEMBER_MS = 10 * 60 * 1000,
    CLIENTS_MAX = 16384, /* beyond it, none is remembered without a connection */
    NAME_BYTES_MAX = 64,
};

struct client_certificate {
    struct list link;
    uint64_t id;
    char label[CLIENT_LABEL_BYTES];
    struct trust_period period;
    int64_t presented_s, logged_until;
    bool is_automatic;
    size_t connections;
    uint64_t closed_ms;
};

struct client_certificates {
    struct logger *logger;
    bool (*renews)(struct bytes name);
    pthread_mutex_t lock;
    struct list list;
    struct u64_map by_id;
};

struct client_certificates *client_certificates_new(struct logger *logger, bool (*renews)(struct bytes name))
{
    struct client_certificates *all = mem_zalloc(sizeof *all);

    all->logger = logger;
    all->renews = renews;
    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->list);
    return all;
}

static void forget(struct client_certificates *all, struct client_certificate *c)
{
    u64_map_remove(&all->by_id, c->id);
    list_remove(&c->link);
    mem_free(c);
}

void client_certificates_free(struct client_certificates *all)
{
    LIST_EACH_SAFE(it, next, &all->list)
        forget(all, LIST_ENTRY(it, struct client_certificate, link));
    u64_map_deinit(&all->by_id);
    pthread_mutex_destroy(&all->lock);
    mem_free(all);
}

struct client_certificate *client_certificates_add(struct client_certificates *all, struct bytes name,
                                                   const char *address, struct trust_period period)
{
    const char *port = strrchr(address, ':');
    const struct bytes host = port == NULL ? BYTES_LIT("a Unix socket") : bytes_of(address, (size_t)(port - address));
    const struct bytes shown = name.len > 0 ? name : BYTES_LIT("(no common name)");
    const uint64_t id =
        (uint64_t)crc32c_update(0, shown.data, shown.len) << 32 | crc32c_update(0, host.data, host.len) | 1;
    struct client_certificate *c;

    pthread_mutex_lock(&all->lock);
    c = u64_map_get(&all->by_id, id);
    if (c == NULL) {
        c = mem_zalloc(sizeof *c);
        c->id = id;
        snprintf(c->label, sizeof c->label, "%.*s at %.*s", (int)min_size(shown.len, NAME_BYTES_MAX), shown.data,
                 (int)host.len, host.data);
        u64_map_set(&all->by_id, id, c);
        list_add_tail(&all->list, &c->link);
    }
    c->period = period;
    c->is_automatic = period.until - period.from < PERIOD_WARNING_S || (all->renews != NULL && all->renews(name));
    c->presented_s = clock_unix_s();
    c->connections++;
    pthread_mutex_unlock(&all->lock);
    return c;
}

/* The clock may have been set back since the handshake. */
static bool ends_soon(const struct client_certificate *c, int64_t now_s)
{
    const int64_t lifetime_s = c->period.until - c->period.from;

    return period_ends_soon(c->period.until - now_s, lifetime_s) &&
           (!c->is_automatic || period_ends_soon(c->period.until - c->presented_s, lifetime_s));
}

void client_certificates_release(struct client_certificates *all, struct client_certificate *c, uint64_t now_ms)
{
    if (c == NULL)
        return;
    pthread_mutex_lock(&all->lock);
    c->closed_ms = now_ms;
    if (--c->connections == 0 && (!ends_soon(c, clock_unix_s()) || all->by_id.count > CLIENTS_MAX))
        forget(all, c);
    pthread_mutex_unlock(&all->lock);
}

static void count(struct logger *logger, struct client_certificate *c, int64_t now_s, struct expiring_clients *out)
{
    const int64_t left_s = c->period.until > now_s ? c->period.until - now_s : 0;

    if (c->logged_until != c->period.until)
        log_warn(logger, "a client's certificate has expired or soon will; issue a new one", F_STR("client", c->label),
                 F_UINT("seconds-left", (uint64_t)left_s));
    c->logged_until = c->period.until;
    if (out->count++ > 0 && out->left_s <= left_s)
        return;
    out->left_s = left_s;
    memcpy(out->first, c->label, sizeof out->first);
}

struct expiring_clients client_certificates_check(struct client_certificates *all, uint64_t now_ms)
{
    const int64_t now_s = clock_unix_s();
    struct expiring_clients out = {0};

    pthread_mutex_lock(&all->lock);
    LIST_EACH_SAFE(it, next, &all->list) {
        struct client_certificate *c = LIST_ENTRY(it, struct client_certificate, link);

        if (c->connections == 0 && now_ms >= c->closed_ms + REMEMBER_MS)
            forget(all, c);
        else if (ends_soon(c, now_s))
            count(all->logger, c, now_s, &out);
    }
    pthread_mutex_unlock(&all->lock);
    return out;
}
