#include "admin/managed/managed_dir.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "admin/managed/issued.h"
#include "admin/managed/outbound.h"
#include "admin/managed/state_lines.h"
#include "base/buf.h"
#include "base/os/folders.h"
#include "base/os/host_address.h"
#include "base/os/whole_file.h"
#include "base/url.h"
#include "server/dir/layout.h"

const char *managed_path(const struct managed *m, const char *name)
{
    return text_printf(m->arena, "%s/%s", m->dir, name);
}

const char *managed_state_path(const struct managed *m, const char *name)
{
    return text_printf(m->arena, "%s/%s", m->state_dir, name);
}

const char *managed_data_path(const struct managed *m, const char *name)
{
    return text_printf(m->arena, "%s/%s", m->data_dir, name);
}

bool managed_awaits_founder(const struct managed *m)
{
    return *m->shared.founder == '\0';
}

const char *managed_next_data_path(const struct managed *m)
{
    return managed_state_path(m, text_printf(m->arena, MANAGED_RESTORING "/%s", m->shared.id));
}

const char *managed_host(struct arena *a, const char *address)
{
    return strchr(address, ':') == NULL ? address : text_printf(a, "[%s]", address);
}

const char *managed_url(struct arena *a, const char *address, int port)
{
    return text_printf(a, "https://%s:%d", managed_host(a, address), port);
}

const char *managed_expand(struct arena *a, const char *value, const char *address)
{
    static const char mark[] = "${ORLOP_ADDRESS}";

    for (const char *at; (at = strstr(value, mark)) != NULL;)
        value = text_printf(a, "%.*s%s%s", (int)(at - value), value, managed_host(a, address), at + strlen(mark));
    return value;
}

const struct managed_member *managed_members(struct arena *a, const char *list)
{
    char **items = text_split(a, list, ",");
    struct managed_member *members;
    size_t count = 0;

    while (items[count] != NULL)
        count++;
    members = arena_zalloc(a, (count + 1) * sizeof *members);
    for (struct managed_member *next = members; *items != NULL; items++) {
        const char *name = strsep(items, "=");
        struct bytes host, port;
        struct url url;

        if (*items != NULL && url_parse(*items, &url) && url_split(bytes_str(url.rest), &host, &port))
            *next++ = (struct managed_member){name, *items, text_printf(a, "%.*s", (int)host.len, host.data)};
    }
    return members;
}

const char *managed_member_url(const struct shared_state *s, const char *name)
{
    const struct managed_member *one = managed_members(s->arena, s->members);

    while (one->name != NULL && strcmp(one->name, name) != 0)
        one++;
    return one->peer_url ?: "";
}

const char *managed_members_with_self(const struct managed *m)
{
    struct buf list = {0};

    buf_printf(&list, "%s=%s", m->name, managed_url(m->arena, m->address, MANAGED_PEER_PORT));
    for (const struct managed_member *other = managed_members(m->arena, m->shared.members); other->name != NULL;
         other++) {
        const char *moved = server_url(&m->shared, other->name), *url = *moved != '\0' ? moved : other->peer_url;

        if (strcmp(other->name, m->name) != 0 && memmem(list.data, list.len, url, strlen(url)) == NULL)
            buf_printf(&list, ",%s=%s", other->name, url);
    }
    return arena_take_text(m->arena, &list);
}

/* The format is ASCII. That is what remains of UTF-16 and of a byte-order mark, which a copy may have gained. */
static const char *ascii_of(struct arena *a, struct bytes content)
{
    struct buf text = {0};

    for (size_t i = 0; i < content.len; i++)
        if (content.data[i] == 0xa0) /* of a no-break space */
            buf_append_byte(&text, ' ');
        else if (content.data[i] != 0 && content.data[i] < 0x80)
            buf_append_byte(&text, content.data[i]);
    return arena_take_text(a, &text);
}

enum { STATE_FILE_BYTES_MAX = 6 << 20 }; /* a recovery file may have comments and other line endings */

