#include "admin/managed/shared_state.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stddef.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/min.h"
#include "base/url.h"
#include "base/value.h"

#define MAGIC  "orlop-cluster "
#define FORMAT "1"

static const struct field {
    const char *key;
    size_t offset;
    bool is_required;
} fields[] = {
    {SHARED_ID, offsetof(struct shared_state, id), true},
    {SHARED_FOUNDER, offsetof(struct shared_state, founder), false},
    {SHARED_MEMBERS, offsetof(struct shared_state, members), false},
    {SHARED_PREDECESSORS, offsetof(struct shared_state, predecessors), false},
    {SHARED_CLIENT_CA, offsetof(struct shared_state, client_ca), true},
    {SHARED_CLIENT_CA_KEY, offsetof(struct shared_state, client_ca_key), true},
    {SHARED_PEER_CA, offsetof(struct shared_state, peer_ca), true},
    {SHARED_PEER_CA_KEY, offsetof(struct shared_state, peer_ca_key), true},
    {SHARED_LIFETIME, offsetof(struct shared_state, lifetime), true},
    {SHARED_CLUSTER_TOKEN, offsetof(struct shared_state, cluster_token), true},
    {SHARED_BACKUP_TARGET, offsetof(struct shared_state, backup_target), false},
    {SHARED_BACKUP_DELAY, offsetof(struct shared_state, backup_delay), false},
    {SHARED_BACKUP_KEYS, offsetof(struct shared_state, backup_keys), false},
    {SHARED_WITNESS, offsetof(struct shared_state, witness), false},
    {SHARED_K3S_TOKEN, offsetof(struct shared_state, k3s_token), false},
    {SHARED_K3S_SETTINGS, offsetof(struct shared_state, k3s_settings), false},
    {SHARED_OPEN_METRICS, offsetof(struct shared_state, open_metrics), false},
    {SHARED_RECOVERY, offsetof(struct shared_state, recovery_digest), false},
};

static const char *value_of(const struct shared_state *s, const struct field *f)
{
    return *(const char *const *)(const void *)((const char *)s + f->offset);
}

static void update_fields(struct shared_state *s)
{
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++)
        *(const char **)(void *)((char *)s + f->offset) = shared_get(s, f->key);
}

struct shared_state shared_new(struct arena *a)
{
    struct shared_state s = {.arena = a};

    update_fields(&s);
    return s;
}

struct shared_state shared_borrow(struct arena *scratch, const struct shared_state *s)
{
    struct shared_state borrowed = *s;

    borrowed.arena = scratch;
    return borrowed;
}

void shared_check(const struct shared_state *s)
{
    for (const struct shared_entry *e = s->entries; e != NULL && e->next != NULL; e = e->next)
        assert(strcmp(e->key, e->next->key) < 0);
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++)
        assert(strcmp(value_of(s, f), shared_get(s, f->key)) == 0);
}

const char *shared_lack(const struct shared_state *s)
{
    for (const struct field *f = fields; f < fields + ARRAY_LEN(fields); f++)
        if (f->is_required && *value_of(s, f) == '\0')
            return f->key;
    return NULL;
}

const char *shared_get(const struct shared_state *s, const char *key)
{
    for (const struct shared_entry *e = s->entries; e != NULL; e = e->next)
        if (strcmp(e->key, key) == 0)
            return e->value;
    return "";
}

bool shared_agree(const struct shared_state *a, const struct shared_state *b, const char *key)
{
    return strcmp(shared_get(a, key), shared_get(b, key)) == 0;
}

/* The link to the entry of `key`, from `link` on. A missing entry is inserted. */
static struct shared_entry **place(struct shared_state *s, struct shared_entry **link, const char *key)
{
    while (*link != NULL && strcmp((*link)->key, key) < 0)
        link = &(*link)->next;
    if (*link == NULL || strcmp((*link)->key, key) != 0) {
        struct shared_entry *e = arena_alloc(s->arena, sizeof *e);

        *e = (struct shared_entry){.next = *link, .key = text_printf(s->arena, "%s", key), .value = ""};
        *link = e;
    }
    return link;
}

void shared_put(struct shared_state *s, const char *key, const char *value)
{
    (*place(s, &s->entries, key))->value = text_printf(s->arena, "%s", value);
    update_fields(s);
}

void shared_set(struct shared_state *s, const char *key, const char *value)
{
    if (strcmp(shared_get(s, key), value) == 0)
        return;
    (*place(s, &s->entries, key))->version++;
    shared_put(s, key, value);
}

