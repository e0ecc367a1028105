/* endpoint -- health, status, hashkv and defrag: commands that address each member separately.
 *
 * The requests run in parallel, so dead members cost one timeout in total. A failure is printed to stderr and sets the
 * exit status. */
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/etcdctl/endpoint.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/print/print.h"
#include "proto/reason.h"

enum { RETRY_MS = 250 }; /* between two health checks of --wait */

/* "1.25ms" */
static const char *took(struct ctl *c, uint64_t since_ns)
{
    double ms = (double)(clock_monotonic_ns() - since_ns) / 1e6;

    return ms < 1000 ? ctl_text(c, "%.6gms", ms) : ctl_text(c, "%.9gs", ms / 1e3);
}

/* Opens a client for each endpoint. */
static struct answer *open_members(struct ctl *c, const char **endpoints, size_t *count)
{
    struct answer *all;

    for (*count = 0; endpoints[*count] != NULL;)
        ++*count;
    all = arena_zalloc(&c->arena, (*count + 1) * sizeof *all);
    for (size_t i = 0; i < *count; i++)
        all[i] = (struct answer){.endpoint = endpoints[i], .client = ctl_client_of(c, endpoints[i])};
    return all;
}

static void close_members(struct answer *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        orlop_client_free(all[i].client);
}

/* Takes the response if it has arrived. */
static void take(struct ctl *c, struct answer *a, const ProtobufCMessageDescriptor *kind, uint64_t began_ns)
{
    struct orlop_reply *reply;

    orlop_client_step(a->client);
    reply = orlop_next(a->stream, 0);
    if (reply == NULL)
        return;
    a->took = took(c, began_ns);
    if (orlop_code(reply) == ORLOP_OK)
        a->message = ctl_decode(&c->arena, reply, kind);
    else
        a->why = ctl_note_error(ctl_text(c, "%s", orlop_text(reply)));
    orlop_reply_free(reply);
    orlop_close(a->stream);
    a->stream = NULL;
}

/* Blocks until a client has work. False: all have responded. `fds` is scratch space for `count` entries. */
static bool wait_for_any(const struct answer *all, size_t count, struct pollfd *fds)
{
    int timeout_ms = -1;
    nfds_t open = 0;

    for (size_t i = 0; i < count; i++) {
        int own_ms = all[i].stream == NULL ? -1 : orlop_client_timeout_ms(all[i].client);

        if (all[i].stream == NULL)
            continue;
        fds[open++] = (struct pollfd){orlop_client_fd(all[i].client), POLLIN, 0};
        if (own_ms >= 0 && (timeout_ms < 0 || own_ms < timeout_ms))
            timeout_ms = own_ms;
    }
    if (open > 0)
        poll(fds, open, timeout_ms);
    return open > 0;
}

void endpoint_ask(struct ctl *c, struct answer *all, size_t count, const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *kind)
{
    struct pollfd *fds = arena_alloc(&c->arena, (count + 1) * sizeof *fds);
    uint64_t began_ns = clock_monotonic_ns();

    for (size_t i = 0; i < count; i++) {
        struct orlop_request *r = ctl_raw(all[i].client, path, request);

        all[i].message = NULL;
        all[i].stream = orlop_open(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)), NULL, NULL);
    }
    do {
        for (size_t i = 0; i < count; i++) {
            if (all[i].stream != NULL)
                take(c, &all[i], kind, began_ns);
        }
    } while (wait_for_any(all, count, fds));
}

/* --- health ----------------------------------------------------------------------------------- */

static const char *alarms_of(struct ctl *c, const Etcdserverpb__AlarmResponse *m)
{
    const char *all = "Active Alarm(s): ";

    for (size_t i = 0; i < m->n_alarms; i++) {
        if (m->alarms[i]->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE)
            all = ctl_text(c, "%sNOSPACE ", all);
        else if (m->alarms[i]->alarm == ETCDSERVERPB__ALARM_TYPE__CORRUPT)
            all = ctl_text(c, "%sCORRUPT ", all);
        else
            all = ctl_text(c, "%sUNKNOWN ", all);
    }
    return m->n_alarms == 0 ? NULL : all;
}

