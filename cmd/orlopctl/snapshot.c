#include "cmd/orlopctl/snapshot.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "admin/managed/data_source.h"
#include "admin/managed/orloputl.h"
#include "base/buf.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "cmd/orlopctl/reader.h"
#include "proto/snapshot_index.h"

struct snapshot {
    const char *path;
    bool is_directory;
    struct snapshot_part part;
    FILE *index;
    int values; /* the descriptor of the snapshot, or of the extracted data */
    struct snapshot_index_trailer trailer;
    uint64_t read_count; /* entries since the rewind */
    struct snapshot_index_entry entry;
    struct buf key, value;
    struct orlop_kv kv;
};

static void require_index(bool is_valid)
{
    if (!is_valid)
        ctl_fail(CTL_IO, "cannot read the output of orloputl: use the one of this release");
}

bool snapshot_is_given(const struct line *l, const char *const *needs_server)
{
    if (!line_given(l, "snapshot"))
        return false;
    if (*line_text(l, "snapshot") == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "--snapshot is empty");
    for (; *needs_server != NULL; needs_server++)
        if (line_given(l, *needs_server))
            ctl_fail(CTL_BAD_ARGUMENTS,
                     "--snapshot reads the newest state of its source in key order, and takes no --%s", *needs_server);
    return true;
}

/* A member that is stopping gets a moment to release its lock. */
static FILE *make_index(struct ctl *c, const struct snapshot *s)
{
    const char *prefix = key_range_prefix(c, s->part.range);
    const char *words[9] = {orloputl_path(&c->arena), "snapshot", "index", "--timeout=1s"};
    size_t count = 4;

    if (*prefix != '\0')
        words[count++] = ctl_text(c, "--prefix=%s", prefix);
    if (s->part.omits_values)
        words[count++] = "--keys-only";
    words[count++] = "--";
    words[count++] = s->path;
    assert(count < ARRAY_LEN(words));
    return reader_run(c,
                      &(struct reader){.words = words, .source = ctl_text(c, "the %s %s", snapshot_noun(s), s->path)});
}

struct snapshot *snapshot_open(struct ctl *c, struct snapshot_part part)
{
    const char *path = line_text(&c->line, "snapshot");
    struct snapshot *s = mem_zalloc(sizeof *s);
    struct data_source source;
    const char *why = data_source_find(&c->arena, path, &source);
    FILE *index;

    if (why != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: %s", why);
    s->path = path;
    s->is_directory = data_source_is_directory(&source);
    s->part = part;
    index = s->index = make_index(c, s);
    require_index(fseeko(index, -(off_t)sizeof s->trailer, SEEK_END) == 0);
    require_index(fread(&s->trailer, sizeof s->trailer, 1, index) == 1 && s->trailer.magic == SNAPSHOT_INDEX_MAGIC);
    s->values = source.kind != DATA_SOURCE_SNAPSHOT ? fcntl(fileno(index), F_DUPFD_CLOEXEC, 0)
                                                    : open(path, O_RDONLY | O_CLOEXEC);
    if (s->values < 0)
        ctl_fail(CTL_IO, "nothing was changed: cannot open %s: %s", path, strerror(errno));
    snapshot_rewind(s);
    return s;
}

void snapshot_close(struct snapshot *s)
{
    if (s == NULL)
        return;
    close(s->values);
    fclose(s->index);
    buf_deinit(&s->key);
    buf_deinit(&s->value);
    mem_free(s);
}

int64_t snapshot_revision(const struct snapshot *s)
{
    return s->trailer.revision;
}

bool snapshot_is_short(const struct snapshot *s)
{
    return s->trailer.is_short != 0;
}

const char *snapshot_noun(const struct snapshot *s)
{
    return s->is_directory ? "data in" : "snapshot";
}

void snapshot_rewind(struct snapshot *s)
{
    require_index(fseeko(s->index, (off_t)s->trailer.extracted_bytes, SEEK_SET) == 0);
    s->read_count = 0;
}

static bool read_entry(struct snapshot *s)
{
    size_t len;

    if (s->read_count == s->trailer.entry_count)
        return false;
    require_index(fread(&s->entry, sizeof s->entry, 1, s->index) == 1);
    len = (size_t)s->entry.key_len;
    buf_clear(&s->key);
    require_index(fread(buf_reserve(&s->key, len), len, 1, s->index) == 1);
    buf_advance(&s->key, len);
    s->read_count++;
    return true;
}

bool snapshot_next(struct snapshot *s, struct bytes *key)
{
    while (read_entry(s)) {
        if (key_range_contains(s->part.range, buf_bytes(&s->key))) {
            *key = buf_bytes(&s->key);
            return true;
        }
    }
    return false;
}

static struct bytes read_value(struct snapshot *s)
{
    const size_t len = s->entry.value_len;
    uint8_t *data = buf_reserve(&s->value, len + 1); /* an empty value has an address too */
    const ssize_t got = pread(s->values, data, len, (off_t)s->entry.value_at);

    if (got < 0)
        ctl_fail(CTL_IO, "the command stopped, because %s cannot be read: %s", s->path, strerror(errno));
    if ((size_t)got != len || crc32c_update(0, data, len) != s->entry.value_crc)
        ctl_fail(CTL_IO, "the command stopped, because %s has changed meanwhile; repeat it with a copy of it", s->path);
    return bytes_of(data, len);
}

const struct orlop_kv *snapshot_get(struct snapshot *s)
{
    assert(s->read_count > 0);
    s->kv = (struct orlop_kv){.key = ctl_bytes(buf_bytes(&s->key)),
                              .value = s->part.omits_values ? (struct orlop_bytes){NULL, s->entry.value_len}
                                                            : ctl_bytes(read_value(s)),
                              .create_revision = s->entry.create_revision,
                              .mod_revision = s->entry.mod_revision,
                              .version = s->entry.version,
                              .lease = s->entry.lease};
    return &s->kv;
}

int64_t snapshot_lease(const struct snapshot *s)
{
    return s->entry.lease;
}

int64_t snapshot_lease_ttl(const struct snapshot *s)
{
    return s->entry.lease_ttl;
}
