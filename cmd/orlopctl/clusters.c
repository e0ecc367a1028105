#include "cmd/orlopctl/clusters.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/os/folders.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/host/local.h"
#include "cmd/orlopctl/output.h"
#include "cmd/orlopctl/piped_tls_files.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/probe.h"

enum { CLUSTERS_MAX = 1000 };

/* The settings of a cluster. The first ones select the endpoints. The timeouts may also come from the environment.
 * The last two set no flags, because --backup-target makes a command read the backup in place of the cluster. */
static const char *const settings[] = {
    "endpoints",
    "discovery-srv",
    "cacert",
    "cert",
    "key",
    "discovery-srv-name",
    "user",
    "insecure-transport",
    "insecure-skip-tls-verify",
    "dial-timeout",
    "command-timeout",
    "backup-target",
    "backup-key-file",
};
enum { SETTINGS = ARRAY_LEN(settings), WHO = 5, FILES_BEGIN = 2, FILES_END = 5, USER = 6, PATIENCE = 9 };
enum { BACKUP_TARGET = 11, BACKUP_KEY_FILE };

struct cluster {
    const char *name;
    const char *values[SETTINGS]; /* NULL: nothing */
};

struct clusters {
    const char *path, *current; /* "": none */
    struct cluster all[CLUSTERS_MAX];
    size_t count;
};

/* --- the file --------------------------------------------------------------------------------- */

/* A service that dropped its privileges often keeps root's $HOME. The settings there are not this user's. */
static bool is_foreign(const char *home)
{
    struct stat info;

    return stat(home, &info) == 0 && info.st_uid != geteuid() && access(home, X_OK) != 0;
}

static const char *path_of(struct ctl *c)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");

    if (config != NULL && *config == '/')
        return ctl_text(c, "%s/orlopctl/clusters", config);
    return home == NULL || is_foreign(home) ? NULL : ctl_text(c, "%s/.config/orlopctl/clusters", home);
}

static struct cluster *find(struct clusters *s, const char *name)
{
    for (size_t i = 0; i < s->count; i++) {
        if (strcmp(s->all[i].name, name) == 0)
            return &s->all[i];
    }
    return NULL;
}

static const char **value_of(struct cluster *cluster, const char *name)
{
    for (size_t i = 0; cluster != NULL && i < SETTINGS; i++) {
        if (strcmp(settings[i], name) == 0)
            return &cluster->values[i];
    }
    return NULL;
}

/* A comment starts at a '#' or ';' that begins the text or follows a blank. */
static char *without_comment(char *text)
{
    for (char *p = text; *p != '\0'; p++) {
        if ((*p == '#' || *p == ';') && (p == text || p[-1] == ' ' || p[-1] == '\t')) {
            *p = '\0';
            break;
        }
    }
    return text_trim(text);
}

/* The text after '=', without its quotes and comment. NULL: a quote is not closed, or text follows it. */
static const char *read_value(char *text)
{
    char *begin = text + strspn(text, " \t"), *end;

    if (*begin != '"' && *begin != '\'')
        return without_comment(text);
    end = strchr(begin + 1, *begin);
    if (end == NULL || *without_comment(end + 1) != '\0')
        return NULL;
    *end = '\0';
    return begin + 1;
}

/* These return what is wrong with the line, or NULL. */
static const char *take_section(struct clusters *s, char *line)
{
    size_t len = strlen(line);

    if (len < 3 || line[len - 1] != ']')
        return "expected [NAME]";
    line[len - 1] = '\0';
    line = text_trim(line + 1);
    if (find(s, line) != NULL)
        return "a cluster with this name is already defined";
    if (s->count == CLUSTERS_MAX)
        return "too many clusters";
    s->all[s->count++] = (struct cluster){.name = line};
    return NULL;
}

static const char *take_line(struct clusters *s, char *line)
{
    char *equals = strchr(line, '=');
    const char **value;

    if (*line == '\0' || *line == '#' || *line == ';')
        return NULL;
    if (*line == '[')
        return take_section(s, without_comment(line));
    if (equals == NULL)
        return "expected SETTING = VALUE";
    *equals = '\0';
    line = text_trim(line);
    value = s->count == 0 && strcmp(line, "current") == 0
                ? &s->current
                : value_of(s->count == 0 ? NULL : &s->all[s->count - 1], line);
    if (value == NULL)
        return "unknown setting";
    if (*value != NULL)
        return "this setting appears twice";
    *value = read_value(equals + 1);
    return *value == NULL ? "a quoted value must end with the same quote, and only a comment may follow" : NULL;
}

static _Noreturn void fail_to_read(const char *path, const char *why)
{
    ctl_fail(CTL_IO, "cannot read the clusters file %s: %s; fix the file, or select the cluster with --endpoints", path,
             why);
}