const char *managed_read_state(struct arena *a, const char *path, struct shared_state *out)
{
    const struct bytes content = whole_file_read(a, path, STATE_FILE_BYTES_MAX);
    const char *why = content.data == NULL ? strerror(errno) : state_lines_decode(a, ascii_of(a, content), out);

    return why == NULL ? NULL : text_printf(a, "cannot read %s: %s", path, why);
}

struct managed managed_new(struct arena *a, const char *dir)
{
    return (struct managed){.arena = a, .dir = dir, .shared = shared_new(a), .settings.arena = a};
}

static const char *directory(const struct managed *m, const char *variable, const char *by_default)
{
    char *path = text_printf(m->arena, "%s", variables_get(&m->settings, variable));

    for (size_t len = strlen(path); len > 1 && path[len - 1] == '/'; len--)
        path[len - 1] = '\0';
    return *path == '\0' ? by_default : path;
}

void managed_set_state_dir(struct managed *m, const char *state_dir)
{
    m->state_dir = state_dir;
    m->data_dir = directory(m, "ETCD_DATA_DIR", managed_state_path(m, "data"));
    m->backup_dir = directory(m, "ETCD_BACKUP_LOCAL_DIR", managed_state_path(m, "backup"));
    m->wal_dir = directory(m, "ETCD_WAL_DIR", "");
}

/* The service's unit always names the default data directory. That counts only until the data has moved from there. */
static bool is_vacated_default(const struct managed *m, const struct variable *e)
{
    return strcmp(e->key, "ETCD_DATA_DIR") == 0 &&
           (strcmp(e->value, STATE_DIR "/data") == 0 || strcmp(e->value, managed_state_path(m, "data")) == 0) &&
           access(text_printf(m->arena, "%s/member", e->value), F_OK) != 0;
}

static const char *read_settings(struct managed *m, const struct variables *overrides)
{
    const char *path = managed_path(m, "member.env"), *text = whole_file_text(m->arena, path), *invalid;

    if (text == NULL)
        return text_printf(m->arena, "cannot read %s: %s", path, strerror(errno));
    invalid = variables_parse(text, &m->settings);
    if (invalid != NULL)
        return text_printf(m->arena, "%s has a line that is not NAME=VALUE: %s", path, invalid);
    m->commented = variables_find_comment(m->arena, text);
    m->name = variables_get(&m->settings, "ETCD_NAME");
    m->interface = variables_get(&m->settings, "ORLOP_INTERFACE");
    m->address = host_address_follow(m->arena, variables_get(&m->settings, "ORLOP_ADDRESS"), m->interface);
    m->state_dir = directory(m, "ORLOP_STATE_DIR", "");
    if (!managed_is_name(m->name) || !managed_is_address(m->address) || *m->state_dir != '/')
        return text_printf(
            m->arena, "%s needs a valid ETCD_NAME, ORLOP_ADDRESS and ORLOP_STATE_DIR%s", path,
            m->commented == NULL
                ? ""
                : text_printf(m->arena, "; move the comment after %s to a line of its own", m->commented));
    VARIABLES_EACH(e, overrides, "ETCD_")
        if (!is_vacated_default(m, e))
            variables_set(&m->settings, e->key, e->value);
    variables_set_all(&m->settings, outbound_of(m->arena, *overrides));
    managed_set_state_dir(m, m->state_dir);
    return NULL;
}

const char *managed_load(struct arena *a, const char *dir, const struct variables *overrides, struct managed *out)
{
    const char *why;

    *out = managed_new(a, dir);
    why = read_settings(out, overrides ?: &(struct variables){0})
              ?: managed_read_state(a, managed_path(out, "cluster"), &out->shared);
    if (why == NULL && shared_lack(&out->shared) != NULL)
        return text_printf(a, "%s lacks the entry %s", managed_path(out, "cluster"), shared_lack(&out->shared));
    return why;
}

static const char *write_file(struct arena *a, const char *path, const char *text)
{
    return whole_file_write(path, bytes_str(text), 0600) ? NULL
                                                         : text_printf(a, "cannot write %s: %s", path, strerror(errno));
}