/* Leaves `why` NULL for those that are healthy. */
static void check_health(struct ctl *c, struct answer *all, size_t count)
{
    Etcdserverpb__RangeRequest key = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__AlarmRequest alarms = ETCDSERVERPB__ALARM_REQUEST__INIT;
    struct answer *good = arena_alloc(&c->arena, (count + 1) * sizeof *good), *alarm = good;
    size_t good_count = 0;

    key.key = pb_binary(BYTES_LIT("health"));
    endpoint_ask(c, all, count, "/etcdserverpb.KV/Range", &key.base, &etcdserverpb__range_response__descriptor);
    for (size_t i = 0; i < count; i++) {
        if (all[i].why != NULL && reason_of(all[i].why) == REASON_PERMISSION_DENIED)
            all[i].why = NULL; /* this error also needs consensus */
        if (all[i].why == NULL)
            good[good_count++] = (struct answer){.endpoint = all[i].endpoint, .client = all[i].client};
    }
    endpoint_ask(c, good, good_count, "/etcdserverpb.Maintenance/Alarm", &alarms.base,
                 &etcdserverpb__alarm_response__descriptor);
    for (size_t i = 0; i < count; i++) {
        if (all[i].why != NULL)
            continue;
        all[i].why = alarm->message == NULL ? "Unable to fetch the alarm list" : alarms_of(c, alarm->message);
        alarm++;
    }
}

static void print_health_lines(const struct answer *all, size_t count, struct buf *out)
{
    buf_clear(out);
    for (size_t i = 0; i < count; i++) {
        json_begin_object(out, NULL);
        jsonl_text(out, "endpoint", all[i].endpoint);
        json_write_bool(out, "health", all[i].why == NULL);
        jsonl_text(out, "took", all[i].took);
        jsonl_text(out, "error", all[i].why == NULL ? "" : all[i].why);
        jsonl_print(out);
    }
}

static void print_health(struct ctl *c, const struct answer *all, size_t count)
{
    static const char *const titles[] = {"ENDPOINT", "HEALTH", "TOOK", "ERROR"};
    const char **cells = arena_alloc(&c->arena, (count + 1) * sizeof titles);
    struct buf out = {0};

    json_begin_array(&out, NULL);
    for (size_t i = 0; i < count; i++) {
        const struct answer *h = &all[i];
        const char *health = h->why == NULL ? "true" : "false", *error = h->why == NULL ? "" : h->why;
        const char *row[] = {h->endpoint, health, h->took, error};

        memcpy(cells + i * ARRAY_LEN(titles), row, sizeof row);
        if (c->format == CTL_SIMPLE && h->why == NULL)
            printf("%s is healthy: successfully committed proposal: took = %s\n", h->endpoint, h->took);
        else if (c->format == CTL_SIMPLE)
            fprintf(stderr, "%s is unhealthy: failed to commit proposal: %s\n", h->endpoint, error);
        else if (c->format == CTL_FIELDS)
            printf("\"Endpoint\" : %s\n\"Health\" : %s\n\"Took\" : %s\n\"Error\" : %s\n\n",
                   print_quoted(c, h->endpoint), health, h->took, error);
        json_begin_object(&out, NULL);
        json_text(&out, "endpoint", h->endpoint);
        json_write_bool(&out, "health", h->why == NULL);
        json_write_text(&out, "took", h->took);
        if (h->why != NULL)
            json_text(&out, "error", error);
        json_end_object(&out);
    }
    json_end_array(&out);
    if (c->format == CTL_JSON)
        json_print(&out);
    else if (c->format == CTL_JSONL)
        print_health_lines(all, count, &out);
    else
        buf_deinit(&out);
    if (c->format == CTL_TABLE)
        print_table(titles, ARRAY_LEN(titles), cells, count);
}

/* With --cluster, waits until the member list can be read and every member in it has started. */
static const char **await_endpoints(struct ctl *c, int64_t until_ms)
{
    if (!line_has(&c->line, "cluster") || line_ms(&c->line, "wait") == 0)
        return ctl_members(c);
    for (;;) {
        const char *why = NULL;
        const Etcdserverpb__MemberListResponse *m =
            ctl_try(c, orlop_members(ctl_client(c)), &etcdserverpb__member_list_response__descriptor, &why);

        for (size_t i = 0; m != NULL && i < m->n_members; i++)
            if (m->members[i]->n_clienturls == 0 && m->n_members > 1)
                why = ctl_text(c, "unhealthy cluster: member %" PRIx64 " has not started, or has no client URL",
                               m->members[i]->id);
        if (why == NULL)
            return ctl_client_urls(c, m);
        if (ctl_now_ms() >= until_ms)
            ctl_fail_call(why);
        (void)ctl_next(c, NULL, NULL, RETRY_MS);
    }
}

void ctl_endpoint_health(struct ctl *c)
{
    const int64_t until_ms = ctl_now_ms() + line_ms(&c->line, "wait");
    size_t count;
    struct answer *all;
    bool healthy;

    if (c->format == CTL_PROTOBUF)
        print_refuse(c);
    for (;;) {
        all = open_members(c, await_endpoints(c, until_ms), &count);
        check_health(c, all, count);
        close_members(all, count);
        healthy = true;
        for (size_t i = 0; i < count; i++)
            healthy &= all[i].why == NULL;
        if (healthy || ctl_now_ms() >= until_ms)
            break;
        (void)ctl_next(c, NULL, NULL, RETRY_MS);
    }
    print_health(c, all, count);
    if (!healthy)
        ctl_fail(CTL_ERROR, "unhealthy cluster");
}