/* NULL: there is no such file. One that cannot be read must not count as empty, or the command would go to the
 * default endpoint. */
static char *read_file(struct ctl *c, const char *path)
{
    const char *text = whole_file_text(&c->arena, path);
    const int error = errno;
    struct stat link;

    if (text != NULL)
        return text_printf(&c->arena, "%s", text);
    if ((error != ENOENT && error != ENOTDIR) || lstat(path, &link) == 0)
        fail_to_read(path, error == EILSEQ || error == EFBIG ? "it is not a text file of at most 4 MiB in UTF-8"
                                                             : strerror(error));
    return NULL;
}

static struct clusters *read_clusters(struct ctl *c)
{
    struct clusters *s = arena_zalloc(&c->arena, sizeof *s);
    char *rest;

    s->path = path_of(c);
    rest = s->path == NULL ? NULL : read_file(c, s->path);
    for (size_t number = 1; rest != NULL && *rest != '\0'; number++) {
        char *line = rest, *end = line + strcspn(line, "\r\n");
        const char *why;

        rest = end + (strncmp(end, "\r\n", 2) == 0 ? 2 : *end != '\0');
        *end = '\0';
        why = take_line(s, text_trim(line));
        if (why != NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "%s, line %zu: %s", s->path, number, why);
    }
    if (s->current == NULL)
        s->current = "";
    return s;
}

/* Locks the file's directory until the program exits, so that concurrent changes do not overwrite each other. */
static struct clusters *read_for_change(struct ctl *c)
{
    const char *path = path_of(c);
    int directory = -1;

    if (path == NULL)
        ctl_fail(CTL_IO, "cannot locate the clusters file: set $XDG_CONFIG_HOME or $HOME to a directory of this user");
    if (folders_make_above(path, 0700) == OK)
        directory = open(dirname((char *)(uintptr_t)ctl_text(c, "%s", path)), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || flock(directory, LOCK_EX) != 0)
        ctl_fail(CTL_IO, "cannot create or lock the directory of %s: %s", path, strerror(errno));
    return read_clusters(c);
}

/* In quotes where read_value() would otherwise read something else. */
static void append_setting(struct ctl *c, struct buf *out, const char *name, const char *value)
{
    const char *bare = read_value((char *)(uintptr_t)ctl_text(c, " %s", value));
    const char *quote = bare != NULL && strcmp(bare, value) == 0 ? "" : strchr(value, '"') == NULL ? "\"" : "'";

    if (*quote != '\0' && strchr(value, *quote) != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot store %s: its value contains both kinds of quotes", name);
    buf_printf(out, "%s = %s%s%s\n", name, quote, value, quote);
}

static void write_clusters(struct ctl *c, const struct clusters *s)
{
    struct output o;
    struct buf out = {0};

    buf_append_str(&out, "# written by `orlopctl cluster`\n");
    append_setting(c, &out, "current", s->current);
    for (size_t i = 0; i < s->count; i++) {
        if (s->all[i].name == NULL)
            continue;
        buf_printf(&out, "\n[%s]\n", s->all[i].name);
        for (size_t n = 0; n < SETTINGS; n++) {
            if (s->all[i].values[n] != NULL)
                append_setting(c, &out, settings[n], s->all[i].values[n]);
        }
    }
    output_open(c, output_follow_links(c, s->path), &o);
    output_write(&o, buf_bytes(&out));
    output_commit(&o);
    buf_deinit(&out);
}

/* --- taking one ------------------------------------------------------------------------------- */

/* By a setting from `first` on. */
static bool says_who(const struct line *l, size_t first)
{
    for (size_t i = first; i < WHO; i++) {
        if (line_given(l, settings[i]))
            return true;
    }
    return false;
}

bool clusters_has_address(const struct line *l)
{
    return line_typed(l, "endpoints") || line_typed(l, "discovery-srv");
}

static void take(struct ctl *c, const struct clusters *s, const struct cluster *cluster)
{
    bool has_address = clusters_has_address(&c->line);

    if (!has_address && cluster->values[0] == NULL && cluster->values[1] == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s: cluster \"%s\" has neither endpoints nor discovery-srv; add one of them",
                 s->path, cluster->name);
    for (size_t i = 0; i < BACKUP_TARGET; i++) {
        const char *why;

        if (line_typed(&c->line, settings[i]) || (i >= PATIENCE && cluster->values[i] == NULL))
            continue;
        why = line_set(&c->line, settings[i], has_address && i < FILES_BEGIN ? NULL : cluster->values[i]);
        if (why != NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "%s: invalid %s for cluster %s: \"%s\": %s", s->path, settings[i],
                     cluster->name, cluster->values[i], why);
    }
}

/* The address of kubeadm's etcd, and the client certificate that kubeadm issues for its health checks. */
static void take_kubeadm(struct ctl *c)
{
#define PKI "/etc/kubernetes/pki/etcd/"
    static const struct cluster kubeadm = {
        "kubeadm",
        {"https://127.0.0.1:2379", NULL, PKI "ca.crt", PKI "healthcheck-client.crt", PKI "healthcheck-client.key"}};

    for (size_t i = FILES_BEGIN; i < FILES_END; i++) {
        if (access(kubeadm.values[i], R_OK) != 0)
            return;
    }
    if (access(PKI "server.crt", F_OK) != 0) /* etcd runs somewhere else */
        return;
    fprintf(stderr, "Using kubeadm's certificates in " PKI "; use --endpoints to select another cluster.\n");
    take(c, NULL, &kubeadm);
#undef PKI
}

static void take_host(struct ctl *c)
{
    void (*const run)(struct ctl *) = c->line.command->run.ctl;

    if ((run == ctl_recover || run == ctl_dashboard) && !local_is_member(c)) /* these have their own advice */
        return;
    local_apply_defaults(c, run == ctl_snapshot_save ? LOCAL_OWN_MEMBER
                            : run == ctl_recover     ? LOCAL_PEER_PORTS_TOO
                                                     : LOCAL_ALL_MEMBERS);
}

/* A snapshot is of one member, and a saved cluster lists them all. */
static void take_first_that_responds(struct ctl *c)
{
    struct probe p = {0};

    piped_tls_files_keep(c);
    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL && p.status == NULL; endpoint++) {
        p = (struct probe){.endpoint = *endpoint};
        probe_status(c, &p, 1);
    }
    if (p.status == NULL)
        ctl_fail(CTL_BAD_CONNECTION, "no member of cluster %s responds; %s: %s", c->saved.name, p.endpoint, p.why);
    line_set(&c->line, "endpoints", p.endpoint);
    fprintf(stderr, "Saving the data of %s. --endpoints selects another member.\n", p.endpoint);
}

