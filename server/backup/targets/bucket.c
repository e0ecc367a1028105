#include "server/backup/bucket.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/u64_map.h"
#include "server/backup/notes.h"

enum {
    MS_PER_NAME = 3000, /* 12 MB a day, at Amazon's 430 bytes for a name */
    NAMES_MIN = 100,    /* a short listing is billed like a long one */
    DENIED_MS = 3600 * 1000,
};

struct entry {
    uint64_t bytes, unix_ms;
    uint64_t event; /* the last that told about it */
    bool removed;   /* while a listing ran, which may still show it */
    char name[];
};

struct backup_bucket {
    uint64_t age_ms_max, started_ms;
    struct logger *logger;
    char prefix[18];
    pthread_mutex_t lock;        /* guards the rest */
    struct u64_map entries;      /* by the hash of the name */
    uint64_t events;             /* counts the ends of uploads and removals, and the starts of listings */
    unsigned listings, removals; /* that are running */
    uint64_t valid_until_ms, denied_until_ms;
};

struct target_bucket {
    struct backup_target base;
    struct backup_target *behind;
    struct backup_bucket *bucket;
};

/* --- the entries, under the lock ---------------------------------------------------------------------------------- */

static uint64_t id_of(const char *name)
{
    return backup_token_hash(name) | 1;
}

static struct entry *find_or_add(struct backup_bucket *b, const char *name)
{
    const uint64_t id = id_of(name);
    struct entry *e = u64_map_get(&b->entries, id);

    if (e == NULL) {
        e = mem_zalloc(sizeof *e + strlen(name) + 1);
        memcpy(e->name, name, strlen(name) + 1);
        u64_map_set(&b->entries, id, e);
    }
    return e;
}

static const struct entry *find(const struct backup_bucket *b, const char *name)
{
    const struct entry *e = u64_map_get(&b->entries, id_of(name));

    return e == NULL || e->removed ? NULL : e;
}

static void drop_before(struct backup_bucket *b, uint64_t event)
{
    struct u64_map kept = {0};
    struct entry *e;
    uint64_t id;

    for (size_t at = 0; (e = u64_map_next(&b->entries, &at, &id)) != NULL;) {
        if (e->event >= event)
            u64_map_set(&kept, id, e);
        else
            mem_free(e);
    }
    u64_map_deinit(&b->entries);
    b->entries = kept;
}

/* --- the operations ----------------------------------------------------------------------------------------------- */

static err_t pass_on(struct target_bucket *t, err_t err)
{
    snprintf(t->base.report, sizeof t->base.report, "%s", err == OK ? "" : t->behind->report);
    t->base.is_connected = t->behind->is_connected;
    return err;
}

static err_t bucket_put(struct backup_target *target, const char *name, const struct backup_source *s)
{
    struct target_bucket *t = (struct target_bucket *)target;
    struct backup_bucket *b = t->bucket;
    err_t err = t->behind->ops->put(t->behind, name, s);
    const struct entry *old;

    pthread_mutex_lock(&b->lock);
    old = find(b, name);
    if (err == ERR_DENIED && old != NULL && old->bytes == s->bytes)
        err = OK;
    if (err == OK) {
        struct entry *e = find_or_add(b, name);

        e->bytes = s->bytes;
        e->unix_ms = clock_unix_ms();
        e->event = ++b->events;
        e->removed = false;
    }
    pthread_mutex_unlock(&b->lock);
    return pass_on(t, err);
}

static err_t bucket_get(struct backup_target *target, const char *name, err_t (*take)(void *ctx, struct bytes part),
                        void *ctx)
{
    struct target_bucket *t = (struct target_bucket *)target;
    const err_t err = t->behind->ops->get(t->behind, name, take, ctx);

    pthread_mutex_lock(&t->bucket->lock);
    /* A check often reads a log part just as the writer removes it. */
    if (err == ERR_NOT_FOUND && t->bucket->removals == 0 && find(t->bucket, name) != NULL)
        t->bucket->valid_until_ms = 0;
    pthread_mutex_unlock(&t->bucket->lock);
    return pass_on(t, err);
}

/* Releases the lock during the request. */
static err_t try_removal(struct target_bucket *t, const char *name)
{
    struct backup_bucket *b = t->bucket;
    err_t err;

    b->removals++;
    pthread_mutex_unlock(&b->lock);
    err = t->behind->ops->remove(t->behind, name);
    pthread_mutex_lock(&b->lock);
    b->removals--;
    if (err != ERR_DENIED)
        return err;
    if (b->denied_until_ms == 0)
        log_info(b->logger, "the bucket allows no deletion, so it needs a lifecycle rule that expires old backups",
                 F_STR("object", name));
    b->denied_until_ms = clock_monotonic_ms() + DENIED_MS;
    return OK;
}

static err_t bucket_remove(struct backup_target *target, const char *name)
{
    struct target_bucket *t = (struct target_bucket *)target;
    struct backup_bucket *b = t->bucket;
    err_t err;

    pthread_mutex_lock(&b->lock);
    err = clock_monotonic_ms() < b->denied_until_ms ? OK : try_removal(t, name);
    if (err == OK && b->listings == 0) {
        mem_free(u64_map_remove(&b->entries, id_of(name)));
    } else if (err == OK) {
        struct entry *e = find_or_add(b, name);

        e->event = ++b->events;
        e->removed = true;
    }
    pthread_mutex_unlock(&b->lock);
    return pass_on(t, err);
}

struct refresh {
    struct target_bucket *target;
    uint64_t event;
    bool has_copy;
};