/* --- status, hashkv: a list of one message per member ----------------------------------------- */

/* In jsonl: a line for each member. */
static void print_lines(const struct answer *all, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct buf out = {0};

        json_begin_object(&out, NULL);
        jsonl_text(&out, "endpoint", all[i].endpoint);
        jsonl_header(&out, all[i].message);
        jsonl_message(&out, all[i].message);
        jsonl_print(&out);
    }
}

static void print_answers(const char *name, const struct answer *all, size_t count)
{
    struct buf out = {0};

    json_begin_array(&out, NULL);
    for (size_t i = 0; i < count; i++) {
        json_begin_object(&out, NULL);
        json_text(&out, "Endpoint", all[i].endpoint);
        json_write_name(&out, name);
        json_message(&out, all[i].message, false);
        json_end_object(&out);
    }
    json_end_array(&out);
    json_print(&out);
}

static const char *yes(bool value)
{
    return value ? "true" : "false";
}

static void status_row(struct ctl *c, const struct answer *a, const char **row)
{
    const Etcdserverpb__StatusResponse *s = a->message;
    const char *errors = "";
    uint64_t id = s->header == NULL ? 0 : s->header->member_id;
    /* Rounded down, so that the unused share is rounded up. */
    int64_t used = s->dbsize <= 0 ? 100 : (int64_t)((double)s->dbsizeinuse / (double)s->dbsize * 100);
    const char *cells[] = {
        a->endpoint,
        ctl_text(c, "%" PRIx64, id),
        s->version,
        s->storageversion,
        print_size(&c->arena, (uint64_t)s->dbsize),
        print_size(&c->arena, (uint64_t)s->dbsizeinuse),
        ctl_text(c, "%" PRId64 "%%", 100 - used),
        print_size(&c->arena, (uint64_t)s->dbsizequota),
        yes(s->leader == id),
        yes(s->islearner),
        ctl_text(c, "%" PRIu64, s->raftterm),
        ctl_text(c, "%" PRIu64, s->raftindex),
        ctl_text(c, "%" PRIu64, s->raftappliedindex),
        NULL,
        s->downgradeinfo == NULL ? "" : s->downgradeinfo->targetversion,
        yes(s->downgradeinfo != NULL && s->downgradeinfo->enabled),
    };

    for (size_t i = 0; i < s->n_errors; i++)
        errors = ctl_text(c, "%s%s%s", errors, i == 0 ? "" : ", ", s->errors[i]);
    cells[13] = errors;
    memcpy(row, cells, sizeof cells);
}

static void print_status_fields(struct ctl *c, const struct answer *a)
{
    const Etcdserverpb__StatusResponse *s = a->message;

    field_header(c, s->header);
    field_text("Version", s->version);
    field_text("StorageVersion", s->storageversion);
    field_int("DBSize", s->dbsize);
    field_int("DBSizeInUse", s->dbsizeinuse);
    field_int("DBSizeQuota", s->dbsizequota);
    field_uint("Leader", s->leader);
    field_bool("IsLearner", s->islearner);
    field_uint("RaftIndex", s->raftindex);
    field_uint("RaftAppliedIndex", s->raftappliedindex);
    printf("\"Errors\" : [");
    for (size_t i = 0; i < s->n_errors; i++)
        printf("%s%s", i == 0 ? "" : " ", s->errors[i]);
    puts("]");
    field_text("Endpoint", a->endpoint);
    field_text("DowngradeTargetVersion", s->downgradeinfo == NULL ? "" : s->downgradeinfo->targetversion);
    field_bool("DowngradeEnabled", s->downgradeinfo != NULL && s->downgradeinfo->enabled);
    puts("");
}

static void hash_row(struct ctl *c, const struct answer *a, const char **row)
{
    const Etcdserverpb__HashKVResponse *m = a->message;

    row[0] = a->endpoint;
    row[1] = ctl_text(c, "%" PRIu32, m->hash);
    row[2] = ctl_text(c, "%" PRId64, m->hash_revision);
}

static void print_hash_fields(struct ctl *c, const struct answer *a)
{
    const Etcdserverpb__HashKVResponse *m = a->message;

    field_header(c, m->header);
    field_text("Endpoint", a->endpoint);
    field_uint("Hash", m->hash);
    field_int("HashRevision", m->hash_revision);
    puts("");
}

