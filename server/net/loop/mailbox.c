#include "server/net/loop/mailbox.h"

static bool flush(struct net_flusher *f)
{
    struct mailbox *m = LIST_ENTRY(f, struct mailbox, flusher);
    bool first;

    if (list_empty(&m->written))
        return false;
    pthread_mutex_lock(&m->lock);
    list_move_all(&m->sent, &m->written);
    first = !m->posted;
    m->posted = true;
    pthread_mutex_unlock(&m->lock);
    if (first)
        runtime_post(m->to, &m->take);
    return false;
}

static void take(struct runtime_task *t)
{
    struct mailbox *m = LIST_ENTRY(t, struct mailbox, take);
    struct list items;

    if (m->stopped)
        return;
    list_init(&items);
    pthread_mutex_lock(&m->lock);
    list_move_all(&items, &m->sent);
    m->posted = false;
    pthread_mutex_unlock(&m->lock);
    while (!list_empty(&items)) {
        struct mailbox_item *l = LIST_ENTRY(items.next, struct mailbox_item, link);

        list_remove(&l->link);
        m->read(m->ctx, l);
    }
}

void mailbox_open(struct mailbox *m, struct runtime *from, struct runtime *to,
                  void (*read)(void *ctx, struct mailbox_item *l), void *ctx)
{
    *m = (struct mailbox){.from = from, .to = to, .read = read, .ctx = ctx, .flusher.flush = flush, .take.run = take};
    pthread_mutex_init(&m->lock, NULL);
    list_init(&m->written);
    list_init(&m->sent);
    list_add_tail(&from->flushers, &m->flusher.link);
}

void mailbox_write(struct mailbox *m, struct mailbox_item *l)
{
    list_add_tail(&m->written, &l->link);
    m->from->unsettled = true;
}

void mailbox_stop(struct mailbox *m)
{
    m->stopped = true;
}

void mailbox_close(struct mailbox *m, void (*drop)(struct mailbox_item *l))
{
    list_move_all(&m->sent, &m->written);
    while (!list_empty(&m->sent)) {
        struct mailbox_item *l = LIST_ENTRY(m->sent.next, struct mailbox_item, link);

        list_remove(&l->link);
        drop(l);
    }
    pthread_mutex_destroy(&m->lock);
}
