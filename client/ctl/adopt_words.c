#include <stdio.h>

#include "base/url.h"
#include "client/ctl/adopt.h"
#include "client/ctl/print.h"

/* --- texts of others -------------------------------------------------------------------------- */

/* They are typed by an administrator, so nothing in them may be more than a word. */
const char *adopt_word(struct ctl *c, const char *text)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_./:@%+,=-";
    const uint8_t *p = (const uint8_t *)text;
    struct buf out = {0};
    struct bytes copy;

    if (*text != '\0' && text[strspn(text, plain)] == '\0')
        return text;
    buf_append_byte(&out, '\'');
    for (size_t left = strlen(text), len; left > 0; p += len, left -= len) {
        len = print_character(p, left);
        if (len == 0)
            buf_append_byte(&out, '?');
        else if (*p == '\'')
            buf_append_str(&out, "'\\''");
        else
            buf_append(&out, p, len);
        len = len == 0 ? 1 : len;
    }
    buf_append(&out, "'", 2);
    copy = arena_copy(&c->arena, buf_bytes(&out));
    buf_deinit(&out);
    return (const char *)copy.data;
}

const char *adopt_host(struct ctl *c, const struct patient *p)
{
    const char *url = p->member->n_peerurls > 0 ? p->member->peerurls[0] : p->endpoint;
    struct url parsed;
    struct bytes host, port;

    if (!url_parse(url, &parsed) || parsed.is_unix ||
        !url_split(bytes_of(parsed.rest, strlen(parsed.rest)), &host, &port))
        return p->name;
    return adopt_word(c, ctl_text(c, "%.*s", (int)host.len, (const char *)host.data));
}

/* The flag's value on the member's command line, as /debug/vars shows it; NULL: it is not there. */
static const char *flag_of(struct ctl *c, const struct patient *p, const char *flag)
{
    size_t len = strlen(flag);

    for (const char *at = p->settings; (at = strstr(at, flag)) != NULL; at += len) {
        const char *value = at + len + (at[len] == '=' ? 1 : 3);

        if (at > p->settings && (at[-1] == '"' || at[-1] == '-') &&
            (at[len] == '=' || strncmp(at + len, "\",\"", 3) == 0))
            return adopt_word(c, ctl_text(c, "%.*s", (int)strcspn(value, "\"\\"), value));
    }
    return NULL;
}

/* --- commands --------------------------------------------------------------------------------- */

struct keeper {                   /* what starts the member there */
    const char *change, *restart; /* NULL: it does so by itself */
    const char *stop, *edit, *start;
    const char *where, *patience;
};

static const struct keeper *keeper_of(const struct patient *p)
{
    static const struct keeper service = {
        .change = "systemctl edit --full etcd",
        .restart = "systemctl restart etcd",
        .stop = "systemctl stop etcd",
        .edit = "systemctl edit --full etcd",
        .start = "systemctl start etcd",
        .where = "ExecStart:",
        .patience = "its service needs TimeoutStartSec=infinity",
    };
    static const struct keeper pod = {
        .change = "vi /etc/kubernetes/manifests/etcd.yaml",
        .stop = "mv /etc/kubernetes/manifests/etcd.yaml /root/",
        .edit = "vi /root/etcd.yaml",
        .start = "mv /root/etcd.yaml /etc/kubernetes/manifests/",
        .where = "image:",
        .patience = "its startupProbe needs more failureThreshold",
    };

    return strstr(p->settings, "/etc/kubernetes/") != NULL ? &pod : &service;
}

static void type(const char *command, const char *remark)
{
    if (remark == NULL)
        printf("    %s\n", command);
    else
        printf("    %-28s # %s\n", command, remark);
}

static const char *data_dir(struct ctl *c, const struct patient *p)
{
    const char *dir = flag_of(c, p, "-data-dir");

    return dir == NULL ? "DATA-DIR" : dir;
}

/* A log in a directory of its own is not found by a start on etcd's data. */
static void explain_import(struct ctl *c, const struct patient *p)
{
    const struct keeper *k = keeper_of(p);
    const char *dir = data_dir(c, p), *wal_dir = flag_of(c, p, "-wal-dir");

    if (wal_dir == NULL) {
        type(k->change, ctl_text(c, "%s orlop, not etcd; same flags", k->where));
        if (k->restart != NULL)
            type(k->restart, NULL);
    } else {
        type(k->stop, NULL);
        type(ctl_text(c, "orloputl import %s --from-wal-dir %s \\\n        --data-dir %s.orlop", dir, wal_dir, dir),
             NULL);
        type(k->edit, ctl_text(c, "%s orlop, not etcd;", k->where));
        type("", ctl_text(c, "--data-dir %s.orlop, no --wal-dir", dir));
        type(k->start, NULL);
    }
}

/* What lies there is kept; the directory itself may be a mount, and belongs to who runs etcd. */
static void explain_export(struct ctl *c, const struct patient *p)
{
    const struct keeper *k = keeper_of(p);
    const char *wal_dir = flag_of(c, p, "-wal-dir");

    type(k->stop, NULL);
    type(ctl_text(c, "cd %s", data_dir(c, p)), NULL);
    type(ctl_text(c, "orloputl export etcd --directory --data-dir .%s%s", wal_dir == NULL ? "" : " --wal-dir ",
                  wal_dir == NULL ? "" : wal_dir),
         NULL);
    type("mkdir -p old && mv --backup=t member* old/ && mv etcd/member .", NULL);
    type("chown -R --reference=. member", NULL);
    type(k->edit, ctl_text(c, "%s etcd again, same flags", k->where));
    type(k->start, NULL);
    puts("\n  What orlop had is in old/, for you to delete. Never start orlop on it again.");
}

static void explain_empty(struct ctl *c, const struct patient *p, const char *cluster)
{
    const struct keeper *k = keeper_of(p);

    type(k->stop, "orlop has ended already");
    type(ctl_text(c, "cd %s", data_dir(c, p)), NULL);
    type("mkdir -p old && mv --backup=t member* old/", NULL);
    type(k->edit, ctl_text(c, "%s etcd again, but with these flags:", k->where));
    printf("        --initial-cluster=%s\n", adopt_word(c, cluster));
    puts("        --initial-cluster-state=existing");
    type(k->start, NULL);
    puts("\n  What orlop had is in old/, for you to delete. The others send the data.");
}

void adopt_explain(struct adopt *a, const struct patient *p, enum adopt_step step, const char *cluster)
{
    printf("On the host %s, as root:\n\n", adopt_host(a->c, p));
    if (step == ADOPT_IMPORT)
        explain_import(a->c, p);
    else if (step == ADOPT_EXPORT)
        explain_export(a->c, p);
    else
        explain_empty(a->c, p, cluster);
    puts("");
}

void adopt_explain_more(struct adopt *a, const struct patient *p, const char *name)
{
    const char *size =
        p->status == NULL ? "" : ctl_text(a->c, " (%s)", print_size(&a->c->arena, (uint64_t)p->status->dbsize));

    printf("First orlop imports the data; twice their size%s must be free there.\n"
           "If that takes more than a minute, %s.\n"
           "The way back: start etcd again, as long as there is no member.etcd in its data\n"
           "directory; from then on: orlopctl adopt --back %s\n\n",
           size, keeper_of(p)->patience, name);
}
