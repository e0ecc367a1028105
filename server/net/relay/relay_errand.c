#include "server/net/relay/relay_private.h"

#include "base/mem.h"

static void run_errand(struct relay_letter *l)
{
    l->errand->running = true;
    l->errand->run(l->errand);
}

static void free_errand(struct relay_errand *e)
{
    list_remove(&e->link);
    buf_deinit(&e->text);
    mem_free(e);
}

static void errand_done(struct relay_letter *l)
{
    l->errand->done(l->errand);
    free_errand(l->errand);
}

static struct relay_letter *errand_letter(void (*read)(struct relay_letter *l), struct relay_errand *e)
{
    struct relay_letter *l = relay_letter_new(read, NULL, (struct bytes){0});

    l->errand = e;
    return l;
}

void relay_errand_send(struct relay *r, struct relay_errand *e)
{
    e->relay = r;
    list_add_tail(&r->errands, &e->link);
    relay_ask(r, errand_letter(run_errand, e));
}

void relay_errand_done(struct relay_errand *e)
{
    e->running = false;
    relay_answer(e->relay, errand_letter(errand_done, e));
}

void relay_errands_stop(struct relay *r)
{
    LIST_EACH(it, &r->errands) {
        struct relay_errand *e = LIST_ENTRY(it, struct relay_errand, link);

        if (e->running)
            e->cancel(e);
    }
}

void relay_errands_free(struct relay *r)
{
    while (!list_empty(&r->errands))
        free_errand(LIST_ENTRY(r->errands.next, struct relay_errand, link));
}
