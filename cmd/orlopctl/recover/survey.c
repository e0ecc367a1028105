#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/encoding/printable.h"
#include "base/url.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/http.h"
#include "cmd/orlopctl/recover/recover.h"

enum { BACKUP_EXTRA_MS = 60000 }; /* the member lists the whole target */

/* --- the peers --- */

static struct peer *add_peer(struct survey *s, const char *url, const char *name)
{
    struct peer *p = s->peers;

    while (p < s->peers + s->peer_count && strcmp(p->url, url) != 0)
        p++;
    if (p == s->peers + SURVEY_PEERS_MAX)
        return NULL;
    if (p == s->peers + s->peer_count)
        s->peers[s->peer_count++] = (struct peer){.url = url, .name = url};
    if (*name != '\0')
        p->name = name;
    return p;
}

static const char *flag_or_variable(struct ctl *c, const char *name)
{
    return line_given(&c->line, name) ? line_text(&c->line, name) : line_environment(name);
}

static void use_peer_certificates(struct ctl *c)
{
    static const char *const flags[] = {"cacert", "cert", "key"};

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        const char *file = flag_or_variable(c, ctl_text(c, "peer-%s", flags[i]));

        if (file != NULL)
            line_set(&c->line, flags[i], file);
    }
}

static void add_listed_urls(struct ctl *c, struct survey *s)
{
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const char *why;
    const Etcdserverpb__MemberListResponse *m =
        ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Cluster/MemberList", &request.base),
                &etcdserverpb__member_list_response__descriptor, &why);

    for (size_t i = 0; m != NULL && i < m->n_members; i++)
        if (m->members[i]->n_peerurls > 0)
            add_peer(s, m->members[i]->peerurls[0], "");
}

/* A member that has restarted without quorum serves no clients. The default client port implies the default peer port. */
static void add_default_urls(struct ctl *c, struct survey *s)
{
    for (const char **e = ctl_endpoints(c); *e != NULL; e++) {
        const char *url = ctl_with_scheme(c, *e, ctl_uses_tls(&c->line)), *port = strrchr(url, ':');

        if (port != NULL && strcmp(port, ":2379") == 0)
            add_peer(s, ctl_text(c, "%.*s:2380", (int)(port - url), url), "");
    }
}

static void add_given_urls(struct ctl *c, const char *list, struct survey *s)
{
    for (char **text = text_split(&c->arena, list, ","); *text != NULL; text++) {
        struct url url;

        if (!url_parse(*text, &url) || url.is_unix)
            ctl_fail(CTL_BAD_ARGUMENTS, "--peer-urls: \"%s\" is not an http:// or https:// URL", *text);
        add_peer(s, *text, "");
    }
}

struct peer *survey_add_own_peer(struct ctl *c, struct survey *s)
{
    struct peer *p =
        add_peer(s, managed_url(&c->arena, local_dial_address(c, s->host), MANAGED_PEER_PORT), s->host->name);

    assert(p == s->peers);
    p->is_own = true;
    return p;
}

static void add_servers(struct ctl *c, struct survey *s)
{
    survey_add_own_peer(c, s);
    MEMBERS_EACH(one, s->host)
        if (strcmp(one->name, s->host->name) != 0)
            add_peer(s, one->peer_url, one->name);
}

bool survey_has_given_peers(struct ctl *c)
{
    return flag_or_variable(c, "peer-urls") != NULL;
}

void survey_add_first_peers(struct ctl *c, struct survey *s)
{
    const char *given = flag_or_variable(c, "peer-urls");

    if (s->host != NULL)
        add_servers(c, s);
    if (given != NULL)
        add_given_urls(c, given, s);
    else if (s->host == NULL)
        add_listed_urls(c, s);
    if (given == NULL && s->peer_count == 0)
        add_default_urls(c, s);
    if (s->peer_count == 0)
        ctl_fail(CTL_ERROR,
                 "no endpoint lists the members, which is normal without quorum after a restart or a full disk. "
                 "Pass the peer URL of a survivor as --peer-urls");
    use_peer_certificates(c);
}

void survey_add_former_peers(struct ctl *c, struct survey *s, const char *members)
{
    for (const struct managed_member *one = managed_members(&c->arena, members); one->name != NULL; one++) {
        const size_t count = s->peer_count;
        struct peer *p = add_peer(s, one->peer_url, "");

        if (s->peer_count > count)
            *p = (struct peer){.url = one->peer_url, .name = one->name, .is_former = true};
    }
}

const struct peer *survey_own_peer(const struct survey *s)
{
    return s->peers[0].is_own ? &s->peers[0] : NULL;
}

/* --- the sources --- */

struct recovery_source *survey_add(struct ctl *c, struct survey *s, struct recovery_source source)
{
    const char *key = ctl_text(c, SHARED_REPLACES "%" PRIx64, source.report.cluster_id);

