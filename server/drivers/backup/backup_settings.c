#include "server/drivers/backup/backup_settings.h"

#include <inttypes.h>
#include <stdio.h>

#include "admin/managed/managed_dir.h"
#include "base/mem.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "server/backup/notes.h"
#include "server/backup/writer.h"

enum { LOCAL_DELAY_MS = 25000, DAY_MS = 86400000 };

static uint64_t interval_ms(const struct config *c, const char *flag, int64_t ns, uint64_t default_ms)
{
    return default_ms != 0 && !config_given(c, flag) ? default_ms : ((uint64_t)ns + 999999) / 1000000;
}

/* `target` "": that of the flags. */
static struct backup_settings *of_flags(const struct config *c, const char *target)
{
    struct backup_settings *s = mem_zalloc(sizeof *s);
    const bool local = *target == '\0' && *c->backup_local_dir != '\0';

    s->access.url = text_printf(&s->arena, "%s", *target != '\0' ? target : c->backup_target);
    s->access.instance_role = c->backup_s3_instance_role;
    s->local_dir = local ? c->backup_local_dir : "";
    s->delay_ms = interval_ms(c, "backup-delay", c->backup_delay, local ? LOCAL_DELAY_MS : 0);
    s->copy_every_ms = interval_ms(c, "backup-copy-interval", c->backup_copy_interval, local ? DAY_MS : 0);
    s->verify_every_ms = interval_ms(c, "backup-verify-interval", c->backup_verify_interval, local ? 7 * DAY_MS : 0);
    s->retention_ms = c->backup_retention_ms;
    s->digest = "";
    return s;
}

static void take_delay(struct backup_settings *s, const char *text)
{
    int64_t ns;

    if (value_parse_duration(text, &ns) == NULL && ns / 1000000 >= 1000 && ns / 1000000 <= BACKUP_QUIET_MARK_MS)
        s->delay_ms = (uint64_t)ns / 1000000;
    else if (*text != '\0')
        snprintf(s->problem, sizeof s->problem, "the delay must be between 1s and 1m, not \"%.100s\"", text);
}

struct backup_settings *backup_settings_of(const struct config *config, const struct shared_state *shared)
{
    struct backup_settings *s = of_flags(config, shared->backup_target);
    const char *keys = shared->backup_keys;
    const char *delay = shared->backup_delay;
    char why[256] = "they turn encryption off";

    take_delay(s, delay);
    s->retention_ms = settings_retention_ms(shared, s->retention_ms, config_given(config, "backup-retention"));
    s->access.variables = settings_s3_variables(&s->arena, shared);
    if (backup_keys_parse(bytes_str(keys), why, sizeof why, &s->keys) != OK || !s->keys->encrypts)
        snprintf(s->problem, sizeof s->problem, "cannot use the backup keys: %s", why);
    s->access.keys = s->keys;
    s->founding = backup_token_hash(shared->id);
    s->digest = text_printf(&s->arena, "%s\n%s\n%" PRIu64 "\n%s%s", s->access.url, delay, s->retention_ms,
                            s->access.variables, text_sha256(&s->arena, bytes_str(keys)));
    return s;
}

struct backup_settings *backup_settings_load(const struct config *config)
{
    struct backup_settings *s = of_flags(config, ""), *managed;
    struct shared_state shared;
    const char *why;

    if (*config->managed_dir == '\0') {
        if (backup_keys_load(config->backup_key_file, s->problem, sizeof s->problem, &s->keys) == OK)
            s->access.keys = s->keys;
        return s;
    }
    why = managed_read_state(&s->arena, text_printf(&s->arena, "%s/cluster", config->managed_dir), &shared);
    if (why != NULL) {
        snprintf(s->problem, sizeof s->problem, "%s", why);
        return s;
    }
    shared = settings_effective(&s->arena, &shared, config->name);
    managed = backup_settings_of(config, &shared);
    backup_settings_free(s);
    return managed;
}

void backup_settings_free(struct backup_settings *s)
{
    if (s == NULL)
        return;
    backup_keys_free(s->keys);
    arena_deinit(&s->arena);
    mem_free(s);
}

err_t backup_settings_open(const struct backup_settings *s, const atomic_bool *stop, char *report, size_t report_size,
                           struct backup_target **out)
{
    if (s->problem[0] == '\0')
        return backup_target_open(&s->access, stop, report, report_size, out);
    snprintf(report, report_size, "%s", s->problem);
    return ERR_CONFIG;
}

uint64_t backup_retained_since_ms(const struct backup_settings *s)
{
    const uint64_t now_ms = clock_unix_ms();

    return now_ms - min_u64(now_ms, s->retention_ms);
}
