#include "cmd/orlopctl/host/members.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/fail.h"

enum { CHANGE_WAIT_MS = 15000, POLL_US = 200000 }; /* a member counts as healthy five seconds after it has connected */
enum { APPLY_US = 1500000 };                       /* a member looks for changes every second */

const char *members_memory_file(struct ctl *c, const char *content)
{
    const int fd = memfd_create("orlopctl", 0);

    if (fd < 0 || !whole_file_write_all(fd, bytes_str(content)))
        ctl_fail(CTL_IO, "cannot create a file in memory: %s", strerror(errno));
    return ctl_text(c, "/proc/self/fd/%d", fd);
}

/* The key ends with this process, so the certificate need not depend on its clock. */
void members_authenticate(struct ctl *c, const struct managed *m, bool as_peer)
{
    static struct {
        const char *ca, *ca_file, *pair_file;
    } made[2];
    struct issue_request r = managed_request(&m->shared, as_peer, as_peer ? "orlop-member" : "root", INT64_MAX);

    if (made[as_peer].ca == NULL || strcmp(made[as_peer].ca, r.ca_certificate) != 0) {
        r.key = issue_key(&c->arena);
        made[as_peer].ca = r.ca_certificate;
        made[as_peer].ca_file = members_memory_file(c, r.ca_certificate);
        made[as_peer].pair_file =
            members_memory_file(c, ctl_text(c, "%s%s", issue_certificate(&c->arena, &r) ?: "", r.key));
    }
    line_set(&c->line, "cacert", made[as_peer].ca_file);
    line_set(&c->line, "cert", made[as_peer].pair_file);
    line_set(&c->line, "key", made[as_peer].pair_file);
    line_set(&c->line, "insecure-skip-tls-verify", NULL);
    c->bypasses_proxy = true;
}

const char *members_endpoints(const struct managed *m, const char *own_address)
{
    struct buf list = {0};

    MEMBERS_EACH(one, m) {
        const char *address = strcmp(one->name, m->name) == 0 ? own_address : one->address;

        if (address != NULL)
            buf_printf(&list, "%s%s", list.len > 0 ? "," : "", managed_url(m->arena, address, MANAGED_CLIENT_PORT));
    }
    return arena_take_text(m->arena, &list);
}

struct orlop_client *members_client(struct ctl *c, const struct managed *m, const char *endpoints)
{
    members_authenticate(c, m, false);
    orlop_client_free(c->client);
    c->client = ctl_client_of(c, endpoints);
    return c->client;
}

const Etcdserverpb__MemberListResponse *members_list(struct ctl *c, struct orlop_client *client)
{
    const char *why;
    const Etcdserverpb__MemberListResponse *list =
        ctl_try(c, orlop_members(client), &etcdserverpb__member_list_response__descriptor, &why);

    if (list == NULL)
        ctl_fail(CTL_ERROR,
                 "cannot read the member list: %s. The cluster needs quorum, and port %d must be open; run `orlopctl "
                 "doctor` on a member",
                 why, MANAGED_CLIENT_PORT);
    return list;
}

/* `peer_url` NULL: removes `id`. */
static void change(struct ctl *c, struct orlop_client *client, uint64_t id, const char *peer_url)
{
    for (const int64_t until_ms = ctl_now_ms() + CHANGE_WAIT_MS;; usleep(POLL_US)) {
        struct orlop_request *r = peer_url == NULL ? orlop_member_remove(client, id)
                                                   : orlop_with(orlop_member_add(client, peer_url), ORLOP_LEARNER, 1);
        struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
        const enum orlop_code code = orlop_code(reply);
        const char *why = ctl_note_error(ctl_text(c, "%s", orlop_text(reply)));

        orlop_reply_free(reply);
        if (code == ORLOP_OK || code == ORLOP_NOT_FOUND)
            return;
        if ((code != ORLOP_UNAVAILABLE && code != ORLOP_DEADLINE_EXCEEDED) || ctl_now_ms() >= until_ms)
            ctl_fail(CTL_ERROR, "cannot %s the member: %s. Run `orlopctl doctor` on a member",
                     peer_url == NULL ? "remove" : "add", why);
    }
}

void members_remove(struct ctl *c, struct orlop_client *client, uint64_t id)
{
    change(c, client, id, NULL);
}

void members_add_learner(struct ctl *c, struct orlop_client *client, const char *peer_url)
{
    change(c, client, 0, peer_url);
}

