#include "base/os/srv.h"

#include <arpa/nameser.h>
#include <ctype.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>
#include <stdio.h>

#include "base/mem.h"

enum { ANSWER_BYTES_MAX = 65535, SRV_FIXED_BYTES = 6 /* priority, weight and port, before the host */ };

static bool is_host(const char *name)
{
    for (const char *p = name; *p != '\0'; p++)
        if (!isalnum((unsigned char)*p) && strchr("-_.", *p) == NULL)
            return false;
    return true;
}

/* A host that is the root means: no such service here. */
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
            continue; /* the alias that led there */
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

err_t srv_look_up(struct arena *arena, const char *service, const char *domain, char *report, size_t report_size,
                  const struct srv_record **out, size_t *count)
{
    uint8_t *answer = mem_alloc(ANSWER_BYTES_MAX);
    struct __res_state resolver = {0};
    char name[NS_MAXDNAME];
    int len = -1, why = NETDB_INTERNAL;
    err_t err = OK;

    if (snprintf(name, sizeof name, "_%s._tcp.%s", service, domain) >= (int)sizeof name)
        why = NO_RECOVERY;
    else if (res_ninit(&resolver) == 0) {
        len = res_nsearch(&resolver, name, ns_c_in, ns_t_srv, answer, ANSWER_BYTES_MAX);
        why = resolver.res_h_errno;
        res_nclose(&resolver);
    }
    if (len >= 0)
        err = srv_decode(arena, bytes_of(answer, (size_t)len), out, count);
    else if (why == HOST_NOT_FOUND || why == NO_DATA)
        *count = 0;
    else
        err = ERR_IO;
    mem_free(answer);
    if (err != OK)
        snprintf(report, report_size, "looking up the SRV records of %s: %s", name,
                 err == ERR_IO ? hstrerror(why) : err_text(err));
    return err;
}
