/* orlopctl provision: waits until it is clear whether this host founds or joins, and then becomes `init` or `join`. */
#include "cmd/orlopctl/cluster/provision.h"

#include "base/os/host_address.h"
#include "cmd/orlopctl/cluster/identity.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/checks.h"
#include "cmd/orlopctl/k3s/k3s_survey.h"

struct provision {
    struct setup *s;
    struct provision_file file;
    const struct managed_member *self; /* NULL: this host is not a listed server, or lacks its address yet */
    struct prover *prover;
    struct join_token token; /* has a digest once the cluster is found */
};

/* The interfaces decide where they can, because a host with ip_nonlocal_bind can bind any address. */
static const struct managed_member *find_self(const struct provision *p)
{
    const struct line *l = &p->s->c->line;

    for (const struct managed_member *one = p->file.servers; one->name != NULL; one++) {
        const bool is_named = line_given(l, "name"), is_addressed = line_given(l, "address");

        if ((is_named && strcmp(one->name, line_text(l, "name")) != 0) ||
            (is_addressed && strcmp(one->address, line_text(l, "address")) != 0))
            continue;
        if (is_named || is_addressed || address_is_dns_name(one->address)
                ? address_can_bind(one->address)
                : host_address_interface(l->arena, one->address) != NULL)
            return one;
    }
    return NULL;
}

static bool find_cluster(struct provision *p)
{
    struct ctl *c = p->s->c;

    for (const struct managed_member *one = p->file.servers; one->name != NULL; one++) {
        const char *digest = one == p->self ? NULL : provision_find_ca(&c->arena, p->file.secret, one->address);

        if (digest != NULL)
            p->token = (struct join_token){digest, p->file.secret,
                                           ctl_text(c, "%s,%s", one->address, p->token.addresses ?: "")};
    }
    return p->token.ca_digest != NULL;
}

/* A path which shows that this host has had data; NULL: there is none. */
static const char *sign_of_data(const struct setup *s, const struct k3s *k)
{
    if (k->db != NULL)
        return k->db;
    if (k->trace != NULL)
        return k->trace;
    if (k->has_run)
        return k->server_dir;
    return local_exists(s->m.backup_dir) ? s->m.backup_dir : check_other_store(s);
}

static const char *why_not_empty(struct setup *s, bool with_k3s)
{
    const struct k3s k3s = with_k3s ? k3s_survey(s->c) : (struct k3s){0};
    const char *sign = sign_of_data(s, &k3s);

    if (k3s.refusal != NULL)
        ctl_fail(CTL_ERROR, "cannot configure this k3s: %s", k3s.refusal);
    return sign == NULL
               ? NULL
               : ctl_text(s->c,
                          "no server has the cluster, and this host is not empty: it has %s. `orlopctl init --k3s` "
                          "migrates k3s, and `orlopctl init --recover` brings a lost cluster back",
                          sign);
}

static const char *why_not_found(struct provision *p)
{
    struct ctl *c = p->s->c;
    struct shared_state trial = shared_new(&c->arena);

    for (const struct managed_member *one = p->file.servers + 1; one->name != NULL; one++)
        if (!provision_ask_if_empty(&c->arena, p->file.secret, one))
            return ctl_text(c, "%s has not confirmed that it is empty, on port %d of %s", one->name, MANAGED_PEER_PORT,
                            one->address);
    shared_merge(&trial, &p->file.settings);
    shared_set(&trial, SHARED_CLUSTER_TOKEN, issue_secret(&c->arena, JOIN_SECRET_BYTES)); /* which owns no backup */
    return managed_test_targets(&trial, p->s->m.settings, NULL);
}

static const char *why_undecided(void *ctx)
{
    struct provision *p = ctx;
    struct setup *s = p->s;
    struct ctl *c = s->c;
    const char *why;

    if (p->self == NULL && (p->self = find_self(p)) != NULL) {
        line_set(&c->line, "name", p->self->name);
        line_set(&c->line, "address", p->self->address);
        identity_choose(s);
    }
    if (find_cluster(p))
        return NULL;
    if (!provision_may_found(&p->file))
        return ctl_text(
            c,
            "no listed server has the cluster, and the file founds one only from %s until %s. If all servers are "
            "lost, run `orlopctl init --recover` with the recovery file",
            local_time(c, p->file.from_s), local_time(c, p->file.until_s));
    if (p->self == NULL)
        return "no listed server has the cluster yet, and this host is not one of them";
    if (p->prover == NULL && (why = why_not_empty(s, p->file.with_k3s)) != NULL)
        return why;
    if (p->self == p->file.servers)
        return why_not_found(p);
    if (p->prover == NULL && !line_has(&c->line, "dry-run"))
        p->prover = prover_start(c, &p->file, p->self);
    return ctl_text(c, "%s has not founded the cluster yet. Its output says why", p->file.servers->name);
}

/* Turns the command line into that of another command, which knows the same flags. */
static void become(struct ctl *c, const char *name, const char *argument)
{
    const struct line old = c->line;
    const struct flag *const lists[] = {old.command->flags, program.flags};

    c->line = (struct line){
        .command = program_command(name), .args = old.args, .arg_count = argument != NULL, .arena = old.arena};
    c->line.args[0] = text_printf(&c->arena, "%s", argument ?: "");
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (const struct flag *f = lists[i]; f->name != NULL; f++)
            if (line_typed(&old, f->name) || (line_given(&old, f->name) && strcmp(f->name, "root") == 0) ||
                strcmp(f->name, "wait") == 0)
                line_set(&c->line, f->name, line_text(&old, f->name));
}

static void decide(struct provision *p)
{
    struct ctl *c = p->s->c;
    const bool is_dry = line_has(&c->line, "dry-run");
    const char *why = is_dry ? why_undecided(p) : setup_await(p->s, why_undecided, p);

    prover_stop(p->prover);
    if (why != NULL && is_dry) {
        printf("It would wait: %s.\nNothing was changed (--dry-run).\n", why);
        ctl_end(c, CTL_OK);
    }
    if (why != NULL)
        ctl_fail(CTL_ERROR, "nothing was changed, and --wait has passed: %s", why);
}

void ctl_provision(struct ctl *c)
{
    struct provision p;

    local_expect_arguments(c, 1, 1);
    p = (struct provision){.s = setup_begin(c, SETUP_NEWEST_RELEASE)};
    p.file = provision_file_read(c, c->line.args[0]);
    if (!line_has(&c->line, "yes") && !line_has(&c->line, "dry-run")) /* the proofs would age during a question */
        ctl_fail(CTL_BAD_ARGUMENTS, "provision asks no questions; pass --yes or --dry-run");
    if (p.s->old == NULL)
        decide(&p);
    else if (!provision_is_marked(&c->arena, p.file.secret, p.s->old->shared.peer_ca))
        ctl_fail(CTL_ERROR, "this host is a member of another cluster than the file's; run `orlopctl leave` first");
    if (p.token.ca_digest != NULL) {
        become(c, "join", join_token_encode(&c->arena, &p.token));
        ctl_join(c);
    } else {
        become(c, "init", NULL);
        init_run(c, &p.file);
    }
}
