#include "admin/activity/activity.h"

#include <assert.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <unistd.h>

#include "admin/conditions/catalogue.h"
#include "base/encoding/text.h"
#include "base/os/close_on_fork.h"
#include "server/dir/layout.h"

enum { FORMAT = 1 };

struct record {
    struct failure_part {
        char message[1023], format;
        char condition[64], reason[960];
    } failure;
    struct activity_part {
        char condition[64], percent[8], waits_for[96];
        uint8_t installation;
        char wal_dir[1024], urls[855];
    } activity;
};
static_assert(offsetof(struct record, activity) == 2048 && offsetof(struct record, activity.installation) == 2216,
              "the layout is stored");

#define SET_FIELD(field, text) snprintf(field, sizeof(field), "%s", (text) ?: "")
#define FIELD(a, field)        text_printf(a, "%.*s", (int)sizeof(field), field)

static const char *name_of(enum condition_id id)
{
    return id == CONDITION_NONE ? "" : catalogue_entry(id)->name;
}

static int open_file(struct activity_file file, int flags)
{
    return openat(file.dir, file.name, flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
}

/* The lock is shared, so that the next activity can be published before this one ends. */
int activity_publish(struct activity_file file, const struct activity_member *member, const struct condition *c)
{
    const int fd = open_file(file, O_RDWR | O_CREAT);
    struct activity_part part = {.installation = (uint8_t)member->installation};

    if (fd < 0)
        return -1;
    close_on_fork(fd);
    SET_FIELD(part.condition, name_of(c->id));
    SET_FIELD(part.percent, c->facts.percent);
    SET_FIELD(part.waits_for, c->facts.other);
    SET_FIELD(part.wal_dir, member->wal_dir);
    SET_FIELD(part.urls, member->urls);
    if (pwrite(fd, &part, sizeof part, offsetof(struct record, activity)) == (ssize_t)sizeof part &&
        fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK}) == 0)
        return fd;
    close(fd);
    return -1;
}

void activity_end(int fd)
{
    if (fd >= 0)
        close(fd);
}

/* It creates no file, because the failure may be that an operator is deleting the directory. */
void activity_note_failure(struct activity_file file, struct activity_failure failure)
{
    const int fd = open_file(file, O_WRONLY);
    struct failure_part part = {.format = FORMAT};

    if (fd < 0)
        return;
    SET_FIELD(part.message, failure.message);
    SET_FIELD(part.condition, name_of(failure.damage));
    SET_FIELD(part.reason, failure.reason);
    (void)!write(fd, &part, sizeof part);
    close(fd);
}

static struct activity read_file(struct arena *a, const char *path)
{
    const int fd = open_file((struct activity_file){AT_FDCWD, path}, O_RDONLY);
    struct flock lock = {.l_type = F_WRLCK};
    struct record r = {0};
    struct activity out = {0};

    if (fd >= 0) {
        out.is_held = fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
        (void)!read(fd, &r, sizeof r);
        close(fd);
        out.id = out.is_held ? catalogue_find(FIELD(a, r.activity.condition)) : CONDITION_NONE;
    }
    if (out.id != CONDITION_NONE) {
        out.percent = FIELD(a, r.activity.percent);
        out.waits_for = FIELD(a, r.activity.waits_for);
    }
    out.member = (struct activity_member){
        r.activity.installation < INSTALLED_ETCD ? (enum installation_kind)r.activity.installation : INSTALLED_BY_HAND,
        FIELD(a, r.activity.wal_dir), FIELD(a, r.activity.urls)};
    out.failure.message = FIELD(a, r.failure.message);
    if (r.failure.format == FORMAT) {
        out.failure.reason = FIELD(a, r.failure.reason);
        out.failure.damage = catalogue_find(FIELD(a, r.failure.condition));
    }
    /* A heal has listed the backup that the last run could not use, so that failure is over. */
    if (out.id == CONDITION_HOST_HEALING && out.failure.damage == CONDITION_HOST_AWAITS_BACKUP)
        out.failure = (struct activity_failure){"", "", CONDITION_NONE};
    return out;
}

struct activity activity_read(struct arena *a, const char *managed_dir)
{
    return read_file(a, text_printf(a, "%s/" ACTIVITY_MANAGED_NAME, managed_dir));
}

struct activity activity_read_data_dir(struct arena *a, const char *data_dir)
{
    return read_file(a, text_printf(a, "%s/" DIR_ACTIVITY_PATH, data_dir));
}

bool activity_explains_silence(const struct activity *a)
{
    return a->is_held ? a->id != CONDITION_NONE : *a->failure.message != '\0';
}

const char *activity_heal_refusal(struct arena *a, const struct activity *now, const struct installation *where)
{
    const struct condition heal = {now->id, .facts = {.percent = now->percent, .reason = now->failure.reason}};

    if (now->id != CONDITION_HOST_HEALING)
        return NULL;
    return text_printf(a, "nothing was changed: %s", condition_message(a, &heal, where));
}