/* Appends the lines that the entry lacks. That is a change, so its version rises. */
static bool add_lines(struct shared_state *s, struct shared_entry *e, const char *lines)
{
    const char *before = e->value;
    struct arena scratch = {0};

    for (char **line = text_split(&scratch, lines, "\n"); *line != NULL; line++)
        if (strstr(e->value, *line) == NULL)
            e->value = text_printf(s->arena, "%s%s\n", e->value, *line);
    arena_deinit(&scratch);
    e->version += e->value != before;
    return e->value != before;
}

/* --- forgetting --- */

int64_t shared_horizon_s(const struct shared_state *s)
{
    const struct shared_entry *e = shared_find(s->entries, SHARED_HORIZON);

    return e == NULL || e->version > INT64_MAX ? 0 : (int64_t)e->version;
}

void shared_set_horizon(struct shared_state *s, int64_t horizon_s)
{
    struct shared_entry e = {.key = SHARED_HORIZON, .value = "certificates", .version = (uint64_t)horizon_s};

    if (horizon_s > 0)
        shared_merge_entries(s, &e, 1);
}

void shared_remove_horizon(struct shared_state *s)
{
    struct shared_entry **link = place(s, &s->entries, SHARED_HORIZON);

    *link = (*link)->next;
}

/* A record begins with its expiry time (issued.h). *records is for shared_seek(), in the state that has `e`. */
static bool is_forgotten(const struct shared_entry *e, const struct shared_entry **records, int64_t horizon_s)
{
    const char *revoked = text_after(e->key, SHARED_REVOKED);

    if (revoked != NULL && shared_seek(records, SHARED_ISSUED, revoked))
        e = *records;
    return text_after(e->key, SHARED_ISSUED) != NULL && strtoll(e->value, NULL, 10) < horizon_s;
}

static bool drop_forgotten(struct shared_state *s, const char *prefix, int64_t horizon_s)
{
    const struct shared_entry *records = s->entries;
    bool changed = false;

    for (struct shared_entry **link = &s->entries; *link != NULL;) {
        if (text_after((*link)->key, prefix) != NULL && is_forgotten(*link, &records, horizon_s)) {
            *link = (*link)->next;
            changed = true;
        } else {
            link = &(*link)->next;
        }
    }
    return changed;
}

/* --- merging --- */

bool shared_merge(struct shared_state *s, const struct shared_state *other)
{
    const int64_t horizon_s = (int64_t)max_u64((uint64_t)shared_horizon_s(s), (uint64_t)shared_horizon_s(other));
    const struct shared_entry *records = other->entries;
    struct shared_entry **link = &s->entries;
    bool changed = false;

    if (horizon_s != 0) { /* a revocation needs its record to be judged */
        changed |= drop_forgotten(s, SHARED_REVOKED, horizon_s);
        changed |= drop_forgotten(s, SHARED_ISSUED, horizon_s);
    }
    for (const struct shared_entry *o = other->entries; o != NULL; o = o->next) {
        const char *loser = o->value;

        if (horizon_s != 0 && is_forgotten(o, &records, horizon_s))
            continue;
        link = place(s, link, o->key);
        if (o->version > (*link)->version || (o->version == (*link)->version && strcmp(o->value, (*link)->value) > 0)) {
            loser = (*link)->value;
            (*link)->value = text_printf(s->arena, "%s", o->value);
            (*link)->version = o->version;
            changed = true;
        }
        if (strcmp(o->key, SHARED_BACKUP_KEYS) == 0)
            changed |= add_lines(s, *link, loser);
    }
    update_fields(s);
    return changed;
}

static int by_key(const void *a, const void *b)
{
    return strcmp(((const struct shared_entry *)a)->key, ((const struct shared_entry *)b)->key);
}

void shared_merge_entries(struct shared_state *s, struct shared_entry *entries, size_t count)
{
    qsort(entries, count, sizeof *entries, by_key);
    for (size_t i = 0; i < count; i++)
        entries[i].next = i + 1 < count ? &entries[i + 1] : NULL;
    shared_merge(s, &(struct shared_state){.entries = count > 0 ? entries : NULL});
}

struct shared_state shared_copy(struct arena *a, const struct shared_state *s)
{
    struct shared_state copy = shared_new(a);

    shared_merge(&copy, s);
    return copy;
}

struct shared_state shared_select(struct arena *a, const struct shared_state *s, const char *prefix)
{
    struct shared_state part = shared_new(a);

    SHARED_EACH(e, s, prefix) {
        (*place(&part, &part.entries, e->key))->version = e->version;
        shared_put(&part, e->key, e->value);
    }
    return part;
}

const struct shared_entry *shared_find(const struct shared_entry *e, const char *prefix)
{
    while (e != NULL && (*e->value == '\0' || text_after(e->key, prefix) == NULL))
        e = e->next;
    return e;
}

const char *shared_name(const struct shared_entry *e)
{
    const char *slash = strrchr(e->key, '/');

    return slash == NULL ? e->key : slash + 1;
}

