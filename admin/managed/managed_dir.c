#include "admin/managed/managed_dir.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/os/host_address.h"
#include "base/os/whole_file.h"
#include "base/url.h"

const char *managed_path(const struct managed *m, const char *name)
{
    return text_printf(m->arena, "%s/%s", m->dir, name);
}

const char *managed_state_path(const struct managed *m, const char *name)
{
    return text_printf(m->arena, "%s/%s", shared_get(&m->settings, "ORLOP_STATE_DIR"), name);
}

const char *managed_restored_path(const struct managed *m)
{
    return managed_state_path(m, text_printf(m->arena, MANAGED_RESTORING "/%s", shared_get(&m->shared, SHARED_ID)));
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
    const struct managed_member *one = managed_members(s->arena, shared_get(s, SHARED_MEMBERS));

    while (one->name != NULL && strcmp(one->name, name) != 0)
        one++;
    return one->peer_url ?: "";
}

const char *managed_members_with_self(const struct managed *m)
{
    struct buf list = {0};

    buf_printf(&list, "%s=%s", m->name, managed_url(m->arena, m->address, MANAGED_PEER_PORT));
    for (const struct managed_member *other = managed_members(m->arena, shared_get(&m->shared, SHARED_MEMBERS));
         other->name != NULL; other++) {
        const char *moved = server_url(&m->shared, other->name), *url = *moved != '\0' ? moved : other->peer_url;

        if (strcmp(other->name, m->name) != 0 && memmem(list.data, list.len, url, strlen(url)) == NULL)
            buf_printf(&list, ",%s=%s", other->name, url);
    }
    return arena_take_text(m->arena, &list);
}

static const char *unquote(char *value)
{
    const size_t len = strlen(value);

    if (len < 2 || (*value != '"' && *value != '\'') || value[len - 1] != *value)
        return value;
    value[len - 1] = '\0';
    return value + 1;
}

const char *managed_parse_variables(const char *text, struct shared_state *out)
{
    const char *invalid = NULL;

    for (char **line = text_split(out->arena, text, "\r\n"); *line != NULL; line++) {
        char *value = *line;
        const char *name = text_trim(strsep(&value, "="));

        if (value != NULL && managed_is_name(name))
            shared_set(out, name, unquote(text_trim(value)));
        else if (invalid == NULL && *name != '\0' && *name != '#')
            invalid = name;
    }
    return invalid;
}

const char *managed_read_state(struct arena *a, const char *path, struct shared_state *out)
{
    const char *text = whole_file_text(a, path),
               *why = text == NULL && errno != EILSEQ ? strerror(errno) : shared_decode(a, text ?: "", out);

    return why == NULL ? NULL : text_printf(a, "cannot read %s: %s", path, why);
}

static const char *read_settings(struct managed *m)
{
    const char *path = managed_path(m, "member.env"), *text = whole_file_text(m->arena, path), *invalid;

    if (text == NULL)
        return text_printf(m->arena, "cannot read %s: %s", path, strerror(errno));
    invalid = managed_parse_variables(text, &m->settings);
    if (invalid != NULL)
        return text_printf(m->arena, "%s has a line that is not NAME=VALUE: %s", path, invalid);
    m->name = shared_get(&m->settings, "ETCD_NAME");
    m->address = host_address_follow(m->arena, shared_get(&m->settings, "ORLOP_ADDRESS"),
                                     shared_get(&m->settings, "ORLOP_INTERFACE"));
    if (!managed_is_name(m->name) || !managed_is_address(m->address) ||
        *shared_get(&m->settings, "ORLOP_STATE_DIR") != '/')
        return text_printf(m->arena, "%s needs a valid ETCD_NAME, ORLOP_ADDRESS and ORLOP_STATE_DIR", path);
    return NULL;
}

const char *managed_load(struct arena *a, const char *dir, struct managed *out)
{
    *out = (struct managed){.arena = a, .dir = dir, .settings.arena = a, .shared.arena = a};
    return read_settings(out) ?: managed_read_state(a, managed_path(out, "cluster"), &out->shared);
}

static const char *write_file(struct arena *a, const char *path, const char *text)
{
    return whole_file_write(path, bytes_str(text), 0600) ? NULL
                                                         : text_printf(a, "cannot write %s: %s", path, strerror(errno));
}

static const char *merge_file(const char *dir, struct shared_state *s)
{
    const char *path = text_printf(s->arena, "%s/cluster", dir);
    struct shared_state stored = {s->arena, NULL};
    const char *why = managed_read_state(s->arena, path, &stored), *text;

    if (why != NULL)
        return why;
    if (!shared_agree(s, &stored, SHARED_ID))
        return "this member belongs to another cluster, or to this one before or after a recovery";
    shared_merge(s, &stored);
    if (!shared_merge(&stored, s))
        return NULL;
    text = shared_encode(s);
    if (strlen(text) > SHARED_BYTES_MAX)
        return "the cluster's records of tokens and certificates have reached their limit of 2 MiB";
    return write_file(s->arena, path, text);
}

/* The first file counts only once the second has its ID, so a crash between them changes nothing. */
static const char *replace_file(const char *dir, struct shared_state *s)
{
    return write_file(s->arena, text_printf(s->arena, "%s/retired", dir), shared_get(s, SHARED_ID))
               ?: write_file(s->arena, text_printf(s->arena, "%s/cluster", dir), shared_encode(s));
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
    return under_lock(dir, s, merge_file);
}

/* --- retiring --- */

const char *managed_store_successor(const struct managed *m)
{
    return under_lock(m->dir, &(struct shared_state){m->arena, m->shared.entries}, replace_file);
}

bool managed_data_is_retired(const struct managed *m)
{
    const char *id = whole_file_text(m->arena, managed_path(m, "retired"));

    return id != NULL && strcmp(id, shared_get(&m->shared, SHARED_ID)) == 0;
}

/* The mark is emptied durably: after a crash, it must not retire the next data too. */
const char *managed_move_retired_data(const struct managed *m, const char **kept)
{
    const char *data = managed_state_path(m, "data"), *aside = whole_file_aside_name(m->arena, data);

    if (!managed_data_is_retired(m))
        return NULL;
    if (whole_file_rename(data, aside))
        *kept = aside;
    else if (errno != ENOENT)
        return text_printf(m->arena, "cannot move %s to %s: %s", data, aside, strerror(errno));
    return write_file(m->arena, managed_path(m, "retired"), "");
}

const char *managed_dismiss(const struct managed *m)
{
    return write_file(m->arena, managed_path(m, "dismissed"), "");
}

bool managed_is_dismissed(const struct managed *m)
{
    return access(managed_path(m, "dismissed"), F_OK) == 0;
}