    assert(s->source_count < SURVEY_SOURCES_MAX);
    source.is_replaced = s->host != NULL && *shared_get(&s->host->shared, key) != '\0';
    s->sources[s->source_count] = source;
    return &s->sources[s->source_count++];
}

const struct recovery_source *survey_source_of(const struct survey *s, const struct peer *p)
{
    SURVEY_EACH(source, s)
        if (source->origin == p)
            return source;
    return NULL;
}

const struct recovery_source *survey_find(const struct survey *s, enum recovery_kind kind)
{
    SURVEY_EACH(source, s)
        if (source->kind == kind)
            return source;
    return NULL;
}

static bool has_own_source(const struct survey *s)
{
    SURVEY_EACH(source, s)
        if (source->is_own)
            return true;
    return false;
}

/* A server that only stored data lists may have left long ago. */
static bool is_silent(const struct survey *s, const struct peer *p)
{
    return (p->state == PEER_DOWN || p->state == PEER_EMPTY) && !p->is_former && !(p->is_own && has_own_source(s));
}

bool survey_has_no_data(const struct survey *s, const struct peer *p)
{
    return p->state == PEER_EMPTY || (p->is_own && p->state == PEER_DOWN && !stored_has_own_files(s->host));
}

void survey_rank(struct ctl *c, struct survey *s)
{
    struct silent_server *silent = arena_alloc(&c->arena, (s->peer_count + 1) * sizeof *silent);
    size_t count = 0;

    for (const struct peer *p = s->peers; p < s->peers + s->peer_count; p++)
        if (is_silent(s, p))
            silent[count++] = (struct silent_server){p->name, survey_has_no_data(s, p), p->state == PEER_EMPTY};
    s->input = (struct recovery_input){s->sources, s->source_count, silent, count, s->options};
    s->ranking = ranking_make(&c->arena, &s->input);
}

/* --- the members --- */

const char *survey_first_line(struct ctl *c, const struct buf *page)
{
    const char *text = (const char *)page->data;

    return ctl_text(c, "%.*s", (int)strcspn(text, "\r\n"), text);
}

static const char *why_unknown(struct ctl *c, const char *url, const char *error, long status, const struct buf *page)
{
    if (error != NULL && strncmp(url, "http://", strlen("http://")) == 0)
        return ctl_text(
            c,
            "%s. %s accepts connections, but does not respond in HTTP. If the member uses TLS, pass its https:// URL. "
            "If a proxy listens there for a member that is gone, stop the proxy",
            error, url);
    if (error != NULL)
        return ctl_text(c,
                        "%s. Its peer port needs a member's certificate: pass --peer-cert, --peer-key and "
                        "--peer-cacert, on that member's host",
                        error);
    if (status == 403)
        return survey_first_line(c, page);
    return ctl_text(c,
                    "HTTP status %ld. Either this is not a peer URL, or the member runs etcd: "
                    "upgrade it, or stop it to recover without it",
                    status);
}

bool survey_ask(struct ctl *c, struct peer *p, struct survivor *out)
{
    const struct http_request request = {.path = RECOVER_PATH, .to_peer_url = true};
    struct http_facts facts;
    struct buf page = {0};
    const char *error = http_send(c, p->url, &request, &page, &facts);
    const char *claim = error == NULL ? text_after((const char *)page.data, RECOVER_CORRUPT "\n") : NULL;
    const char *backup = error == NULL ? text_after((const char *)page.data, RECOVER_EMPTY "\n") : NULL;
    bool has_report;

    if (error == NULL && facts.status == 200 && survivor_decode(bytes_of(page.data, page.len - 1), &c->arena, out))
        p->state = PEER_SURVIVOR;
    else if (error == NULL && facts.status == 503)
        p->state = claim != NULL ? PEER_CORRUPT : PEER_EMPTY;
    else
        p->state = facts.unreachable ? PEER_DOWN : PEER_UNKNOWN;
    has_report =
        p->state == PEER_SURVIVOR || (p->state == PEER_CORRUPT && survivor_decode(bytes_str(claim), &c->arena, out));
    if (backup == NULL || !survivor_decode(bytes_str(backup), &c->arena, &p->backup))
        p->backup = (struct survivor){0};
    p->why = p->state == PEER_UNKNOWN ? why_unknown(c, p->url, error, facts.status, &page) : error;
    buf_deinit(&page);
    return has_report;
}

static bool has_reported(const struct survey *s, uint64_t cluster_id, uint64_t id)
{
    SURVEY_EACH(source, s)
        if (source->kind == RECOVERY_MEMBER && id != 0 && source->report.id == id &&
            source->report.cluster_id == cluster_id)
            return true;
    return false;
}