bool shared_seek(const struct shared_entry **from, const char *prefix, const char *name)
{
    while ((*from = shared_find(*from, prefix)) != NULL && strcmp(shared_name(*from), name) < 0)
        *from = (*from)->next;
    return *from != NULL && strcmp(shared_name(*from), name) == 0;
}

static void append_line(struct buf *out, const struct shared_entry *e, uint64_t version)
{
    buf_printf(out, "%s %" PRIu64 "%s", e->key, version, *e->value == '\0' ? "" : " ");
    for (const uint8_t *p = (const uint8_t *)e->value; *p != '\0'; p++) {
        if (*p <= ' ' || *p > '~' || *p == '%')
            buf_printf(out, "%%%02X", *p);
        else
            buf_append_byte(out, *p);
    }
    buf_append_byte(out, '\n');
}

size_t shared_entry_bytes(const struct shared_entry *e)
{
    struct buf line = {0};
    size_t bytes;

    append_line(&line, e, e->version);
    bytes = line.len;
    buf_deinit(&line);
    return bytes;
}

const char *shared_digest(const struct shared_state *s, const char *prefix)
{
    struct buf all = {0};

    SHARED_EACH(e, s, prefix)
        append_line(&all, e, 0);
    return text_sha256(s->arena, bytes_str(arena_take_text(s->arena, &all)));
}

const char *shared_settings_digest(const struct shared_state *s)
{
    return text_printf(s->arena, "%s%s%s", shared_digest(s, SHARED_SETTING), shared_digest(s, SHARED_BACKUP_KEYS),
                       shared_digest(s, SHARED_FOUNDER));
}

void shared_outdate_recovery_file(struct shared_state *s)
{
    if (*s->recovery_digest != '\0')
        shared_set(s, SHARED_RECOVERY, SHARED_OUTDATED);
}

static const char *encode_entries(const struct shared_state *s)
{
    struct buf out = {0};

    buf_append_str(&out, MAGIC FORMAT "\n");
    for (const struct shared_entry *e = s->entries; e != NULL; e = e->next)
        append_line(&out, e, e->version);
    return arena_take_text(s->arena, &out);
}

const char *shared_encode(const struct shared_state *s)
{
    const char *entries = encode_entries(s);

    return text_printf(s->arena, "%ssha256 %s\n", entries, text_sha256(s->arena, bytes_str(entries)));
}

static struct shared_entry *decode_entry(struct arena *arena, char *line)
{
    struct shared_entry *e = arena_zalloc(arena, sizeof *e);
    const char *key = strsep(&line, " "), *version = strsep(&line, " ");
    const struct bytes encoded = bytes_str(line ?: "");
    uint8_t *value = arena_zalloc(arena, encoded.len + 1);

    url_unescape(encoded, value);
    e->key = key;
    e->value = (const char *)value;
    return version != NULL && value_parse_uint(version, UINT64_MAX, &e->version) == NULL ? e : NULL;
}

static char *next_line(char **rest)
{
    for (char *line; (line = strsep(rest, "\r\n")) != NULL;) {
        line = text_trim(line);
        if (*line != '\0' && *line != '#')
            return line;
    }
    return NULL;
}

/* A prompt or a file name may have the same word. */
static const char *find_magic(const char *text)
{
    while ((text = strstr(text, MAGIC)) != NULL && !isdigit((unsigned char)text[strlen(MAGIC)]))
        text++;
    return text;
}

const char *shared_decode(struct arena *arena, const char *text, struct shared_state *out)
{
    struct shared_state s = shared_new(arena);
    struct shared_entry **link = &s.entries;
    char *rest = text_printf(arena, "%s", find_magic(text) ?: ""), *line = next_line(&rest);
    const char *format = line == NULL ? NULL : text_after(line, MAGIC), *previous = "", *sum = NULL;

    if (format == NULL)
        return "it was not written by orlopctl";
    if (strtoul(format, NULL, 10) != strtoul(FORMAT, NULL, 10))
        return "it has the format of a newer release";
    while ((line = next_line(&rest)) != NULL && (sum = text_after(line, "sha256 ")) == NULL) {
        *link = decode_entry(arena, line);
        if (*link == NULL || strcmp(previous, (*link)->key) >= 0)
            break;
        previous = (*link)->key;
        link = &(*link)->next;
    }
    if (sum == NULL || strcmp(format, FORMAT) != 0 ||
        strcmp(sum, text_sha256(arena, bytes_str(encode_entries(&s)))) != 0)
        return "it is incomplete, or was changed";
    if (find_magic(rest ?: "") != NULL)
        return "it has the content of several files; keep only the newest";
    update_fields(&s);
    *out = s;
    return NULL;
}
