#include "server/etcd/v2_members.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json/write.h"

enum { PATH_BYTES = 64 };

/* A node is named after the last part of its path. */
static void begin_node(struct buf *out, const char *path, struct bytes value)
{
    json_begin_object(out, path[1] == '\0' ? "Root" : strrchr(path, '/') + 1);
    json_write_text(out, "Path", path);
    json_write_text(out, "ExpireTime", "0001-01-01T00:00:00Z");
    json_write_styled(out, "Value", value, JSON_STYLE_PLAIN);
}

static void add_value(struct buf *out, const char *path, struct bytes value)
{
    begin_node(out, path, value);
    json_write_null(out, "Children");
    json_end_object(out);
}

static void begin_directory(struct buf *out, const char *path)
{
    begin_node(out, path, BYTES_LIT(""));
    json_begin_object(out, "Children");
}

static void end_directory(struct buf *out)
{
    json_end_object(out);
    json_end_object(out);
}

static const char *member_path(uint64_t id, const char *rest, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "/0/members/%" PRIx64 "%s", id, rest);
    return out;
}

static void add_member(struct buf *out, const struct member_info *m)
{
    char path[PATH_BYTES];
    struct buf value = {0};

    begin_directory(out, member_path(m->id, "", path));
    json_begin_object(&value, NULL);
    json_write_texts(&value, "peerURLs", m->peer_urls, m->peer_url_count);
    if (m->is_learner)
        json_write_bool(&value, "isLearner", true);
    json_end_object(&value);
    add_value(out, member_path(m->id, "/raftAttributes", path), buf_bytes(&value));
    if (m->name != NULL && m->name[0] != '\0') {
        buf_clear(&value);
        json_begin_object(&value, NULL);
        json_write_text(&value, "name", m->name);
        json_write_texts(&value, "clientURLs", m->client_urls, m->client_url_count);
        json_end_object(&value);
        add_value(out, member_path(m->id, "/attributes", path), buf_bytes(&value));
    }
    end_directory(out);
    buf_deinit(&value);
}

static void add_cluster(struct buf *out, const struct cluster_info *c)
{
    char path[PATH_BYTES];

    begin_directory(out, "/0");
    begin_directory(out, "/0/members");
    for (size_t i = 0; i < c->member_count; i++)
        add_member(out, &c->members[i]);
    end_directory(out);
    begin_directory(out, "/0/removed_members");
    for (size_t i = 0; i < c->removed_count; i++) {
        snprintf(path, sizeof path, "/0/removed_members/%" PRIx64, c->removed[i]);
        add_value(out, path, BYTES_LIT(""));
    }
    end_directory(out);
    if (c->cluster_version[0] != '\0')
        add_value(out, "/0/version", bytes_str(c->cluster_version));
    end_directory(out);
}

void v2_members_encode(const struct cluster_info *c, struct buf *out)
{
    json_begin_object(out, NULL);
    begin_directory(out, "/");
    add_cluster(out, c);
    begin_directory(out, "/1");
    end_directory(out);
    end_directory(out);
    json_write_int(out, "CurrentIndex", 1);
    json_write_int(out, "CurrentVersion", 2);
    json_end_object(out);
}
