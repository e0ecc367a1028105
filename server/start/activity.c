/* What the member tells the commands on its host while its ports do not respond (admin/activity/activity.h). */
#include "server/start/start_private.h"

#include <fcntl.h>

#include "admin/activity/activity.h"
#include "base/encoding/text.h"
#include "server/builder/damage.h"
#include "storage/disk/disk_posix.h"

/* A start must leave an empty directory empty, and that of etcd or of a later release untouched. */
static bool has_own_member(const struct start *m)
{
    const struct dir_state *s = m->dir == NULL ? NULL : data_dir_state(m->dir);

    return s != NULL && s->kind <= DIR_CORRUPT && (s->kind >= DIR_UNWRITTEN || s->incarnation != 0);
}

/* `name` NULL: there is no place for it. */
static struct activity_file find_file(const struct start *m, struct arena *a)
{
    struct disk_at at;

    if (*m->config->managed_dir != '\0')
        return (struct activity_file){AT_FDCWD, text_printf(a, "%s/" ACTIVITY_MANAGED_NAME, m->config->managed_dir)};
    if (!has_own_member(m))
        return (struct activity_file){0};
    at = disk_posix_at(data_dir_disk(m->dir), DIR_ACTIVITY_PATH);
    return (struct activity_file){at.dir, at.name};
}

static struct activity_member describe_member(const struct start *m, struct arena *a)
{
    const struct config *c = m->config;
    const struct config_list *const lists[] = {&c->advertise_client_urls, &c->listen_client_urls,
                                               &c->initial_advertise_peer_urls, &c->listen_peer_urls};
    const char *wal = m->dir == NULL ? "" : data_dir_wal(m->dir);
    struct buf urls = {0};

    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        for (size_t i = 0; i < lists[l]->count; i++)
            buf_printf(&urls, "%s ", lists[l]->items[i]);
    return (struct activity_member){m->installation.kind, *wal == '/' ? wal : "", arena_take_text(a, &urls)};
}

void start_set_busy(struct start *m, const struct condition *c)
{
    const int last = m->activity;
    struct arena arena = {0};
    const struct activity_file file = find_file(m, &arena);

    m->activity = -1;
    if (file.name != NULL) {
        const struct activity_member member = describe_member(m, &arena);

        m->activity = activity_publish(file, &member, c);
    }
    activity_end(last);
    arena_deinit(&arena);
}

static void note(const struct start *m, struct activity_failure failure)
{
    struct arena arena = {0};
    const struct activity_file file = find_file(m, &arena);

    if (file.name != NULL)
        activity_note_failure(file, failure);
    arena_deinit(&arena);
}

void start_end_activity(struct start *m)
{
    activity_end(m->activity);
    m->activity = -1;
}

void start_note_ready(struct start *m)
{
    note(m, (struct activity_failure){0});
    start_end_activity(m);
}

void start_note_failure(const struct start *m)
{
    note(m, (struct activity_failure){m->why, m->damage != CONDITION_NONE ? m->damage_reason : m->why, m->damage});
}

void start_add_advice(struct start *m)
{
    if (m->damage != CONDITION_NONE)
        damage_add_step(m->damage, data_dir_state(m->dir), &m->installation, m->why);
}
