#include "admin/managed/state_lines.h"

#include <ctype.h>

#include "base/buf.h"
#include "base/err.h"

enum { KEY_BYTES_MAX = 256, SUM_DIGITS = 64 };

/* Every key is one of these, or begins with one that ends with a slash. */
static const char *const names[] = {
    SHARED_VITAL,        SHARED_ID,           SHARED_FOUNDER,    SHARED_MEMBERS,        SHARED_PREDECESSORS,
    SHARED_REPLACES,     SHARED_RESTORED,     SHARED_OLD_CA,     SHARED_SERVER,         SHARED_ABSENT,
    SHARED_CORRECTION,   SHARED_LIFETIME,     SHARED_RECOVERY,   SHARED_RECOVERY_PARTS, SHARED_TOKEN,
    SHARED_ISSUED,       SHARED_OLD_SERVER,   SHARED_OLD_REPORT, SHARED_IMPORTED,       SHARED_K3S_SERVER,
    SHARED_DEFAULT,      SHARED_OPEN_METRICS, SHARED_PROVISION,  SHARED_HORIZON,        SHARED_K3S_HOST,
    SHARED_K3S_REPLACED,
};

struct packed {
    char *text;      /* without white space */
    bool *after_gap; /* for each character: white space was before it */
};

/* A line break may stand for a space, or may have been inserted anywhere. A quoted mail has '>' before each line. */
static struct packed pack(struct arena *a, const char *text, bool breaks_are_gaps)
{
    const struct packed p = {arena_zalloc(a, strlen(text) + 1), arena_zalloc(a, strlen(text) + 1)};

    for (size_t len = 0; *text != '\0'; text++) {
        if (*text == '\n' || *text == '\r') {
            p.after_gap[len] |= breaks_are_gaps;
            while (text[1] == '>')
                text += text[2] == ' ' ? 2 : 1;
        } else if (isspace((unsigned char)*text)) {
            p.after_gap[len] = true;
        } else {
            p.text[len++] = *text;
        }
    }
    return p;
}

static bool begins_with_name(const char *text)
{
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (text_after(text, names[i]) != NULL)
            return true;
    return false;
}

/* The length of the version at `at`, or 0. Without a value, the next key may follow it directly. */
static size_t version_len(const struct packed *p, size_t at)
{
    size_t end = at;

    if (!p->after_gap[at])
        return 0;
    while (isdigit((unsigned char)p->text[end]) && (end == at || !p->after_gap[end]))
        end++;
    return p->after_gap[end] || p->text[end] == '\0' || begins_with_name(p->text + end) ? end - at : 0;
}

/* The length of the key at `at`, if a version follows it; or 0. */
static size_t key_len(const struct packed *p, size_t at)
{
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        size_t len;

        if (p->text[at] != *names[i] || text_after(p->text + at, names[i]) == NULL)
            continue;
        len = strlen(names[i]);
        while (names[i][strlen(names[i]) - 1] == '/' && len < KEY_BYTES_MAX && version_len(p, at + len) == 0 &&
               strchr("%", p->text[at + len]) == NULL)
            len++;
        if (version_len(p, at + len) > 0)
            return len;
    }
    return 0;
}

/* Appends the entries from `at` to the end of the text, each with a line break before it. */
static void append_entries(const struct packed *p, size_t at, struct buf *out)
{
    struct bytes previous = BYTES_LIT("");

    while (p->text[at] != '\0') {
        const struct bytes key = bytes_of(p->text + at, key_len(p, at));

        if (key.len > 0 && bytes_cmp(previous, key) < 0) {
            const size_t version = version_len(p, at + key.len);

            buf_printf(out, "\n%.*s %.*s ", (int)key.len, p->text + at, (int)version, p->text + at + key.len);
            at += key.len + version;
            previous = key;
        } else {
            buf_append_byte(out, (uint8_t)p->text[at++]);
        }
    }
}

/* The text with its lines restored. NULL: it has no beginning or no checksum, or more than one beginning. */
static const char *restore_lines(struct arena *a, struct packed p)
{
    static const char magic[] = "orlop-cluster1";
    char *const start = strstr(p.text, magic), *sum = start;
    struct buf out = {0};

    while (sum != NULL && (sum = strstr(sum + 1, "sha256")) != NULL &&
           strspn(sum + strlen("sha256"), "0123456789abcdef") < SUM_DIGITS)
        continue;
    if (sum == NULL || strstr(sum, magic) != NULL)
        return NULL;
    *sum = '\0';
    buf_append_str(&out, "orlop-cluster 1");
    append_entries(&p, (size_t)(start - p.text) + strlen(magic), &out);
    buf_printf(&out, "\nsha256 %.*s\n", SUM_DIGITS, sum + strlen("sha256"));
    return arena_take_text(a, &out);
}

const char *state_lines_decode(struct arena *a, const char *text, struct shared_state *out)
{
    const char *const why = shared_decode(a, text, out);

    for (int breaks_are_gaps = 0; why != NULL && breaks_are_gaps <= 1; breaks_are_gaps++)
        if (shared_decode(a, restore_lines(a, pack(a, text, breaks_are_gaps)) ?: "", out) == NULL)
            return NULL;
    return why;
}