void clusters_apply(struct ctl *c)
{
    const char *name = line_text(&c->line, "cluster-name"), *variable = getenv("ORLOPCTL_CLUSTER");
    const bool has_address = clusters_has_address(&c->line);
    struct clusters *s;
    const struct cluster *cluster;

    if (c->line.command->run.ctl == ctl_lock && line_args_before(&c->line, "cluster-name") > 1) {
        /* `lock NAME sh -c ...` wants a "--", as with etcdctl: this -c is not ours. */
        line_refuse(&c->line, "unknown shorthand flag: 'c' in -c");
        ctl_end(c, CTL_ERROR);
    }
    if (*name == '\0' && line_typed(&c->line, "cluster-name"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--cluster-name is empty; `orlopctl cluster list` shows the saved clusters");
    if (*name == '\0' && line_given(&c->line, "root")) {
        take_host(c);
        return;
    }
    if (*name == '\0' && variable != NULL)
        name = variable;
    if (*name == '\0' && says_who(&c->line, 0)) {
        local_recognize_endpoints(c, !says_who(&c->line, 1));
        return;
    }
    s = read_clusters(c);
    if (*name == '\0')
        name = s->current;
    if (*name == '\0') {
        (local_is_member(c) ? take_host : take_kubeadm)(c);
        return;
    }
    cluster = find(s, name);
    if (cluster == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "unknown cluster \"%s\"; `orlopctl cluster list` shows the saved clusters", name);
    take(c, s, cluster);
    c->saved = (struct ctl_saved){name, cluster->values[BACKUP_TARGET], cluster->values[BACKUP_KEY_FILE]};
    if (c->line.command->run.ctl == ctl_snapshot_save && !has_address && ctl_endpoints(c)[0] != NULL &&
        ctl_endpoints(c)[1] != NULL)
        take_first_that_responds(c);
}

void clusters_names(struct ctl *c, const char *begun, void (*each)(const char *begun, const char *name))
{
    const struct clusters *s = read_clusters(c);

    for (size_t i = 0; i < s->count; i++)
        each(begun, s->all[i].name);
}

/* --- commands --------------------------------------------------------------------------------- */

static const char *name_of(const struct ctl *c)
{
    const char *name = c->line.arg_count == 1 ? c->line.args[0] : "";

    if (*name == '\0' || strpbrk(name, "[] \t\r\n=#") != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s takes one cluster NAME, without blanks or any of []=#", c->line.command->name);
    return name;
}

static struct cluster *known(struct clusters *s, const char *name)
{
    struct cluster *cluster = find(s, name);

    if (cluster == NULL)
        ctl_fail(CTL_ERROR, "unknown cluster \"%s\"; `orlopctl cluster list` shows the saved clusters", name);
    return cluster;
}

/* The settings given to `cluster add`. File names are made absolute, because later commands may run in another
 * directory. */
static void read_settings(struct ctl *c, struct cluster *cluster)
{
    for (size_t i = 0; i < SETTINGS; i++) {
        const char *value = line_typed(&c->line, settings[i]) ? line_text(&c->line, settings[i]) : NULL;
        const bool is_file = value != NULL && ((i >= FILES_BEGIN && i < FILES_END) || i == BACKUP_KEY_FILE);
        char *whole = is_file ? realpath(value, NULL) : NULL;

        if (is_file && whole == NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "cannot read %s: %s", value, strerror(errno));
        if (value != NULL && strpbrk(value, "\r\n") != NULL)
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s must be one line", settings[i]);
        if (value != NULL && i == USER && strchr(value, ':') != NULL)
            ctl_fail(
                CTL_BAD_ARGUMENTS,
                "passwords are not saved; use --user NAME, and enter the password each time or set $ORLOPCTL_PASSWORD");
        cluster->values[i] = whole == NULL ? value : ctl_text(c, "%s", whole);
        free(whole);
    }
}

static void check_backup_flags(const struct line *l)
{
    const char *target = line_text(l, "backup-target");

    if (line_given(l, "backup-key-file") && !line_given(l, "backup-target"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--backup-key-file requires --backup-target");
    if (line_given(l, "backup-target") && text_after(target, "file:///") == NULL && text_after(target, "s3://") == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "--backup-target must be file:///DIR or s3://BUCKET/PREFIX, not \"%s\"", target);
}

void ctl_cluster_add(struct ctl *c)
{
    const char *name = name_of(c);
    struct clusters *s = read_for_change(c);

    if (find(s, name) != NULL)
        ctl_fail(CTL_ERROR, "cluster \"%s\" already exists; remove it first with `orlopctl cluster remove %s`", name,
                 name);
    if (s->count == CLUSTERS_MAX)
        ctl_fail(CTL_ERROR, "cannot save more than %d clusters; remove one first", CLUSTERS_MAX);
    if (line_typed(&c->line, "password"))
        ctl_fail(CTL_BAD_ARGUMENTS, "passwords are not saved; enter the password each time or set $ORLOPCTL_PASSWORD");
    if (!clusters_has_address(&c->line))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "cluster add requires --endpoints or --discovery-srv; for TLS add --cacert, --cert and --key");
    check_backup_flags(&c->line);
    s->all[s->count] = (struct cluster){.name = name};
    read_settings(c, &s->all[s->count++]);
    write_clusters(c, s);
    printf("Cluster %s added. Use it with `orlopctl -c %s COMMAND`, or make it the default with `orlopctl cluster use "
           "%s`\n",
           name, name, name);
}

void ctl_cluster_remove(struct ctl *c)
{
    const char *name = name_of(c);
    struct clusters *s = read_for_change(c);

    known(s, name)->name = NULL;
    if (strcmp(s->current, name) == 0)
        s->current = "";
    write_clusters(c, s);
    printf("Cluster %s removed\n", name);
}

void ctl_cluster_use(struct ctl *c)
{
    const char *variable = getenv("ORLOPCTL_CLUSTER");
    struct clusters *s = read_for_change(c);

    s->current = c->line.arg_count == 0 ? "" : known(s, name_of(c))->name;
    write_clusters(c, s);
    if (*s->current == '\0')
        puts("No default cluster is set");
    else
        printf("The default cluster is now %s\n", s->current);
    if (*s->current != '\0' &&
        (says_who(&c->line, 0) || (variable != NULL && *variable != '\0' && strcmp(variable, s->current) != 0)))
        fputs("Warning: ORLOPCTL_* or ETCDCTL_* variables in this environment override the default cluster.\n", stderr);
}

void ctl_cluster_list(struct ctl *c)
{
    struct clusters *s = read_clusters(c);

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "cluster list takes no arguments");
    for (size_t i = 0; i < s->count; i++) {
        const struct cluster *one = &s->all[i];
        bool is_current = strcmp(one->name, s->current) == 0;
        struct buf out = {0};

        if (c->format == CTL_SIMPLE) {
            printf("%c %-16s %s\n", is_current ? '*' : ' ', one->name,
                   one->values[0] != NULL   ? one->values[0]
                   : one->values[1] != NULL ? one->values[1]
                                            : "");
            continue;
        }
        json_begin_object(&out, NULL);
        jsonl_text(&out, "name", one->name);
        json_write_bool(&out, "current", is_current);
        for (size_t n = 0; n < SETTINGS; n++) {
            if (one->values[n] != NULL)
                jsonl_text(&out, settings[n], one->values[n]);
        }
        jsonl_print(&out);
    }
}