/* The differences between the status and hashkv lists. */
struct list_kind {
    const char *json_name, *what;
    const ProtobufCMessageDescriptor *message;
    size_t columns;
    const char *const *titles;
    void (*row)(struct ctl *c, const struct answer *a, const char **row);
    void (*fields)(struct ctl *c, const struct answer *a);
};

static const char *const status_titles[] = {"ENDPOINT",
                                            "ID",
                                            "VERSION",
                                            "STORAGE VERSION",
                                            "DB SIZE",
                                            "IN USE",
                                            "PERCENTAGE NOT IN USE",
                                            "QUOTA",
                                            "IS LEADER",
                                            "IS LEARNER",
                                            "RAFT TERM",
                                            "RAFT INDEX",
                                            "RAFT APPLIED INDEX",
                                            "ERRORS",
                                            "DOWNGRADE TARGET VERSION",
                                            "DOWNGRADE ENABLED"};
static const char *const hash_titles[] = {"ENDPOINT", "HASH", "HASH REVISION"};

static const struct list_kind status_list = {
    "Status",   "status",           &etcdserverpb__status_response__descriptor, ARRAY_LEN(status_titles), status_titles,
    status_row, print_status_fields};
static const struct list_kind hash_list = {
    "HashKV", "hash",           &etcdserverpb__hash_kvresponse__descriptor, ARRAY_LEN(hash_titles), hash_titles,
    hash_row, print_hash_fields};

static void print_list(struct ctl *c, const struct list_kind *kind, const struct answer *all, size_t count)
{
    const char **cells = arena_alloc(&c->arena, (count + 1) * kind->columns * sizeof *cells);

    for (size_t i = 0; i < count; i++) {
        if (c->format == CTL_FIELDS)
            kind->fields(c, &all[i]);
        kind->row(c, &all[i], cells + i * kind->columns);
    }
    if (c->format == CTL_JSON)
        print_answers(kind->json_name, all, count);
    else if (c->format == CTL_JSONL)
        print_lines(all, count);
    else if (c->format == CTL_TABLE)
        print_table(kind->titles, kind->columns, cells, count);
    else if (c->format == CTL_SIMPLE)
        print_rows(kind->columns, cells, count);
}

static void list(struct ctl *c, const struct list_kind *kind, const char *path, const ProtobufCMessage *request)
{
    size_t count, answered = 0;
    struct answer *all;
    const char *why = NULL;

    if (c->format == CTL_PROTOBUF)
        print_refuse(c);
    all = open_members(c, ctl_members(c), &count);
    endpoint_ask(c, all, count, path, request, kind->message);
    close_members(all, count);
    for (size_t i = 0; i < count; i++) {
        if (all[i].message != NULL) {
            all[answered++] = all[i];
            continue;
        }
        why = all[i].why;
        fprintf(stderr, "Failed to get the %s of endpoint %s (%s)\n", kind->what, all[i].endpoint, why);
    }
    print_list(c, kind, all, answered);
    if (why != NULL)
        ctl_fail(CTL_ERROR, "%s", why);
}

void ctl_endpoint_status(struct ctl *c)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;

    list(c, &status_list, "/etcdserverpb.Maintenance/Status", &request.base);
}

void ctl_endpoint_hashkv(struct ctl *c)
{
    Etcdserverpb__HashKVRequest request = ETCDSERVERPB__HASH_KVREQUEST__INIT;

    request.revision = ctl_revision(c, &c->line, "rev");
    list(c, &hash_list, "/etcdserverpb.Maintenance/HashKV", &request.base);
}

/* --- defrag ----------------------------------------------------------------------------------- */

void ctl_defrag_each(struct ctl *c, const char *const *endpoint)
{
    Etcdserverpb__DefragmentRequest request = ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    bool failed = false;

    for (; *endpoint != NULL; endpoint++) {
        struct orlop_client *client = ctl_client_of(c, *endpoint);
        uint64_t began_ns = clock_monotonic_ns();
        const char *why;

        if (ctl_try(c, ctl_raw(client, "/etcdserverpb.Maintenance/Defragment", &request.base),
                    &etcdserverpb__defragment_response__descriptor, &why) != NULL) {
            printf("Finished defragmenting etcd member[%s]. took %s\n", *endpoint, took(c, began_ns));
        } else {
            fprintf(stderr, "Failed to defragment etcd member[%s]. took %s. (%s)\n", *endpoint, took(c, began_ns), why);
            failed = true;
        }
        orlop_client_free(client);
    }
    if (failed)
        ctl_end(c, CTL_ERROR);
}

void ctl_defrag(struct ctl *c)
{
    ctl_defrag_each(c, ctl_members(c));
}