/* The member's address is stored as its variable, so that the file is also right on a clone. */
const char *managed_store_listeners(const struct managed *m, const char *const *urls, size_t count)
{
    struct arena *a = m->arena;
    const char *path = managed_path(m, MANAGED_LISTENERS),
               *own = text_printf(a, "https://%s:", managed_host(a, m->address));
    const char *text = "# Written by the member, for the gateway.\nETCD_LISTEN_CLIENT_URLS=";

    for (size_t i = 0; i < count; i++) {
        const char *port = text_after(urls[i], own);

        text = text_printf(a, "%s%s%s%s", text, port == NULL ? "" : "https://${ORLOP_ADDRESS}:", port ?: urls[i],
                           i + 1 < count ? "," : "\n");
    }
    return strcmp(whole_file_text(a, path) ?: "", text) == 0 ? NULL : write_file(a, path, text);
}

static const char *merge_file(const char *dir, struct shared_state *s)
{
    const char *path = text_printf(s->arena, "%s/cluster", dir);
    struct shared_state stored = shared_new(s->arena);
    const char *why = managed_read_state(s->arena, path, &stored);

    if (why != NULL)
        return why;
    if (!shared_agree(s, &stored, SHARED_ID))
        return "this member belongs to another cluster, or to this one before or after a recovery";
    shared_merge(s, &stored);
    if (issued_state_bytes(s) > SHARED_BYTES_MAX && issued_state_bytes(s) > issued_state_bytes(&stored))
        return "the cluster's records of tokens and certificates have reached their limit of about 4 MiB";
    return shared_merge(&stored, s) ? write_file(s->arena, path, shared_encode(s)) : NULL;
}

static const char *replace_file(const char *dir, struct shared_state *s)
{
    return write_file(s->arena, text_printf(s->arena, "%s/cluster", dir), shared_encode(s));
}

static const char *under_lock(const char *dir, struct shared_state *s,
                              const char *(*change)(const char *dir, struct shared_state *s))
{
    const int lock = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const char *why = lock < 0 || flock(lock, LOCK_EX) != 0
                          ? text_printf(s->arena, "cannot lock %s: %s", dir, strerror(errno))
                          : change(dir, s);

    if (lock >= 0)
        close(lock);
    return why;
}

const char *managed_store_state(const char *dir, struct shared_state *s)
{
    shared_check(s);
    assert(shared_lack(s) == NULL);
    return under_lock(dir, s, merge_file);
}

/* --- retiring --- */

static const char *create_next_data(const struct managed *m)
{
    const char *path = managed_next_data_path(m);

    return folders_make(path, 0700) == OK ? NULL : text_printf(m->arena, "cannot create %s: %s", path, strerror(errno));
}

const char *managed_store_successor(const struct managed *m)
{
    struct shared_state next = shared_copy(m->arena, &m->shared);

    return create_next_data(m) ?: under_lock(m->dir, &next, replace_file);
}

bool managed_has_next_data(const struct managed *m)
{
    return !managed_awaits_founder(m) && access(managed_next_data_path(m), F_OK) == 0;
}

/* The file is emptied durably: after a crash, it must not retire the next data too. */
const char *managed_convert_retired_file(const struct managed *m)
{
    const char *path = managed_path(m, "retired");

    if (strcmp(whole_file_text(m->arena, path) ?: "", m->shared.id) != 0)
        return NULL;
    return create_next_data(m) ?: write_file(m->arena, path, "");
}

const char *managed_dismiss(const struct managed *m)
{
    return write_file(m->arena, managed_path(m, "dismissed"), "");
}

bool managed_is_dismissed(const struct managed *m)
{
    return access(managed_path(m, "dismissed"), F_OK) == 0;
}

bool managed_has_moved(const struct managed *m)
{
    const char *registered = managed_member_url(&m->shared, m->name);

    return *registered != '\0' && strcmp(registered, managed_url(m->arena, m->address, MANAGED_PEER_PORT)) != 0;
}

bool managed_is_refused_sole_copy(const struct managed *m)
{
    return managed_has_moved(m) && strchr(m->shared.members, ',') == NULL &&
           access(managed_data_path(m, DIR_REFUSED_PATH), F_OK) == 0;
}
