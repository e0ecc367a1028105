#include "server/net/relay/relay_private.h"

#include "base/mem.h"

static void run_task(struct relay_item *l)
{
    l->task->running = true;
    l->task->run(l->task);
}

static void free_task(struct relay_task *e)
{
    list_remove(&e->link);
    buf_deinit(&e->text);
    mem_free(e);
}

static void task_done(struct relay_item *l)
{
    l->task->done(l->task);
    free_task(l->task);
}

static struct relay_item *task_item(void (*read)(struct relay_item *l), struct relay_task *e)
{
    struct relay_item *l = relay_item_new(read, NULL, (struct bytes){0});

    l->task = e;
    return l;
}

void relay_task_send(struct relay *r, struct relay_task *e)
{
    e->relay = r;
    list_add_tail(&r->tasks, &e->link);
    relay_ask(r, task_item(run_task, e));
}

void relay_task_done(struct relay_task *e)
{
    e->running = false;
    relay_answer(e->relay, task_item(task_done, e));
}

void relay_tasks_stop(struct relay *r)
{
    LIST_EACH(it, &r->tasks) {
        struct relay_task *e = LIST_ENTRY(it, struct relay_task, link);

        if (e->running)
            e->cancel(e);
    }
}

void relay_tasks_free(struct relay *r)
{
    while (!list_empty(&r->tasks))
        free_task(LIST_ENTRY(r->tasks.next, struct relay_task, link));
}
