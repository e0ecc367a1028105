#include "admin/managed/settings_record.h"

#include <inttypes.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/min.h"
#include "base/value.h"

enum { ENTRY_BITS = 12, RANDOM_BITS = 12, TERM_BITS = 20 };
enum { DAY_MS = 86400000 };

static bool is_in_record(const struct shared_entry *e)
{
    return text_after(e->key, SHARED_SETTING) != NULL || strcmp(e->key, SHARED_BACKUP_KEYS) == 0 ||
           strcmp(e->key, SHARED_K3S_TOKEN) == 0;
}

uint64_t settings_serial(const struct shared_state *s)
{
    uint64_t version = 0;

    for (const struct shared_entry *e = s->entries; e != NULL; e = e->next)
        if (is_in_record(e))
            version = max_u64(version, e->version);
    return version >> ENTRY_BITS;
}

static void add_if_missing(struct shared_state *s, const char *key)
{
    shared_put(s, key, shared_get(s, key));
}

void settings_stamp(struct shared_state *s, uint64_t term, uint16_t random)
{
    static const char *const optional[] = {SHARED_BACKUP_TARGET, SHARED_BACKUP_DELAY, SHARED_BACKUP_RETENTION,
                                           SHARED_WITNESS};
    const uint64_t counter = (settings_serial(s) >> (TERM_BITS + RANDOM_BITS)) + 1;
    const uint64_t serial =
        (counter << TERM_BITS | min_u64(term, (1u << TERM_BITS) - 1)) << RANDOM_BITS | random % (1u << RANDOM_BITS);

    for (size_t i = 0; i < ARRAY_LEN(optional); i++)
        add_if_missing(s, optional[i]);
    for (const char *const *name = managed_s3_variables; *name != NULL; name++)
        add_if_missing(s, text_printf(s->arena, SHARED_SETTING "%s", *name));
    for (struct shared_entry *e = s->entries; e != NULL; e = e->next)
        if (is_in_record(e))
            e->version = serial << ENTRY_BITS;
    settings_drop_corrections(s);
}

/* --- corrections --- */

void settings_drop_corrections(struct shared_state *s)
{
    SHARED_EACH(e, s, SHARED_CORRECTION)
        shared_set(s, e->key, "");
}

void settings_correct(struct shared_state *s, const char *name, const struct shared_state *wanted)
{
    struct shared_state changes = shared_new(s->arena);

    for (const struct shared_entry *e = wanted->entries; e != NULL; e = e->next)
        if (is_in_record(e) && !shared_agree(s, wanted, e->key))
            shared_put(&changes, e->key, e->value);
    shared_set(s, text_printf(s->arena, SHARED_CORRECTION "%s", name),
               changes.entries == NULL
                   ? ""
                   : text_printf(s->arena, "%" PRIu64 " %s", settings_serial(s), shared_encode(&changes)));
}

static const struct shared_entry *correction_of(const struct shared_state *s, const char *name)
{
    const char *text = text_after(shared_get(s, text_printf(s->arena, SHARED_CORRECTION "%s", name)),
                                  text_printf(s->arena, "%" PRIu64 " ", settings_serial(s)));
    struct shared_state changes;

    return text != NULL && shared_decode(s->arena, text, &changes) == NULL ? changes.entries : NULL;
}

bool settings_are_corrected(const struct shared_state *s, const char *name)
{
    return correction_of(s, name) != NULL;
}

struct shared_state settings_effective(struct arena *a, const struct shared_state *s, const char *name)
{
    struct shared_state effective = shared_copy(a, s);

    for (const struct shared_entry *e = correction_of(&effective, name); e != NULL; e = e->next)
        shared_set(&effective, e->key, e->value);
    return effective;
}

/* --- the backup's retention --- */

/* A value that cannot be read deletes nothing. */
static uint64_t retention_ms_of(const char *text)
{
    int64_t ns;

    return (uint64_t)(value_parse_period(text, &ns) == NULL && ns > 0 ? ns : INT64_MAX) / 1000000;
}

uint64_t settings_retention_ms(const struct shared_state *s, uint64_t own_ms, bool own_is_set)
{
    const char *shared = shared_get(s, SHARED_BACKUP_RETENTION);

    return *shared == '\0' ? own_ms : max_u64(retention_ms_of(shared), own_is_set ? own_ms : 0);
}

const char *settings_retention_to_adopt(const struct shared_state *s, uint64_t own_ms)
{
    const struct shared_entry *set = shared_find(s->entries, SHARED_BACKUP_RETENTION);
    const bool was_adopted = set != NULL && set->version % (1u << ENTRY_BITS) != 0;

    if (own_ms <= BACKUP_RETENTION_DEFAULT_MS ||
        (set != NULL && (!was_adopted || retention_ms_of(set->value) >= own_ms)))
        return NULL;
    return own_ms % DAY_MS == 0 ? text_printf(s->arena, "%" PRIu64 "d", own_ms / DAY_MS)
                                : text_printf(s->arena, "%" PRIu64 "s", (own_ms + 999) / 1000);
}

/* --- how they take effect --- */

bool settings_need_restart(const struct shared_entry *setting)
{
    return text_after(setting->key, SHARED_SETTING "AWS_") == NULL &&
           text_after(setting->key, SHARED_SETTING "ETCD_BACKUP_") == NULL;
}

const char *settings_restart_digest(const struct shared_state *s)
{
    struct shared_state read_at_start = shared_new(s->arena);

    SHARED_EACH(e, s, SHARED_SETTING)
        if (settings_need_restart(e))
            shared_set(&read_at_start, e->key, e->value);
    shared_set(&read_at_start, SHARED_FOUNDER, s->founder);
    return shared_digest(&read_at_start, "");
}

const char *settings_s3_variables(struct arena *a, const struct shared_state *s)
{
    struct buf lines = {0};

    SHARED_EACH(e, s, SHARED_SETTING "AWS_")
        buf_printf(&lines, "%s=%s\n", shared_name(e), e->value);
    return arena_take_text(a, &lines);
}
