#include "server/join/join_message.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json/read.h"
#include "base/json/write.h"
#include "base/utf8.h"
#include "server/apply/ids.h"
#include "server/apply/member_json.h"
#include "server/node/node_member.h"

static const char *const states[] = {"empty", "corrupt", "removed", "running"};
static const char *const verdicts[] = {"wait", "name-in-use", "admitted", "reset", "refused"};

uint64_t join_member_id(const char *name, uint64_t incarnation)
{
    char salt[32];

    snprintf(salt, sizeof salt, "/auto-join/%016" PRIx64, incarnation);
    return member_id_of(&name, 1, salt);
}

/* --- encoding --- */

static void write_identity(const struct join_identity *from, struct buf *out)
{
    json_write_text(out, "state", states[from->state]);
    json_write_text(out, "name", from->name);
    json_write_uint(out, "nonce", from->nonce);
    json_write_uint(out, "incarnation", from->incarnation);
    json_write_uint(out, "memberID", from->member_id);
    json_write_uint(out, "clusterID", from->cluster_id);
}

void join_request_encode(const struct join_request *q, struct buf *out)
{
    json_begin_object(out, NULL);
    write_identity(&q->from, out);
    json_write_texts(out, "peerURLs", q->urls, q->url_count);
    json_write_text(out, "token", q->token);
    json_write_bool(out, "unopposed", q->unopposed);
    json_write_bool(out, "listed", q->is_listed);
    json_write_bool(out, "wantsURLs", q->wants_urls);
    json_write_bool(out, "wantsPromotion", q->wants_promotion);
    json_end_object(out);
}

void join_response_encode(const struct join_response *r, const struct cluster_info *cluster,
                          const struct incarnations *met, struct buf *out)
{
    struct buf members = {0};

    json_begin_object(out, NULL);
    write_identity(&r->from, out);
    json_write_text(out, "verdict", verdicts[r->verdict]);
    json_write_text(out, "text", r->text);
    json_write_bool(out, "shutOut", r->is_shut_out);
    json_write_bool(out, "fromLeader", r->from_leader);
    json_write_uint(out, "admittedID", r->admitted_id);
    json_write_uint(out, "plan", r->plan);
    json_write_uint(out, "proposal", r->proposal);
    json_write_uint(out, "roster", r->roster);
    if (cluster != NULL) { /* as a string that holds the body of /members */
        member_json_list_encode(cluster, met, &members);
        json_write_styled(out, "members", buf_bytes(&members), JSON_STYLE_PLAIN);
    }
    json_end_object(out);
    buf_deinit(&members);
}

/* --- decoding --- */

/* NULL: not a string without zero bytes. */
static char *read_text(struct arena *arena, const struct json_object *value)
{
    const char *text = json_as_text(value);

    return text == NULL ? NULL : memcpy(arena_alloc(arena, strlen(text) + 1), text, strlen(text) + 1);
}

/* The index of the value in `words`; -1: none. */
static int read_word(const struct json_object *value, const char *const *words, size_t count)
{
    const char *text = json_as_text(value);

    for (size_t i = 0; text != NULL && i < count; i++)
        if (strcmp(text, words[i]) == 0)
            return (int)i;
    return -1;
}

static bool read_identity(struct arena *arena, const struct json_object *root, struct join_identity *out)
{
    const int state = read_word(json_get(root, "state"), states, ARRAY_LEN(states));

    out->state = state < 0 ? JOIN_STATE_EMPTY : (enum join_state)state;
    out->name = read_text(arena, json_get(root, "name"));
    return state >= 0 && out->name != NULL && out->name[0] != '\0' && utf8_is_valid(bytes_str(out->name)) &&
           json_as_uint(json_get(root, "nonce"), &out->nonce) &&
           json_as_uint(json_get(root, "incarnation"), &out->incarnation) && out->incarnation != 0 &&
           json_as_uint(json_get(root, "memberID"), &out->member_id) &&
           json_as_uint(json_get(root, "clusterID"), &out->cluster_id);
}

static bool read_urls(struct arena *arena, const struct json_object *list, struct join_request *q)
{
    q->url_count = json_count(list);
    q->urls = arena_alloc(arena, (q->url_count + 1) * sizeof *q->urls);
    for (size_t i = 0; i < q->url_count; i++) {
        q->urls[i] = read_text(arena, json_at(list, i));
        if (q->urls[i] == NULL || !utf8_is_valid(bytes_str(q->urls[i])))
            return false;
    }
    return member_urls_are_valid(q->urls, q->url_count);
}

bool join_request_decode(struct arena *arena, struct bytes json, struct join_request *out)
{
    struct json_object *root = json.len <= JOIN_MESSAGE_BYTES_MAX ? json_read(json) : NULL;
    struct join_request q = {.token = read_text(arena, json_get(root, "token")),
                             .unopposed = json_is_true(json_get(root, "unopposed")),
                             .is_listed = json_is_true(json_get(root, "listed")),
                             .wants_urls = json_is_true(json_get(root, "wantsURLs")),
                             .wants_promotion = json_is_true(json_get(root, "wantsPromotion"))};
    const bool ok =
        q.token != NULL && read_identity(arena, root, &q.from) && read_urls(arena, json_get(root, "peerURLs"), &q);

    json_read_free(root);
    if (ok)
        *out = q;
    return ok;
}

static bool read_cluster(struct arena *arena, struct bytes json, struct join_response *r)
{
    Etcdserverpb__Member **members;
    size_t count;

    if (r->from.state != JOIN_STATE_RUNNING)
        return r->verdict == JOIN_WAIT;
    if (r->from.cluster_id == 0 || json.data == NULL || !member_json_list_decode(arena, json, &members, &count))
        return false;
    r->cluster =
        (struct existing_cluster){r->from.cluster_id, members, count, member_json_incarnations(arena, json, count)};
    return r->verdict != JOIN_ADMITTED || r->admitted_id != 0;
}

bool join_response_decode(struct arena *arena, struct bytes json, struct join_response *out)
{
    struct json_object *root = json.len <= JOIN_MESSAGE_BYTES_MAX ? json_read(json) : NULL;
    const int verdict = read_word(json_get(root, "verdict"), verdicts, ARRAY_LEN(verdicts));
    struct join_response r = {.verdict = verdict < 0 ? JOIN_WAIT : (enum join_verdict)verdict,
                              .text = read_text(arena, json_get(root, "text")),
                              .is_shut_out = json_is_true(json_get(root, "shutOut")),
                              .from_leader = json_is_true(json_get(root, "fromLeader"))};
    const bool ok =
        verdict >= 0 && r.text != NULL && read_identity(arena, root, &r.from) &&
        json_as_uint(json_get(root, "admittedID"), &r.admitted_id) && json_as_uint(json_get(root, "plan"), &r.plan) &&
        json_as_uint(json_get(root, "proposal"), &r.proposal) && json_as_uint(json_get(root, "roster"), &r.roster) &&
        read_cluster(arena, json_as_bytes(json_get(root, "members")), &r);

    json_read_free(root);
    if (ok)
        *out = r;
    return ok;
}
