#include "admin/managed/managed_message.h"

#include "base/json/read.h"
#include "base/json/write.h"

const char *managed_message_encode(struct arena *a, const struct managed_message *m)
{
    const struct shared_state state = shared_borrow(a, &m->state);
    struct buf out = {0};

    json_begin_object(&out, NULL);
    json_write_text(&out, "state", shared_encode(&state));
    json_write_text(&out, "name", m->name);
    json_write_text(&out, "url", m->url);
    json_write_uint(&out, "clusterID", m->cluster_id);
    json_write_uint(&out, "memberID", m->member_id);
    json_write_uint(&out, "term", m->term);
    json_write_bool(&out, "horizon", true);
    if (m->changes_settings)
        json_write_uint(&out, "base", m->base);
    json_write_uint(&out, "verdict", m->verdict);
    json_write_bool(&out, "serves", m->serves);
    json_write_bool(&out, "leads", m->leads);
    json_write_bool(&out, "cannotStore", m->cannot_store);
    json_write_bool(&out, "oneCopy", m->has_one_copy);
    json_write_bool(&out, "current", m->is_current);
    json_write_bool(&out, "awaitsRestart", m->awaits_restart);
    json_write_text(&out, "storeProblem", m->store_problem ?: "");
    json_write_text(&out, "restartProblem", m->restart_problem ?: "");
    json_write_text(&out, "restoreProblem", m->restore_problem ?: "");
    json_write_text(&out, "kept", m->kept ?: "");
    json_end_object(&out);
    return arena_take_text(a, &out);
}

static const char *text_of(struct arena *a, const struct json_object *json, const char *name)
{
    return text_printf(a, "%s", json_as_text(json_get(json, name)) ?: "");
}

static uint64_t number_of(const struct json_object *json, const char *name)
{
    uint64_t number;

    return json_as_uint(json_get(json, name), &number) ? number : 0;
}

const char *managed_message_decode(struct arena *a, struct bytes text, struct managed_message *out)
{
    struct json_object *json = json_read(text);
    const uint64_t verdict = number_of(json, "verdict");
    const char *why;

    *out = (struct managed_message){
        .state = shared_new(a),
        .name = text_of(a, json, "name"),
        .url = text_of(a, json, "url"),
        .cluster_id = number_of(json, "clusterID"),
        .member_id = number_of(json, "memberID"),
        .term = number_of(json, "term"),
        .knows_horizon = json_is_true(json_get(json, "horizon")),
        .changes_settings = json_has(json, "base"),
        .base = number_of(json, "base"),
        .verdict = verdict <= MANAGED_FOLLOWS ? (enum managed_verdict)verdict : MANAGED_FOREIGN,
        .serves = json_is_true(json_get(json, "serves")),
        .leads = json_is_true(json_get(json, "leads")),
        .cannot_store = json_is_true(json_get(json, "cannotStore")),
        .has_one_copy = json_is_true(json_get(json, "oneCopy")),
        .is_current = json_is_true(json_get(json, "current")),
        .awaits_restart = json_is_true(json_get(json, "awaitsRestart")),
        .store_problem = text_of(a, json, "storeProblem"),
        .restart_problem = text_of(a, json, "restartProblem"),
        .restore_problem = text_of(a, json, "restoreProblem"),
        .kept = text_of(a, json, "kept"),
    };
    why = shared_decode(a, json_as_text(json_get(json, "state")) ?: "", &out->state);
    json_read_free(json);
    return why;
}

const char *managed_verdict_text(enum managed_verdict verdict)
{
    static const char *const texts[] = {
        [MANAGED_FOREIGN] = "this member belongs to another cluster, or to this one before or after a recovery",
        [MANAGED_LEFT] = "this server has left the cluster, or another has replaced it",
        [MANAGED_REPLACED] = "the cluster was recovered or restored, and this server is from before that",
        [MANAGED_CONFLICT] = "the settings or the leader have changed meanwhile",
        [MANAGED_FOLLOWS] = "this member is about to rejoin, after a recovery or a restore",
    };

    return texts[verdict];
}
