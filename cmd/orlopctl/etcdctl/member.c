/* member -- add, remove, update, promote, list; move-leader. */
#include <inttypes.h>
#include <stdio.h>

#include "base/url.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"

static uint64_t member_id(const struct ctl *c)
{
    uint64_t id;

    if (c->line.arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "member ID is not provided");
    if (!line_read_id(c->line.args[0], &id))
        ctl_fail(CTL_BAD_ARGUMENTS, "bad member ID arg (\"%s\" is not a number), expecting ID in Hex", c->line.args[0]);
    return id;
}

static const char *peer_urls(const struct ctl *c)
{
    const char *urls = line_text(&c->line, "peer-urls");

    if (*urls == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "member peer urls not provided -- give the member's peer URL, for example "
                                    "--peer-urls http://10.0.0.4:2380");
    for (const char *url = urls; url != NULL; url = strchr(url, ',') == NULL ? NULL : strchr(url, ',') + 1) {
        int len = (int)strcspn(url, ",");
        struct url parsed;

        if (!url_parse(url, &parsed))
            ctl_fail(CTL_ERROR, "URL scheme must be http, https, unix, or unixs: %.*s", len, url);
        if (!parsed.is_unix && strcspn(parsed.rest, "/") < strcspn(parsed.rest, ","))
            ctl_fail(CTL_ERROR, "URL must not contain a path: %.*s", len, url);
    }
    return urls;
}

static uint64_t cluster_id(const Etcdserverpb__ResponseHeader *header)
{
    return header == NULL ? 0 : header->cluster_id;
}

static void join(struct buf *out, char *const *texts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%s", i == 0 ? "" : ",", texts[i]);
}

static const char *joined(struct ctl *c, char *const *texts, size_t count)
{
    struct buf out = {0};
    struct bytes copy;

    join(&out, texts, count);
    buf_append_byte(&out, 0);
    copy = arena_copy(&c->arena, buf_bytes(&out));
    buf_deinit(&out);
    return (const char *)copy.data;
}

/* --- changes ---------------------------------------------------------------------------------- */

static const char *initial_cluster(struct ctl *c, const Etcdserverpb__MemberAddResponse *m, const char *name)
{
    struct buf list = {0};

    for (size_t i = 0; i < m->n_members; i++) {
        const Etcdserverpb__Member *other = m->members[i];

        for (size_t n = 0; n < other->n_peerurls; n++)
            buf_printf(&list, "%s%s=%s", list.len > 0 ? "," : "", other->id == m->member->id ? name : other->name,
                       other->peerurls[n]);
    }
    return arena_take_text(&c->arena, &list);
}

/* What the new member is started with. */
static void print_settings(struct ctl *c, const Etcdserverpb__MemberAddResponse *m)
{
    const char *name = c->line.args[0];

    printf("\nETCD_NAME=%s\n", print_quoted(c, name));
    printf("ETCD_INITIAL_CLUSTER=%s\n", print_quoted(c, initial_cluster(c, m, name)));
    printf("ETCD_INITIAL_ADVERTISE_PEER_URLS=%s\n",
           print_quoted(c, joined(c, m->member->peerurls, m->member->n_peerurls)));
    puts("ETCD_INITIAL_CLUSTER_STATE=\"existing\"");
}

void ctl_member_add(struct ctl *c)
{
    struct orlop_request *r;
    const Etcdserverpb__MemberAddResponse *m;
    bool learner = line_has(&c->line, "learner");

    if (c->line.arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "member name not provided");
    if (c->line.arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "too many arguments");
    r = orlop_member_add(ctl_client(c), peer_urls(c));
    m = ctl_call(c, learner ? orlop_with(r, ORLOP_LEARNER, 1) : r, &etcdserverpb__member_add_response__descriptor);
    if (print_reply(c, &m->base, NULL))
        return;
    if (m->member == NULL)
        ctl_fail(CTL_ERROR, "the server's response does not contain the new member");
    printf("Member %16" PRIx64 " added %sto cluster %16" PRIx64 "\n", m->member->id, learner ? "as learner " : "",
           cluster_id(m->header));
    print_settings(c, m);
}

/* `done` says what has happened to the member: "removed from". */
static void change(struct ctl *c, struct orlop_request *r, const ProtobufCMessageDescriptor *kind, const char *done)
{
    const Etcdserverpb__MemberRemoveResponse *m = ctl_call(c, r, kind); /* all begin alike */

    if (!print_reply(c, &m->base, NULL))
        printf("Member %16" PRIx64 " %s cluster %16" PRIx64 "\n", member_id(c), done, cluster_id(m->header));
}

void ctl_member_remove(struct ctl *c)
{
    uint64_t id = member_id(c);

    change(c, orlop_member_remove(ctl_client(c), id), &etcdserverpb__member_remove_response__descriptor,
           "removed from");
}

