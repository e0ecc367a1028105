#include "server/net/loop/mail.h"

static bool flush(struct net_flusher *f)
{
    struct mail *m = LIST_ENTRY(f, struct mail, flusher);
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
    struct mail *m = LIST_ENTRY(t, struct mail, take);
    struct list letters;

    if (m->stopped)
        return;
    list_init(&letters);
    pthread_mutex_lock(&m->lock);
    list_move_all(&letters, &m->sent);
    m->posted = false;
    pthread_mutex_unlock(&m->lock);
    while (!list_empty(&letters)) {
        struct letter *l = LIST_ENTRY(letters.next, struct letter, link);

        list_remove(&l->link);
        m->read(m->ctx, l);
    }
}

void mail_open(struct mail *m, struct runtime *from, struct runtime *to, void (*read)(void *ctx, struct letter *l),
               void *ctx)
{
    *m = (struct mail){.from = from, .to = to, .read = read, .ctx = ctx, .flusher.flush = flush, .take.run = take};
    pthread_mutex_init(&m->lock, NULL);
    list_init(&m->written);
    list_init(&m->sent);
    list_add_tail(&from->flushers, &m->flusher.link);
}

void mail_write(struct mail *m, struct letter *l)
{
    list_add_tail(&m->written, &l->link);
    m->from->unsettled = true;
}

void mail_stop(struct mail *m)
{
    m->stopped = true;
}

void mail_close(struct mail *m, void (*drop)(struct letter *l))
{
    list_move_all(&m->sent, &m->written);
    while (!list_empty(&m->sent)) {
        struct letter *l = LIST_ENTRY(m->sent.next, struct letter, link);

        list_remove(&l->link);
        drop(l);
    }
    pthread_mutex_destroy(&m->lock);
}