/* A member may be known under several URLs; it is listed under the first that leads to it. */
static void add_report(struct ctl *c, struct survey *s, struct peer *p, const struct survivor *report)
{
    struct recovery_source source = source_of_member(report);

    if (has_reported(s, report->cluster_id, report->id))
        return;
    source.name = p->name = *report->name != '\0' ? report->name : p->name;
    source.votes = p->state == PEER_SURVIVOR;
    source.is_own = p->is_own;
    source.origin = p;
    if (source.is_damaged && report->end.index == 0)
        source.report.unusable = "nothing is left of its files";
    survey_add(c, s, source);
    for (const struct known_member *m = report->members; m < report->members + report->member_count; m++) {
        struct peer *other = *m->peer_url != '\0' && !has_reported(s, report->cluster_id, m->id)
                                 ? add_peer(s, m->peer_url, m->name)
                                 : NULL;

        if (other != NULL)
            other->is_former = false;
    }
}

static void add_remote_backup(struct ctl *c, struct survey *s, const struct peer *p)
{
    survey_add(c, s,
               (struct recovery_source){.kind = RECOVERY_BACKUP,
                                        .name = ctl_text(c, "backup on %s", p->name),
                                        .report = p->backup,
                                        .committed_index = p->backup.end.index,
                                        .origin = arena_zalloc(&c->arena, sizeof(struct point)),
                                        .is_local = true,
                                        .server = p->name,
                                        .is_remote = true});
}

static void survey_peer(struct ctl *c, struct survey *s, struct peer *p)
{
    struct survivor report;

    if (survey_ask(c, p, &report)) {
        add_report(c, s, p, &report);
        return;
    }
    if (p->backup.end.index != 0 && !p->is_own)
        add_remote_backup(c, s, p);
    /* A member that fails at every start has its ports for a moment. */
    if (p->state == PEER_UNKNOWN && p->is_own && stored_has_failed(s->host))
        p->state = PEER_DOWN;
    if (p->state == PEER_CORRUPT || (p->state == PEER_UNKNOWN && !p->is_former))
        survey_add(c, s,
                   (struct recovery_source){.kind = RECOVERY_MEMBER,
                                            .name = p->name,
                                            .problem = p->why ?: "it does not say how far its files reach",
                                            .is_damaged = p->state == PEER_CORRUPT,
                                            .is_own = p->is_own,
                                            .origin = p});
}

void survey_members(struct ctl *c, struct survey *s)
{
    size_t kept = 0;

    SURVEY_EACH(source, s)
        if (source->kind != RECOVERY_MEMBER && !source->is_remote)
            s->sources[kept++] = *source;
    s->source_count = kept;
    for (size_t i = 0; i < s->peer_count; i++)
        survey_peer(c, s, &s->peers[i]);
    /* A member without a name in its report gets one from a later report. */
    for (struct recovery_source *source = s->sources + kept; source < s->sources + s->source_count; source++)
        if (source->kind == RECOVERY_MEMBER)
            source->name = ((const struct peer *)source->origin)->name;
    survey_rank(c, s);
}

/* --- the backup of a member --- */

/* Any response will do: the full request explains an error. */
static bool target_responds(struct ctl *c, const char *url)
{
    const struct http_request request = {.path = RECOVER_TARGET_PATH, .to_peer_url = true};
    struct buf page = {0};
    const char *error = http_send(c, url, &request, &page, &(struct http_facts){0});

    buf_deinit(&page);
    return error == NULL;
}

/* Returns why it cannot be read, or NULL. */
static const char *read_backup_end(struct ctl *c, const char *url, struct log_end *out)
{
    const struct http_request request = {.path = RECOVER_BACKUP_PATH, .to_peer_url = true, .extra_ms = BACKUP_EXTRA_MS};
    struct http_facts facts;
    struct buf page = {0};
    const char *error;

    if (!target_responds(c, url))
        return "its target has not responded within --command-timeout";
    error = http_send(c, url, &request, &page, &facts);
    if (error == NULL && (facts.status != 200 || !log_end_decode(bytes_of(page.data, page.len - 1), out)))
        error = survey_first_line(c, &page);
    buf_deinit(&page);
    return error;
}

void survey_backup_of_member(struct ctl *c, struct survey *s)
{
    const struct recovery_source *member = s->ranking.member;
    struct recovery_source backup = {
        .kind = RECOVERY_BACKUP, .name = "backup", .report.unusable = "", .is_read_by_member = true};
    struct point *origin = arena_zalloc(&c->arena, sizeof *origin);

    printable_fprintf(stderr, "Waiting for %s to read the backup ...\n", member->name);
    if (s->host != NULL && (member->is_own || !managed_backup_of(s->host).is_local))
        origin->place = managed_backup_of(s->host).place;
    backup.origin = origin;
    backup.problem = read_backup_end(c, ((const struct peer *)member->origin)->url, &backup.report.end);
    backup.report.cluster_id = member->report.cluster_id;
    backup.committed_index = backup.report.end.index;
    survey_add(c, s, backup);
}
