#include "server/dashboard_state.h"

#include <inttypes.h>
#include <time.h>

#include "base/version.h"
#include "server/gateway/json_encode.h"
#include "server/process_stats.h"
#include "server/server_backup.h"
#include "server/usage_pages.h"

static void text(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, "\"%s\":", name);
    json_encode_string(bytes_str(value), out);
    buf_append_byte(out, ',');
}

static void number(struct buf *out, const char *name, int64_t value)
{
    buf_printf(out, "\"%s\":%" PRId64 ",", name, value);
}

/* Ids have more digits than a number of JavaScript. */
static void id(struct buf *out, const char *name, uint64_t value)
{
    buf_printf(out, "\"%s\":\"%" PRIx64 "\",", name, value);
}

static void flag(struct buf *out, const char *name, bool value)
{
    buf_printf(out, "\"%s\":%s,", name, value ? "true" : "false");
}

/* After the last value of an object or a list. */
static void end(struct buf *out, char bracket)
{
    if (out->data[out->len - 1] == ',')
        out->len--;
    buf_append_byte(out, (uint8_t)bracket);
}

static void add_urls(struct buf *out, const char *name, char *const *urls, size_t count)
{
    buf_printf(out, "\"%s\":[", name);
    for (size_t i = 0; i < count; i++) {
        json_encode_string(bytes_str(urls[i]), out);
        buf_append_byte(out, ',');
    }
    end(out, ']');
    buf_append_byte(out, ',');
}

/* How far another member is, the leader knows; whether it can be reached, everybody. */
static void add_peer(struct buf *out, const struct dashboard_facts *f, uint64_t peer, const struct raft_status *raft)
{
    struct raft_peer_status progress;
    struct peer_stats stats;

    if (f->peers != NULL && peers_stats_of(f->peers, peer, &stats)) {
        flag(out, "connected", stats.active);
        if (stats.round_trip_ns > 0)
            number(out, "round_trip_us", (int64_t)(stats.round_trip_ns / 1000));
    }
    if (raft->role == RAFT_LEADER && node_peer_status(f->node, peer, &progress))
        number(out, "behind", (int64_t)(raft->last_index - progress.match));
}

static void add_members(struct buf *out, const struct dashboard_facts *f, const struct raft_status *raft)
{
    const struct cluster_info *c = node_cluster(f->node);

    buf_append_str(out, "\"members\":[");
    for (size_t i = 0; i < c->member_count; i++) {
        const struct member_info *m = &c->members[i];
        bool self = m->id == f->store->booted.member_id;

        buf_append_byte(out, '{');
        id(out, "id", m->id);
        text(out, "name", m->name == NULL ? "" : m->name);
        flag(out, "learner", m->is_learner);
        flag(out, "leader", m->id == raft->leader);
        flag(out, "self", self);
        add_urls(out, "client_urls", m->client_urls, m->client_url_count);
        if (self)
            number(out, "behind", (int64_t)(raft->commit - raft->applied));
        else
            add_peer(out, f, m->id, raft);
        end(out, '}');
        buf_append_byte(out, ',');
    }
    end(out, ']');
    buf_append_byte(out, ',');
}

static void add_alarms(struct buf *out, const struct dashboard_facts *f)
{
    const struct cluster_info *c = node_cluster(f->node);

    buf_append_str(out, "\"alarms\":[");
    for (size_t i = 0; i < c->alarm_count; i++)
        buf_printf(out, "{\"member\":\"%" PRIx64 "\",\"type\":\"%s\"},", c->alarms[i].member_id,
                   c->alarms[i].type == ALARM_NOSPACE   ? "NOSPACE"
                   : c->alarms[i].type == ALARM_CORRUPT ? "CORRUPT"
                                                        : "UNKNOWN");
    end(out, ']');
    buf_append_byte(out, ',');
}

static void add_data(struct buf *out, const struct dashboard_facts *f)
{
    struct kv_view *view = node_view(f->node);
    struct disk *disk = data_dir_disk(f->store->dir);
    uint64_t free_bytes;
    int64_t keys;

    number(out, "revision", kv_view_revision(view));
    number(out, "compact_revision", kv_view_compact_rev(view));
    number(out, "db_bytes", kv_view_db_bytes(view));
    number(out, "db_bytes_in_use", kv_view_db_bytes_in_use(view));
    number(out, "quota_bytes", f->config->quota_backend_bytes);
    if (kv_view_count(view, (struct kv_range){BYTES_LIT("\0"), BYTES_LIT("\0")}, 0, &keys) == OK)
        number(out, "keys", keys);
    if (disk->ops->free_bytes(disk, &free_bytes) == OK)
        number(out, "disk_free_bytes", (int64_t)free_bytes);
    flag(out, "disk_full", stage_disk_full(f->store->booted.stage));
}

static void add_watching(struct buf *out, const struct dashboard_facts *f)
{
    struct watch_hub_stats hub;

    watch_hub_stats(node_watch_hub(f->node), &hub);
    number(out, "watchers", (int64_t)hub.watchers);
    number(out, "slow_watchers", (int64_t)hub.slow_watchers);
    number(out, "leases", (int64_t)lessor_count(node_lessor(f->node)));
}

static void add_backup(struct buf *out, const struct dashboard_facts *f)
{
    struct server_backup_stats s;

    if (f->backup == NULL)
        return;
    server_backup_stats(f->backup, &s);
    buf_append_str(out, "\"backup\":{");
    if (s.age == BACKUP_AGE_KNOWN)
        number(out, "age_s", (int64_t)s.age_seconds);
    number(out, "failing", s.failing);
    number(out, "failures", (int64_t)s.failures);
    number(out, "verified", (int64_t)s.verified_unix_s);
    end(out, '}');
    buf_append_byte(out, ',');
}

static void add_process(struct buf *out)
{
    struct process_stats p;

    process_stats_read(&p);
    number(out, "started", (int64_t)p.start_seconds);
    number(out, "memory_bytes", (int64_t)p.resident_bytes);
}

void dashboard_state(const struct dashboard_facts *f, bool names, struct buf *out)
{
    struct raft_status raft;

    node_raft_status(f->node, &raft);
    buf_append_byte(out, '{');
    number(out, "now", (int64_t)time(NULL));
    text(out, "name", f->config->name);
    text(out, "version", ORLOP_VERSION);
    text(out, "cluster_version", node_cluster(f->node)->cluster_version);
    id(out, "cluster", f->store->booted.cluster_id);
    number(out, "term", (int64_t)raft.term);
    flag(out, "has_leader", raft.leader != 0);
    flag(out, "shows_keys", f->shows_keys);
    flag(out, "auth", node_auth(f->node)->enabled);
    add_members(out, f, &raft);
    add_alarms(out, f);
    add_data(out, f);
    add_watching(out, f);
    add_backup(out, f);
    add_process(out);
    if (f->usage != NULL && names) {
        buf_append_str(out, "\"usage\":");
        usage_json(f->usage, out);
        buf_append_byte(out, ',');
    }
    flag(out, "counts_usage", f->usage != NULL);
    buf_append_str(out, "\"slow\":");
    slow_calls_json(f->slow, out);
    buf_append_byte(out, ',');
    number(out, "hour_every_s", HOUR_EVERY_MS / 1000);
    buf_append_str(out, "\"hour\":");
    hour_json(f->hour, out);
    end(out, '}');
}
