#include "tests/sim/ttl_member.h"

#include <assert.h>
#include <stdio.h>

#include "server/node/stage_private.h"
#include "tests/lib/fake/disk_memory.h"
#include "tests/lib/fake/memory_backend.h"

static const char *const urls[TTL_MEMBERS_MAX] = {"http://m0:2380", "http://m1:2380", "http://m2:2380"};
static const struct initial_member members[TTL_MEMBERS_MAX] = {
    {"m0", &urls[0], 1}, {"m1", &urls[1], 1}, {"m2", &urls[2], 1}};

static void must(err_t err)
{
    assert(err == OK);
}

static void post(void *ctx, struct stage_work *w)
{
    list_add_tail(&((struct ttl_member *)ctx)->posted, &w->link);
}

static void on_ready(void *ctx)
{
    struct ttl_member *m = ctx;

    m->is_ready = true;
    m->ready_revision = kv_view_revision(node_view(m->node));
}

static void on_end(void *ctx, const struct node_end *end)
{
    (void)end;
    ((struct ttl_member *)ctx)->has_failed = true;
}

static uint64_t fresh_ms(void *ctx)
{
    return ((struct ttl_member *)ctx)->now_ms;
}

static err_t open_tables(void *ctx, const char *name, bool read_only, char *report, size_t report_size,
                         struct kv_backend **out)
{
    struct ttl_member *m = ctx;
    char dir[64];

    snprintf(dir, sizeof dir, "member/%s", name);
    return memory_backend_open(m->disk, dir, m->now_ms, read_only, report, report_size, out);
}

struct initial_cluster ttl_member_cluster(size_t count)
{
    return (struct initial_cluster){members, count, "etcd-cluster", NULL};
}

void ttl_member_init(struct ttl_member *m, uint64_t seed)
{
    static const char *const paths[] = {"member", "member/wal", "member/snap"};

    m->disk = disk_memory_new(seed);
    m->place = (struct kv_place){.disk = m->disk, .dir = "member", .open = open_tables, .ctx = m};
    list_init(&m->posted);
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        must(m->disk->ops->mkdir(m->disk, paths[i]));
    must(format_file_write(m->disk, (struct format_file){KV_FORMAT_INLINE, FORMAT_FILE_AUTO_UPGRADE}));
    must(m->disk->ops->sync_dir(m->disk, "member"));
    must(m->disk->ops->sync_dir(m->disk, "."));
}

void ttl_member_deinit(struct ttl_member *m)
{
    disk_destroy(m->disk);
}

static void boot_member(struct ttl_member *m, size_t number, size_t count, struct boot_options b)
{
    const struct initial_cluster initial = ttl_member_cluster(count);
    char report[512];

    b.disk = m->disk;
    b.place = &m->place;
    b.wal_dir = "member/wal";
    b.snap_dir = "member/snap";
    b.name = members[number].name;
    b.initial = &initial;
    b.quota_bytes = INT64_MAX;
    must(boot_open(&b, report, sizeof report, &m->booted));
}

void ttl_member_open_with(struct ttl_member *m, size_t number, size_t count, struct boot_options b,
                          struct node_options o)
{
    boot_member(m, number, count, b);
    o.seed = b.raft.seed;
    o.member_id = m->booted.member_id;
    o.cluster_id = m->booted.cluster_id;
    o.raft = m->booted.raft;
    o.stage = m->booted.stage;
    o.name = members[number].name;
    o.client_urls = &urls[number];
    o.client_url_count = 1;
    o.now_ms = m->now_ms;
    o.request_bytes_max = o.inflight_bytes_max = 1 << 20;
    o.quota_bytes = INT64_MAX;
    o.compaction_batch = 20;
    o.post = post;
    o.fresh_ms = fresh_ms;
    o.ready = on_ready;
    o.ended = on_end;
    o.ctx = m;
    must(node_new(&o, m->booted.first, &m->node));
    m->booted.first = NULL;
    m->booted.raft.entries = (struct raft_entries){0};
}

/* Members of a cluster keep their whole log, so that none needs a snapshot. */
void ttl_member_open(struct ttl_member *m, size_t number, size_t count, uint64_t flush_entries, struct node_options o)
{
    const struct boot_options b = {
        .segment_bytes = 16 * 1024,
        .raft = {.seed = (m->now_ms << 16) + number, .heartbeat_ms = 200, .election_ms = TTL_ELECTION_MS},
        .limits = {.snapshot_count = 50, .catchup_entries = count > 1 ? 1000000 : 0, .flush_entries = flush_entries}};

    ttl_member_open_with(m, number, count, b, o);
}

void ttl_member_close(struct ttl_member *m, bool flushes)
{
    LIST_EACH_SAFE(it, next, &m->posted) {
        list_remove(it);
        stage_work_free(LIST_ENTRY(it, struct stage_work, link));
    }
    node_free(m->node);
    boot_close(&m->booted, flushes);
    m->node = NULL;
    m->is_ready = false;
}

void ttl_member_run_stage(struct ttl_member *m)
{
    struct list batch, finished;

    list_init(&batch);
    list_init(&finished);
    list_move_all(&batch, &m->posted);
    while (!list_empty(&batch) && stage_run(m->booted.stage, &batch, &finished))
        continue;
    LIST_EACH_SAFE(it, next, &finished) {
        struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);

        list_remove(it);
        for (size_t i = 0; w->run != NULL && i < w->run->lease_count; i++)
            m->observe(m, &w->run->leases[i]);
        node_done(m->node, m->now_ms, w);
    }
}

void ttl_member_tick(struct ttl_member *m)
{
    if (node_deadline_ms(m->node) <= m->now_ms)
        node_timeout(m->node, m->now_ms);
}

enum status ttl_member_propose(struct ttl_member *m, struct node_request *r, enum request_kind kind,
                               const ProtobufCMessage *message)
{
    struct buf body = {0};
    enum status status;

    pb_encode(message, &body);
    status = node_propose(m->node, r, kind, buf_bytes(&body), 0, false);
    buf_deinit(&body);
    return status;
}

bool ttl_member_left_ms(struct ttl_member *m, int64_t id, int64_t *left_ms)
{
    int64_t ttl;

    return lessor_get(node_lessor(m->node), id, m->now_ms, &ttl, left_ms);
}
