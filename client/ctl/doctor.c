#include "client/ctl/doctor.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "client/ctl/commands.h"
#include "client/ctl/endpoint.h"
#include "client/ctl/print.h"

/* --- telling ---------------------------------------------------------------------------------- */

void doctor_tell(struct doctor *d, bool is_problem, const char *who, const char *what, const char *todo)
{
    const char *colour = !terminal_has_colours(STDOUT_FILENO) ? "" : is_problem ? "\033[31m" : "\033[33m";
    struct buf out = {0};

    d->problems += is_problem;
    d->notes += !is_problem;
    if (d->c->format == CTL_SIMPLE) {
        printf("%s%s%s  %s%s%s\n         %s\n", colour, is_problem ? "problem" : "note   ",
               *colour == '\0' ? "" : "\033[0m", who == NULL ? "" : who, who == NULL ? "" : ": ", what, todo);
        return;
    }
    buf_append_byte(&out, '{');
    jsonl_text(&out, "level", is_problem ? "problem" : "note");
    if (who != NULL)
        jsonl_text(&out, "member", who);
    jsonl_text(&out, "what", what);
    jsonl_text(&out, "do", todo);
    jsonl_print(&out);
}

void doctor_praise(struct doctor *d, const char *what)
{
    buf_printf(&d->good, "%s%s", d->good.len == 0 ? "" : "; ", what);
}

/* --- asking ----------------------------------------------------------------------------------- */

static const char *page_of(struct ctl *c, struct patient *p, const char *path)
{
    struct buf page = {0};
    struct http_facts facts;
    const char *copy = "";

    p->asked_s = time(NULL);
    if (http_look(c, p->endpoint, path, &page, &facts) == NULL) {
        copy = (const char *)arena_copy(&c->arena, buf_bytes(&page)).data;
        p->facts = facts;
    }
    buf_deinit(&page);
    return copy;
}

void doctor_ask(struct ctl *c, struct patient *patients, size_t count)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    struct answer *all = arena_zalloc(&c->arena, (count + 1) * sizeof *all);
    struct patient **asked = arena_alloc(&c->arena, (count + 1) * sizeof *asked);
    size_t asked_count = 0;

    for (size_t i = 0; i < count; i++) {
        patients[i].status = NULL;
        patients[i].why = "it has not been started yet";
        if (*patients[i].endpoint == '\0')
            continue;
        all[asked_count].client = ctl_client_of(c, patients[i].endpoint);
        asked[asked_count++] = &patients[i];
    }
    endpoint_ask(c, all, asked_count, "/etcdserverpb.Maintenance/Status", &request.base,
                 &etcdserverpb__status_response__descriptor);
    for (size_t i = 0; i < asked_count; i++) {
        asked[i]->status = all[i].message;
        asked[i]->why = all[i].why;
        orlop_client_free(all[i].client);
    }
}

/* Only orlop has this page. */
enum patient_kind doctor_kind(struct ctl *c, const struct patient *p)
{
    struct buf page = {0};
    enum patient_kind kind = PATIENT_UNKNOWN;

    if (p->status != NULL && http_get(c, p->endpoint, "/orlop/revision?time=0", &page) == NULL)
        kind = strncmp((const char *)page.data, "{\"revision\":", 12) == 0 ? PATIENT_ORLOP : PATIENT_ETCD;
    buf_deinit(&page);
    return kind;
}

const char *doctor_settings(struct ctl *c, struct patient *p)
{
    return p->status == NULL ? "" : page_of(c, p, "/debug/vars");
}

void doctor_read(struct ctl *c, struct patient *patients, size_t count)
{
    for (struct patient *p = patients; p < patients + count; p++) {
        p->settings = doctor_settings(c, p);
        p->metrics = p->status == NULL ? "" : page_of(c, p, "/metrics");
        p->kind = doctor_kind(c, p);
    }
}

void doctor_admit(struct ctl *c, const Etcdserverpb__Member *member, struct patient *out)
{
    *out = (struct patient){
        .member = member,
        .endpoint = member->n_clienturls > 0 ? member->clienturls[0] : "",
        .name = *member->name != '\0' ? member->name : ctl_text(c, "%" PRIx64, member->id),
        .is_learner = member->islearner,
    };
}

/* Everybody whom a member knows of, or --endpoints when none answers. A cluster without a majority
 * agrees on no list, and is the one that needs a doctor. */
static void find_patients(struct doctor *d)
{
    struct ctl *c = d->c;
    Etcdserverpb__MemberListRequest request = ETCDSERVERPB__MEMBER_LIST_REQUEST__INIT;
    const char *why;
    const Etcdserverpb__MemberListResponse *m =
        ctl_try(c, ctl_raw(ctl_client(c), "/etcdserverpb.Cluster/MemberList", &request.base),
                &etcdserverpb__member_list_response__descriptor, &why);
    const char **endpoints = ctl_endpoints(c);

    if (m == NULL) {
        doctor_tell(d, true, NULL, ctl_text(c, "the cluster does not answer: %s", why),
                    "Start enough members for a majority, or see what they log. Is --endpoints right?");
        for (d->count = 0; endpoints[d->count] != NULL;)
            d->count++;
    } else {
        d->count = m->n_members;
    }
    d->patients = arena_zalloc(&c->arena, (d->count + 1) * sizeof *d->patients);
    for (size_t i = 0; i < d->count; i++) {
        if (m == NULL)
            d->patients[i].name = d->patients[i].endpoint = endpoints[i];
        else
            doctor_admit(c, m->members[i], &d->patients[i]);
    }
    doctor_ask(c, d->patients, d->count);
    doctor_read(c, d->patients, d->count);
}

bool doctor_has_majority(const struct patient *patients, size_t count)
{
    size_t voters = 0, answer = 0;

    for (size_t i = 0; i < count; i++) {
        voters += !patients[i].is_learner;
        answer += !patients[i].is_learner && patients[i].status != NULL;
    }
    return answer > voters / 2;
}

/* They are read by agreement, too. */
static const Etcdserverpb__AlarmResponse *find_alarms(const struct doctor *d)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const char *why;

    return !doctor_has_majority(d->patients, d->count)
               ? NULL
               : ctl_try(d->c, ctl_raw(ctl_client(d->c), "/etcdserverpb.Maintenance/Alarm", &request.base),
                         &etcdserverpb__alarm_response__descriptor, &why);
}

void ctl_doctor(struct ctl *c)
{
    struct doctor d = {.c = c};

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "doctor takes no arguments; --endpoints says which cluster");
    if (c->format != CTL_SIMPLE && c->format != CTL_JSON && c->format != CTL_JSONL)
        print_refuse(c);
    c->seeks_the_dead = true;
    find_patients(&d);
    d.alarms = find_alarms(&d);
    symptoms_look(&d);
    if (c->format == CTL_SIMPLE && d.good.len > 0)
        printf("good     %.*s\n", (int)d.good.len, (const char *)d.good.data);
    buf_deinit(&d.good);
    if (d.problems > 0)
        ctl_end(c, CTL_ERROR);
}
