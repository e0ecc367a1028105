#include "base/queue/fair_queue.h"

#include <assert.h>

#include "base/mem.h"

/* Idle flows keep their charge, or a client that waits for each response would always count as a newcomer. */
enum { IDLE_FLOWS_MAX = 2048 };

struct flow {                /* a client or a connection */
    struct heap_entry entry; /* in its level, by the time after its next turn, until it is found without items */
    struct list idle;        /* otherwise */
    uint64_t id, time, last_work;
    struct fair_level connections; /* of a client */
    struct list items;             /* of a connection */
};

static uint64_t client_id(struct fair_key key)
{
    return key.client << 1 | 1;
}

static uint64_t connection_id(struct fair_key key)
{
    return (key.client * 0x9e3779b97f4a7c15 + key.connection) << 2 | 2;
}

static void leave_idle(struct fair_queue *q, struct flow *f)
{
    q->idle_count -= !list_empty(&f->idle);
    list_remove(&f->idle);
}

static void become_idle(struct fair_queue *q, struct flow *f)
{
    leave_idle(q, f);
    list_add_tail(&q->idle, &f->idle);
    q->idle_count++;
}

static void free_flow(struct flow *f)
{
    assert(list_empty(&f->items));
    heap_deinit(&f->connections.waiting);
    mem_free(f);
}

/* A client becomes idle after its connections, so it is also forgotten after them. Their times count from its own. */
static void forget_oldest(struct fair_queue *q)
{
    while (q->idle_count > IDLE_FLOWS_MAX) {
        struct flow *f = LIST_ENTRY(q->idle.next, struct flow, idle);

        leave_idle(q, f);
        u64_map_remove(&q->flows, f->id);
        free_flow(f);
    }
}

static struct flow *flow_of(struct fair_queue *q, uint64_t id)
{
    struct flow *f = u64_map_get(&q->flows, id);

    if (f != NULL)
        return f;
    if (q->flows.count == 0)
        list_init(&q->idle);
    f = mem_zalloc(sizeof *f);
    f->id = id;
    list_init(&f->idle);
    list_init(&f->items);
    u64_map_set(&q->flows, id, f);
    return f;
}

static void place(struct fair_queue *q, struct fair_level *level, struct flow *f)
{
    f->entry.tie = ++q->serial;
    heap_set(&level->waiting, &f->entry, f->time + f->last_work);
}

static void activate(struct fair_queue *q, struct fair_level *level, struct flow *f)
{
    if (f->entry.place != 0)
        return;
    leave_idle(q, f);
    f->time = f->time > level->now ? f->time : level->now;
    place(q, level, f);
}

void fair_queue_add(struct fair_queue *q, struct fair_key key, struct list *item)
{
    struct flow *client = flow_of(q, client_id(key)), *connection = flow_of(q, connection_id(key));

    list_add_tail(&connection->items, item);
    activate(q, &client->connections, connection);
    activate(q, &q->clients, client);
    forget_oldest(q);
}

static struct flow *next_of(const struct fair_level *level)
{
    return level->waiting.count == 0 ? NULL : LIST_ENTRY(heap_min(&level->waiting), struct flow, entry);
}

struct list *fair_queue_first(struct fair_queue *q)
{
    struct flow *client;

    while ((client = next_of(&q->clients)) != NULL) {
        struct flow *connection = next_of(&client->connections);

        if (connection == NULL) {
            heap_remove(&q->clients.waiting, &client->entry);
            become_idle(q, client);
        } else if (list_empty(&connection->items)) {
            heap_remove(&client->connections.waiting, &connection->entry);
            become_idle(q, connection);
        } else {
            return connection->items.next;
        }
    }
    return NULL;
}

/* The level's time advances by what each of its flows would have got, had they shared that work. */
static void charge(struct fair_queue *q, struct fair_level *level, struct flow *f, uint64_t work)
{
    const size_t flows = level->waiting.count + (f->entry.place == 0);

    level->now += work / flows;
    level->now = level->now > f->time ? level->now : f->time;
    f->time += work;
    f->last_work = work;
    if (!list_empty(&f->items) || f->connections.waiting.count > 0) {
        place(q, level, f);
    } else {
        heap_remove(&level->waiting, &f->entry);
        become_idle(q, f);
    }
}

void fair_queue_charge(struct fair_queue *q, struct fair_key key, uint64_t work)
{
    struct flow *client = flow_of(q, client_id(key));

    charge(q, &client->connections, flow_of(q, connection_id(key)), work);
    charge(q, &q->clients, client, work);
    forget_oldest(q);
}

bool fair_queue_has(const struct fair_queue *q, struct fair_key key)
{
    const struct flow *f = u64_map_get(&q->flows, connection_id(key));

    return f != NULL && !list_empty(&f->items);
}

void fair_queue_deinit(struct fair_queue *q)
{
    struct flow *f;
    uint64_t id;

    for (size_t at = 0; (f = u64_map_next(&q->flows, &at, &id)) != NULL;)
        free_flow(f);
    u64_map_deinit(&q->flows);
    heap_deinit(&q->clients.waiting);
}
