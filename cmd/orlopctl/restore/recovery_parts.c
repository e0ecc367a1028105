#include "cmd/orlopctl/restore/recovery_parts.h"

#include <fnmatch.h>

#include "cmd/orlopctl/k3s/k3s_common.h"

#define K3S_PART "k3s/" /* and the name of a setting */

enum { DIGEST_CHARS = 16 };

/* Any other vital entry, such as a setting, is a part of its own. */
static const struct group {
    const char *keys; /* a pattern */
    const char *part, *words;
} groups[] = {
    {"vital/@(client|peer)-ca?(-key)", "cas", "the CAs"},
    {SHARED_BACKUP_KEYS, "backup-keys", "the backup keys"},
    {"@(" SHARED_K3S_TOKEN "|" SHARED_K3S_OLD_TOKEN "*)", "k3s-token", "k3s's server token"},
    {SHARED_ID, "id", "the cluster's ID (by a restore)"},
    {SHARED_OPEN_METRICS, "expose-metrics", "--expose-metrics"},
};

/* NULL: the entry is in no part, or in several. Revocations are in none, because the backup has them too. */
static const char *part_of(const char *key)
{
    for (size_t i = 0; i < ARRAY_LEN(groups); i++)
        if (fnmatch(groups[i].keys, key, FNM_EXTMATCH) == 0)
            return groups[i].part;
    if (strcmp(key, SHARED_K3S_SETTINGS) == 0 || text_after(key, SHARED_REVOKED) != NULL)
        return NULL;
    return text_after(key, SHARED_VITAL);
}

static const char *words_for(struct arena *a, const char *part)
{
    for (size_t i = 0; i < ARRAY_LEN(groups); i++)
        if (strcmp(groups[i].part, part) == 0)
            return groups[i].words;
    return text_printf(a, "%s %s", text_after(part, K3S_PART) != NULL ? "k3s's" : "the setting", basename(part));
}

static void add_to_part(struct variables *parts, const char *part, const char *key, const char *value)
{
    const char *text = text_printf(parts->arena, "%s %s %s", variables_get(parts, part), key, value);

    variables_set(parts, part,
                  text_printf(parts->arena, "%.*s", DIGEST_CHARS, text_sha256(parts->arena, bytes_str(text))));
}

static struct variables parts_of(const struct managed *m, const struct shared_state *state)
{
    const struct variables k3s = k3s_common_chosen(m, state);
    struct variables parts = {m->arena, NULL};

    SHARED_EACH(e, state, "")
        if (part_of(e->key) != NULL)
            add_to_part(&parts, part_of(e->key), e->key, e->value);
    VARIABLES_EACH(e, &k3s, "")
        add_to_part(&parts, text_printf(m->arena, K3S_PART "%s", e->key), e->key, e->value);
    return parts;
}

void recovery_parts_record(struct managed *m)
{
    const struct variables parts = parts_of(m, &m->shared);
    const char *digest = shared_digest(&m->shared, SHARED_VITAL), *record = digest;

    VARIABLES_EACH(e, &parts, "")
        record = text_printf(m->arena, "%s\n%s=%s", record, e->key, e->value);
    shared_set(&m->shared, SHARED_RECOVERY, digest);
    shared_set(&m->shared, SHARED_RECOVERY_PARTS, record);
}

static struct variables recorded_parts(const struct managed *m)
{
    struct variables parts = {m->arena, NULL};

    for (char **line = text_split(m->arena, shared_get(&m->shared, SHARED_RECOVERY_PARTS), "\n"); *line != NULL;
         line++) {
        const char *part = strsep(line, "=");

        if (strcmp(part, "revoked") != 0) /* release 0.12.0 records that part */
            variables_set(&parts, part, *line ?: "");
    }
    return parts;
}

static struct recovery_changes changes_since(const struct managed *m, struct variables before)
{
    const struct variables now = parts_of(m, &m->shared);
    struct variables all = {m->arena, NULL};
    struct recovery_changes changes = {0};

    variables_set_all(&all, before);
    variables_set_all(&all, now);
    VARIABLES_EACH(e, &all, "") {
        const char **list =
            k3s_common_is_component(text_after(e->key, K3S_PART) ?: "") ? &changes.other : &changes.vital;

        if (strcmp(variables_get(&before, e->key), variables_get(&now, e->key)) != 0)
            *list =
                text_printf(m->arena, "%s%s%s", *list ?: "", *list != NULL ? ", " : "", words_for(m->arena, e->key));
    }
    return changes;
}

struct recovery_changes recovery_parts_since(const struct managed *m, const struct shared_state *file)
{
    return changes_since(m, parts_of(m, file));
}

struct recovery_changes recovery_parts_since_newest(const struct managed *m, const struct shared_state *at_hand)
{
    const char *digest = m->shared.recovery_digest, *record = shared_get(&m->shared, SHARED_RECOVERY_PARTS);
    const char *vital = NULL;

    if (strcmp(digest, shared_digest(&m->shared, SHARED_VITAL)) == 0)
        return (struct recovery_changes){0};
    if (*digest != '\0' && text_after(record, digest) != NULL)
        return changes_since(m, recorded_parts(m));
    if (at_hand != NULL && strcmp(digest, shared_digest(at_hand, SHARED_VITAL)) == 0)
        return recovery_parts_since(m, at_hand);
    /* The file is stale whatever the record says, but the record may tell why. */
    if (strcmp(digest, SHARED_OUTDATED) == 0 && *record != '\0')
        vital = changes_since(m, recorded_parts(m)).vital;
    return (struct recovery_changes){.vital = vital ?: RECOVERY_UNKNOWN_PARTS};
}
