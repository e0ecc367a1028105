#include "server/backup/alarms.h"

#include "storage/disk/dir_files.h"

#define ALARMS_DIR  "member"
#define ALARMS_FILE ALARMS_DIR "/orlop.backup-alarms"
enum {
    FORMAT = 1,
    WORD_BYTES = 8,
    ALARM_BYTES = 2 * WORD_BYTES,
    FILE_BYTES_MAX = WORD_BYTES + BACKUP_ALARMS_MAX * ALARM_BYTES,
};

/* Returns a->count if there is no such alarm. */
static size_t find(const struct backup_alarms *a, uint64_t member)
{
    size_t i = 0;

    while (i < a->count && a->all[i].member != member)
        i++;
    return i;
}

bool backup_alarms_update(struct backup_alarms *a, const struct cluster_info *cluster, uint64_t applied)
{
    const struct backup_alarms before = *a;
    bool changed = false;

    for (size_t i = 0; i < a->count; i++)
        a->all[i].active = false;
    for (size_t i = 0; i < cluster->alarm_count; i++) {
        const size_t at = find(a, cluster->alarms[i].member_id);

        if (cluster->alarms[i].type != ALARM_CORRUPT || at == BACKUP_ALARMS_MAX)
            continue;
        a->count += at == a->count;
        a->all[at] = (struct backup_alarm){cluster->alarms[i].member_id, applied, true};
    }
    for (size_t i = 0; i < a->count; i++)
        changed = changed || i >= before.count || a->all[i].active != before.all[i].active;
    return changed;
}

bool backup_alarms_accuse(const struct backup_alarms *a, uint64_t member)
{
    for (size_t i = 0; i < a->count; i++)
        if (a->all[i].active && (a->all[i].member == member || a->all[i].member == 0))
            return true;
    return false;
}

bool backup_alarms_forget(struct backup_alarms *a, const struct backup_alarms *noted)
{
    const size_t count = a->count;
    struct backup_alarms kept = {0};

    for (size_t i = 0; i < a->count; i++) {
        const size_t at = find(noted, a->all[i].member);

        if (a->all[i].active || at == noted->count || noted->all[at].active || noted->all[at].last != a->all[i].last)
            kept.all[kept.count++] = a->all[i];
    }
    *a = kept;
    return kept.count != count;
}

err_t backup_alarms_load(struct backup_alarms *a, struct disk *disk)
{
    struct buf file = {0};
    err_t err = dir_file_read(disk, ALARMS_FILE, FILE_BYTES_MAX, &file);

    *a = (struct backup_alarms){0};
    if (err == OK && (file.len % ALARM_BYTES != WORD_BYTES || be64_decode(file.data) != FORMAT))
        err = ERR_CORRUPT;
    for (size_t at = WORD_BYTES; err == OK && at < file.len; at += ALARM_BYTES)
        a->all[a->count++] =
            (struct backup_alarm){be64_decode(file.data + at), be64_decode(file.data + at + WORD_BYTES), false};
    buf_deinit(&file);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t backup_alarms_save(const struct backup_alarms *a, struct disk *disk)
{
    uint8_t file[FILE_BYTES_MAX];
    size_t len = WORD_BYTES;
    err_t err;

    be64_encode(file, FORMAT);
    for (size_t i = 0; i < a->count; i++, len += ALARM_BYTES) {
        be64_encode(file + len, a->all[i].member);
        be64_encode(file + len + WORD_BYTES, a->all[i].last);
    }
    err = dir_file_write(disk, ALARMS_FILE, bytes_of(file, len));
    return err == OK ? disk->ops->sync_dir(disk, ALARMS_DIR) : err;
}