void ctl_member_update(struct ctl *c)
{
    uint64_t id = member_id(c);

    change(c, orlop_member_update(ctl_client(c), id, peer_urls(c)), &etcdserverpb__member_update_response__descriptor,
           "updated in");
}

void ctl_member_promote(struct ctl *c)
{
    uint64_t id = member_id(c);

    change(c, orlop_member_promote(ctl_client(c), id), &etcdserverpb__member_promote_response__descriptor,
           "promoted in");
}

/* --- list ------------------------------------------------------------------------------------- */

const Etcdserverpb__MemberListResponse *ctl_current_members(struct ctl *c, struct orlop_client *client)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;

    request.linearizable = true;
    return ctl_call(c, ctl_raw(client, "/etcdserverpb.Cluster/MemberList", &request.base),
                    &etcdserverpb__member_list_response__descriptor);
}

static void fields_members(struct ctl *c, const void *message)
{
    const Etcdserverpb__MemberListResponse *m = message;

    field_header(c, m->header);
    for (size_t i = 0; i < m->n_members; i++) {
        const Etcdserverpb__Member *member = m->members[i];

        field_id(c, "ID", member->id);
        field_text("Name", member->name);
        for (size_t n = 0; n < member->n_peerurls; n++)
            field_text("PeerURL", member->peerurls[n]);
        for (size_t n = 0; n < member->n_clienturls; n++)
            field_text("ClientURL", member->clienturls[n]);
        field_bool("IsLearner", member->islearner);
        puts("");
    }
}

void ctl_member_list(struct ctl *c)
{
    enum { COLUMNS = 6 };
    static const char *const titles[COLUMNS] = {"ID", "STATUS", "NAME", "PEER ADDRS", "CLIENT ADDRS", "IS LEARNER"};
    const char *consistency = line_text(&c->line, "consistency"), **cells;
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const Etcdserverpb__MemberListResponse *m;

    if (strcmp(consistency, "l") != 0 && strcmp(consistency, "s") != 0)
        ctl_fail(CTL_BAD_FEATURE, "unknown consistency flag \"%s\"", consistency);
    request.linearizable = *consistency == 'l';
    m = ctl_call(c, ctl_raw(ctl_client(c), "/etcdserverpb.Cluster/MemberList", &request.base),
                 &etcdserverpb__member_list_response__descriptor);
    if (c->format == CTL_JSON && c->hex) {
        struct buf out = {0};

        json_message(&out, &m->base, true);
        json_print(&out);
        return;
    }
    if (c->format != CTL_TABLE && print_reply(c, &m->base, fields_members))
        return;
    cells = arena_alloc(&c->arena, (m->n_members * COLUMNS + 1) * sizeof *cells);
    for (size_t i = 0; i < m->n_members; i++) {
        const Etcdserverpb__Member *member = m->members[i];
        char *id = arena_alloc(&c->arena, 17);
        const char *row[COLUMNS] = {id,
                                    *member->name == '\0' ? "unstarted" : "started",
                                    print_name(c, member->name),
                                    print_name(c, joined(c, member->peerurls, member->n_peerurls)),
                                    print_name(c, joined(c, member->clienturls, member->n_clienturls)),
                                    member->islearner ? "true" : "false"};

        snprintf(id, 17, "%" PRIx64, member->id);
        memcpy(cells + i * COLUMNS, row, sizeof row);
    }
    if (c->format == CTL_TABLE)
        print_table(titles, COLUMNS, cells, m->n_members);
    else
        print_rows(COLUMNS, cells, m->n_members);
}

/* --- move-leader ------------------------------------------------------------------------------ */

/* Only the leader takes the order: asks each endpoint until one is it. */
void ctl_move_leader(struct ctl *c)
{
    uint64_t target;

    if (c->line.arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "move-leader command needs 1 argument");
    if (!line_read_id(c->line.args[0], &target))
        ctl_fail(CTL_BAD_ARGUMENTS, "\"%s\" is not a number", c->line.args[0]);
    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL; endpoint++) {
        struct orlop_client *client = ctl_client_of(c, *endpoint);
        const Etcdserverpb__StatusResponse *status =
            ctl_call(c, orlop_status(client), &etcdserverpb__status_response__descriptor);

        if (status->header != NULL && status->leader == status->header->member_id) {
            const ProtobufCMessage *m =
                ctl_call(c, orlop_move_leader(client, target), &etcdserverpb__move_leader_response__descriptor);

            if (!print_reply(c, m, NULL))
                printf("Leadership transferred from %16" PRIx64 " to %16" PRIx64 "\n", status->leader, target);
            orlop_client_free(client);
            return;
        }
        orlop_client_free(client);
    }
    ctl_fail(CTL_BAD_ARGUMENTS, "no leader endpoint given at [%s]", line_text(&c->line, "endpoints"));
}
