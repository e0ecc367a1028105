#include "admin/recovery/survivor.h"

#include "base/json/read.h"
#include "base/json/write.h"

static void write_end(struct buf *out, const char *name, const struct log_end *e)
{
    json_begin_object(out, name);
    json_write_uint(out, "term", e->term);
    json_write_uint(out, "index", e->index);
    json_write_int(out, "revision", e->revision);
    json_write_uint(out, "unixMs", e->unix_ms);
    json_end_object(out);
}

static bool read_end(const struct json_object *json, struct log_end *e)
{
    return json_as_uint(json_get(json, "term"), &e->term) && json_as_uint(json_get(json, "index"), &e->index) &&
           json_as_int(json_get(json, "revision"), &e->revision) && json_as_uint(json_get(json, "unixMs"), &e->unix_ms);
}

static bool read_text(const struct json_object *json, const char *name, struct arena *arena, const char **out)
{
    const char *text = json_as_text(json_get(json, name));

    if (text != NULL)
        *out = (const char *)arena_copy(arena, bytes_of(text, strlen(text) + 1)).data;
    return text != NULL;
}

static void write_member(struct buf *out, const struct known_member *m)
{
    json_begin_object(out, NULL);
    json_write_uint(out, "id", m->id);
    json_write_text(out, "name", m->name);
    json_write_text(out, "peerURL", m->peer_url);
    json_write_bool(out, "isLearner", m->is_learner);
    json_write_bool(out, "connected", m->connected);
    json_write_bool(out, "unconfirmed", m->unconfirmed);
    json_end_object(out);
}

static bool read_member(const struct json_object *json, struct arena *arena, struct known_member *m)
{
    m->is_learner = json_is_true(json_get(json, "isLearner"));
    m->connected = json_is_true(json_get(json, "connected"));
    m->unconfirmed = json_is_true(json_get(json, "unconfirmed"));
    return json_as_uint(json_get(json, "id"), &m->id) && read_text(json, "name", arena, &m->name) &&
           read_text(json, "peerURL", arena, &m->peer_url);
}

void survivor_encode(const struct survivor *s, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_uint(out, "id", s->id);
    json_write_uint(out, "clusterID", s->cluster_id);
    json_write_text(out, "name", s->name);
    json_write_uint(out, "leader", s->leader);
    json_write_uint(out, "ranAlone", s->ran_alone);
    json_write_uint(out, "partner", s->partner);
    if (s->witness_problem != NULL)
        json_write_text(out, "witnessProblem", s->witness_problem);
    write_end(out, "end", &s->end);
    json_write_text(out, "unusable", s->unusable);
    json_write_bool(out, "hasDiverged", s->has_diverged);
    json_write_bool(out, "autoJoin", s->auto_join);
    json_write_bool(out, "hasBackup", s->has_backup);
    json_write_bool(out, "diskFull", s->is_disk_full);
    json_write_bool(out, "outOfSpace", s->is_out_of_space);
    json_begin_array(out, "members");
    for (size_t i = 0; i < s->member_count; i++)
        write_member(out, &s->members[i]);
    json_end_array(out);
    json_begin_array(out, "removed");
    for (size_t i = 0; i < s->removed_count; i++)
        json_write_uint(out, NULL, s->removed[i]);
    json_end_array(out);
    json_write_uint(out, "attempt", s->attempt);
    json_write_text(out, "attemptError", s->attempt_error);
    json_end_object(out);
}

static bool read_membership(const struct json_object *json, struct arena *arena, struct survivor *s)
{
    const struct json_object *members = json_get(json, "members"), *removed = json_get(json, "removed");
    bool valid = json_is_array(members) && json_is_array(removed);

    s->member_count = json_count(members);
    s->members = arena_zalloc(arena, (s->member_count + 1) * sizeof *s->members);
    for (size_t i = 0; valid && i < s->member_count; i++)
        valid = read_member(json_at(members, i), arena, &s->members[i]);
    s->removed_count = json_count(removed);
    s->removed = arena_zalloc(arena, (s->removed_count + 1) * sizeof *s->removed);
    for (size_t i = 0; valid && i < s->removed_count; i++)
        valid = json_as_uint(json_at(removed, i), &s->removed[i]);
    return valid;
}

/* A value of a later release counts as the one that forbids a recovery. */
static enum witness_partner read_partner(const struct json_object *json)
{
    uint64_t partner = WITNESS_PARTNER_STILL;

    (void)json_as_uint(json_get(json, "partner"), &partner);
    return partner < WITNESS_PARTNER_SERVES ? (enum witness_partner)partner : WITNESS_PARTNER_SERVES;
}

bool survivor_decode(struct bytes text, struct arena *arena, struct survivor *out)
{
    struct json_object *json = json_read_large(text);
    struct survivor s = {.auto_join = json_is_true(json_get(json, "autoJoin")),
                         .has_diverged = json_is_true(json_get(json, "hasDiverged")),
                         .is_disk_full = json_is_true(json_get(json, "diskFull")),
                         .is_out_of_space = json_is_true(json_get(json, "outOfSpace")),
                         .partner = read_partner(json),
                         .has_backup = json_is_true(json_get(json, "hasBackup"))};
    const bool valid = json_as_uint(json_get(json, "id"), &s.id) &&
                       json_as_uint(json_get(json, "clusterID"), &s.cluster_id) &&
                       read_text(json, "name", arena, &s.name) && json_as_uint(json_get(json, "leader"), &s.leader) &&
                       read_end(json_get(json, "end"), &s.end) && read_text(json, "unusable", arena, &s.unusable) &&
                       read_membership(json, arena, &s) && json_as_uint(json_get(json, "attempt"), &s.attempt) &&
                       read_text(json, "attemptError", arena, &s.attempt_error);

    (void)read_text(json, "witnessProblem", arena, &s.witness_problem);
    (void)json_as_uint(json_get(json, "ranAlone"), &s.ran_alone);
    json_read_free(json);
    if (valid)
        *out = s;
    return valid;
}

void log_end_encode(const struct log_end *e, struct buf *out)
{
    write_end(out, NULL, e);
}

bool log_end_decode(struct bytes text, struct log_end *out)
{
    struct json_object *json = json_read(text);
    struct log_end e;
    const bool valid = read_end(json, &e);

    json_read_free(json);
    if (valid)
        *out = e;
    return valid;
}

void recover_order_encode(const struct recover_order *o, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_uint(out, "attempt", o->attempt);
    json_write_uint(out, "id", o->id);
    json_write_uint(out, "clusterID", o->cluster_id);
    write_end(out, "end", &o->end);
    write_end(out, "backup", &o->backup);
    json_end_object(out);
}

bool recover_order_decode(struct bytes text, struct recover_order *out)
{
    struct json_object *json = json_read(text);
    struct recover_order o;
    const bool valid = json_as_uint(json_get(json, "attempt"), &o.attempt) && o.attempt != 0 &&
                       json_as_uint(json_get(json, "id"), &o.id) &&
                       json_as_uint(json_get(json, "clusterID"), &o.cluster_id) &&
                       read_end(json_get(json, "end"), &o.end) && read_end(json_get(json, "backup"), &o.backup);

    json_read_free(json);
    if (valid)
        *out = o;
    return valid;
}