static struct member_reply exchange(struct ctl *c, const struct managed *m, const char *peer_url, const char *path,
                                    struct managed_message message)
{
    struct http_request request = {
        .path = path, .extra_ms = strcmp(path, MANAGED_TEST_PATH) == 0 ? 2 * MANAGED_TEST_MS : 0, .to_peer_url = true};
    struct member_reply r = {0};
    struct http_facts facts;
    struct buf page = {0};
    const char *text, *malformed;

    message.name = m->name;
    message.url = managed_url(&c->arena, m->address, MANAGED_PEER_PORT);
    request.body = managed_message_encode(&c->arena, &message);
    members_authenticate(c, m, true);
    r.error = http_send(c, peer_url, &request, &page, &facts);
    text = text_trim(arena_take_text(&c->arena, &page));
    malformed = managed_message_decode(&c->arena, bytes_str(text), &r.said);
    r.error = r.error ?: facts.status != 200 ? text : malformed ?: managed_verdict_text(r.said.verdict);
    r.status = r.said.verdict == MANAGED_MERGED ? facts.status : 409;
    r.is_unreachable = facts.unreachable;
    r.name = r.said.name;
    r.serves = r.error == NULL && r.said.serves;
    r.is_settled = r.serves && r.said.is_current;
    return r;
}

struct member_reply members_ask(struct ctl *c, struct managed *m, const char *peer_url, const char *path)
{
    const struct member_reply r = exchange(c, m, peer_url, path, (struct managed_message){.state = m->shared});

    if (r.error == NULL && shared_agree(&m->shared, &r.said.state, SHARED_ID))
        shared_merge(&m->shared, &r.said.state);
    return r;
}

struct member_reply members_propose(struct ctl *c, struct managed *m, const char *leader_url, uint64_t base)
{
    return exchange(c, m, leader_url, MANAGED_MERGE_PATH,
                    (struct managed_message){.state = m->shared, .changes_settings = true, .base = base});
}

struct member_reply members_probe(struct ctl *c, const struct managed *m, const char *peer_url)
{
    return exchange(c, m, peer_url, MANAGED_MERGE_PATH, (struct managed_message){0});
}

/* Without a target or a witness, the member has none to test. */
struct member_reply members_inspect(struct ctl *c, const struct managed *m, const char *peer_url)
{
    struct managed_message request = {.state = shared_select(&c->arena, &m->shared, SHARED_SERVER)};

    shared_put(&request.state, SHARED_ID, m->shared.id);
    return exchange(c, m, peer_url, MANAGED_TEST_PATH, request);
}

static void store(struct managed *m)
{
    const char *why = local_exists(managed_path(m, "cluster")) ? managed_store_state(m->dir, &m->shared) : NULL;

    if (why != NULL)
        ctl_fail(CTL_IO, "%s", why);
}

/* A change that is `published` must not look as if it had worked when the members refuse it. */
static const char *sync_with_all(struct ctl *c, struct managed *m, bool published)
{
    struct buf missed = {0};

    store(m);
    MEMBERS_EACH(one, m) {
        struct member_reply r;

        if (strcmp(one->name, m->name) == 0)
            continue;
        r = members_ask(c, m, one->peer_url, MANAGED_MERGE_PATH);
        if (published && r.said.verdict == MANAGED_LEFT)
            ctl_fail(CTL_ERROR, "%s refuses the change: %s. Run this on a member", one->name, r.error);
        if (published && r.serves && shared_merge(&r.said.state, &m->shared))
            ctl_fail(CTL_ERROR,
                     "%s ignores the change, because this host is not at a member's address. Run this on a member",
                     one->name);
        if (r.said.verdict == MANAGED_LEFT)
            fprintf(stderr, "Warning: %s says that %s.\n", one->name, r.error);
        if (published && *r.said.store_problem != '\0')
            fprintf(stderr, "Warning: %s has the change only in memory, and may accept revoked certificates: %s\n",
                    one->name, r.said.store_problem);
        if (r.error != NULL)
            buf_printf(&missed, "%s%s", missed.len > 0 ? ", " : "", one->name);
    }
    store(m);
    return arena_take_text(&c->arena, &missed);
}

const char *members_sync(struct ctl *c, struct managed *m)
{
    return sync_with_all(c, m, false);
}

void members_publish(struct ctl *c, struct managed *m)
{
    const char *missed = sync_with_all(c, m, true);

    usleep(APPLY_US);
    if (*missed != '\0')
        fprintf(stderr, "Warning: not reached: %s. A member gets the change when it reaches the others again.\n",
                missed);
}