static void take_name(void *ctx, const char *name)
{
    struct refresh *r = ctx;
    const struct backup_target *behind = r->target->behind;
    struct backup_bucket *b = r->target->bucket;
    struct entry *e;

    r->has_copy |= strstr(name, "/copy-") != NULL;
    pthread_mutex_lock(&b->lock);
    e = find_or_add(b, name);
    if (e->event < r->event) {
        e->bytes = behind->listed_bytes;
        e->unix_ms = max_u64(e->unix_ms, behind->listed_unix_ms);
        e->event = r->event;
        e->removed = false;
    }
    pthread_mutex_unlock(&b->lock);
}

/* A new backup is listed more often at first, while someone is setting it up. */
static uint64_t expiry_ms(const struct backup_bucket *b, size_t names)
{
    const uint64_t now_ms = clock_monotonic_ms(), age_ms = min_u64(backup_bucket_pause_ms(names), b->age_ms_max);

    return now_ms + (names < NAMES_MIN ? min_u64(age_ms, 2 * (now_ms - b->started_ms)) : age_ms);
}

/* Releases the lock during the requests. */
static err_t refresh(struct target_bucket *t)
{
    struct backup_bucket *b = t->bucket;
    struct refresh r = {.target = t, .event = ++b->events};
    err_t err;

    b->listings++;
    pthread_mutex_unlock(&b->lock);
    err = t->behind->ops->list(t->behind, b->prefix, take_name, &r);
    pthread_mutex_lock(&b->lock);
    b->listings--;
    if (err == OK)
        drop_before(b, r.event);
    if (err == OK && r.has_copy)
        b->valid_until_ms = expiry_ms(b, t->behind->listed_names);
    return err;
}

struct listing {
    struct target_bucket *target;
    void (*each)(void *ctx, const char *name);
    void *ctx;
};

static void give_name(void *ctx, const char *name)
{
    const struct listing *l = ctx;

    l->target->base.listed_bytes = l->target->behind->listed_bytes;
    l->target->base.listed_unix_ms = l->target->behind->listed_unix_ms;
    l->each(l->ctx, name);
}

/* One that has only aged still serves while another thread replaces it. */
static bool is_valid(const struct backup_bucket *b)
{
    return clock_monotonic_ms() < b->valid_until_ms || (b->valid_until_ms != 0 && b->listings > 0);
}

static err_t list_cluster(const struct listing *l)
{
    struct backup_bucket *b = l->target->bucket;
    const struct entry *e;
    uint64_t id;
    err_t err;

    pthread_mutex_lock(&b->lock);
    err = is_valid(b) ? OK : refresh(l->target);
    for (size_t at = 0; err == OK && (e = u64_map_next(&b->entries, &at, &id)) != NULL;) {
        l->target->base.listed_bytes = e->bytes;
        l->target->base.listed_unix_ms = e->unix_ms;
        if (!e->removed)
            l->each(l->ctx, e->name);
    }
    pthread_mutex_unlock(&b->lock);
    return err;
}

static err_t bucket_list(struct backup_target *target, const char *prefix, void (*each)(void *ctx, const char *name),
                         void *ctx)
{
    struct target_bucket *t = (struct target_bucket *)target;
    struct listing l = {t, each, ctx};
    err_t err;

    t->behind->versions_unix_ms = target->versions_unix_ms;
    strcpy(t->behind->lists_after, target->lists_after);
    err = strcmp(prefix, t->bucket->prefix) == 0 ? list_cluster(&l)
                                                 : t->behind->ops->list(t->behind, prefix, give_name, &l);
    t->behind->versions_unix_ms = 0; /* a member only lists versions */
    target->listed_names = t->behind->listed_names;
    return pass_on(t, err);
}

static void bucket_close(struct backup_target *t)
{
    backup_target_close(((struct target_bucket *)t)->behind);
    mem_free(t);
}

struct backup_target *backup_bucket_wrap(struct backup_bucket *b, struct backup_target *behind)
{
    static const struct backup_target_ops ops = {bucket_put, bucket_get, bucket_list, bucket_remove, bucket_close};
    struct target_bucket *t;

    if (b == NULL)
        return behind;
    t = mem_alloc(sizeof *t);
    *t = (struct target_bucket){{.ops = &ops, .stop = behind->stop}, behind, b};
    return &t->base;
}

/* --- the shared state --------------------------------------------------------------------------------------------- */

uint64_t backup_bucket_pause_ms(size_t names)
{
    return max_u64(names, NAMES_MIN) * MS_PER_NAME;
}

struct backup_bucket *backup_bucket_new(uint64_t age_ms_max, struct logger *logger)
{
    struct backup_bucket *b = mem_zalloc(sizeof *b);

    b->age_ms_max = age_ms_max;
    b->started_ms = clock_monotonic_ms();
    b->logger = logger;
    pthread_mutex_init(&b->lock, NULL);
    return b;
}

void backup_bucket_free(struct backup_bucket *b)
{
    if (b == NULL)
        return;
    drop_before(b, UINT64_MAX);
    pthread_mutex_destroy(&b->lock);
    mem_free(b);
}

void backup_bucket_set_cluster(struct backup_bucket *b, uint64_t cluster)
{
    if (b != NULL)
        snprintf(b->prefix, sizeof b->prefix, "%016" PRIx64 "/", cluster);
}

bool backup_bucket_denies_removal(struct backup_bucket *b)
{
    bool denies;

    if (b == NULL)
        return false;
    pthread_mutex_lock(&b->lock);
    denies = clock_monotonic_ms() < b->denied_until_ms;
    pthread_mutex_unlock(&b->lock);
    return denies;
}

void backup_bucket_forget(struct backup_bucket *b)
{
    if (b == NULL)
        return;
    pthread_mutex_lock(&b->lock);
    b->valid_until_ms = 0;
    pthread_mutex_unlock(&b->lock);
}
