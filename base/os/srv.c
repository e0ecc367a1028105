#include "base/os/srv.h"

#include <arpa/nameser.h>
#include <ctype.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>

#include "base/mem.h"

enum { ANSWER_BYTES_MAX = 65535, SRV_FIXED_BYTES = 6 /* priority, weight and port, before the host */ };
enum { RCODE_AT = 3, RCODE_MASK = 0x0f }; /* in the header of a response */

static bool is_host(const char *name)
{
    for (const char *p = name; *p != '\0'; p++)
        if (!isalnum((unsigned char)*p) && strchr("-_.", *p) == NULL)
            return false;
    return true;
}

/* A target of "." means that the domain does not offer the service. */
static err_t take_record(struct arena *arena, const ns_msg *message, const ns_rr *rr, struct srv_record *out)
{
    char host[NS_MAXDNAME];
    size_t len;

    if (ns_rr_rdlen(*rr) <= SRV_FIXED_BYTES ||
        ns_name_uncompress(ns_msg_base(*message), ns_msg_end(*message), ns_rr_rdata(*rr) + SRV_FIXED_BYTES, host,
                           sizeof host) < 0)
        return ERR_MALFORMED;
    len = strlen(host);
    if (len > 0 && host[len - 1] == '.')
        host[--len] = '\0';
    out->port = (uint16_t)ns_get16(ns_rr_rdata(*rr) + 4);
    out->host = (const char *)arena_copy(arena, bytes_of(host, len + 1)).data;
    return !is_host(host) || (len > 0 && out->port == 0) ? ERR_MALFORMED : OK;
}

err_t srv_decode(struct arena *arena, struct bytes answer, const struct srv_record **out, size_t *count)
{
    struct srv_record *records = arena_alloc(arena, SRV_RECORDS_MAX * sizeof *records);
    size_t found = 0;
    ns_msg message;
    err_t err = OK;

    if (answer.len > ANSWER_BYTES_MAX || ns_initparse(answer.data, (int)answer.len, &message) != 0)
        return ERR_MALFORMED;
    for (int i = 0; i < ns_msg_count(message, ns_s_an) && err == OK; i++) {
        ns_rr rr;

        if (ns_parserr(&message, ns_s_an, i, &rr) != 0)
            return ERR_MALFORMED;
        if (ns_rr_type(rr) != ns_t_srv)
            continue; /* a CNAME record on the way */
        if (found == SRV_RECORDS_MAX)
            return ERR_TOO_LARGE;
        err = take_record(arena, &message, &rr, &records[found]);
        found += err == OK && *records[found].host != '\0';
    }
    if (err != OK)
        return err;
    *out = records;
    *count = found;
    return OK;
}

struct search {
    struct __res_state resolver;
    uint8_t answer[ANSWER_BYTES_MAX];
    int len;     /* of the answer; -1: none yet */
    int failure; /* h_errno of a query that gave no verdict; 0: none */
};

/* A server without an upstream refuses every name that it does not know. The resolver reports that like a timeout, but leaves
 * the response in the buffer. */
static void note_miss(struct search *s)
{
    const int why = s->resolver.res_h_errno;

    if (why != HOST_NOT_FOUND && why != NO_DATA && (s->answer[RCODE_AT] & RCODE_MASK) != ns_r_refused)
        s->failure = why;
}

/* `domain` may be NULL. */
static void query(struct search *s, const char *name, const char *domain)
{
    if (s->len >= 0)
        return;
    s->answer[RCODE_AT] = 0;
    s->len = res_nquerydomain(&s->resolver, name, domain, ns_c_in, ns_t_srv, s->answer, sizeof s->answer);
    if (s->len < 0)
        note_miss(s);
}

/* In the order of res_nsearch(), which would give up at the first refusal or timeout. */
static void search(struct search *s, const char *name)
{
    const bool is_absolute = name[strlen(name) - 1] == '.';
    char *const *domains = s->resolver.dnsrch;
    size_t dots = 0, count = 0;

    for (const char *p = name; *p != '\0'; p++)
        dots += *p == '.';
    if (is_absolute || dots >= s->resolver.ndots)
        query(s, name, NULL);
    if (is_absolute)
        return;
    for (; count < MAXDNSRCH && domains[count] != NULL; count++)
        query(s, name, domains[count]);
    if (dots < s->resolver.ndots)
        query(s, name, NULL);
    if (s->len < 0 && count == MAXDNSRCH) /* only the resolver knows the rest of a longer list */
        s->len = res_nsearch(&s->resolver, name, ns_c_in, ns_t_srv, s->answer, sizeof s->answer);
}

err_t srv_look_up(struct arena *arena, const char *service, const char *domain, char *report, size_t report_size,
                  const struct srv_record **out, size_t *count)
{
    struct search *s = mem_zalloc(sizeof *s);
    char name[NS_MAXDNAME];
    err_t err = OK;

    s->len = -1;
    if (snprintf(name, sizeof name, "_%s._tcp.%s", service, domain) >= (int)sizeof name) {
        s->failure = NO_RECOVERY;
    } else if (res_ninit(&s->resolver) != 0) {
        s->failure = NETDB_INTERNAL;
    } else {
        search(s, name);
        res_nclose(&s->resolver);
    }
    if (s->len >= 0)
        err = srv_decode(arena, bytes_of(s->answer, (size_t)s->len), out, count);
    else if (s->failure == 0)
        *count = 0;
    else
        err = ERR_IO;
    if (err != OK)
        snprintf(report, report_size, "looking up the SRV records of %s: %s", name,
                 err == ERR_IO ? hstrerror(s->failure) : err_text(err));
    mem_free(s);
    return err;
}
