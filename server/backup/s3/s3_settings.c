/* The files of Amazon's tools are sections of "name = value". [default] and [other] of the file of
 * credentials are [default] and [profile other] of the file of settings; what is indented below a
 * name belongs to it. People save them as they like: with a byte-order mark, with the
 * line ends of Windows, with quotes, with a comment behind a value, and with the no-break spaces of a web page. */
#include <ctype.h>
#include <errno.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/mem.h"
#include "base/os/unreadable.h"
#include "base/os/whole_file.h"
#include "base/value.h"
#include "server/backup/s3/s3_private.h"

enum { ATTEMPTS = 8, ATTEMPTS_MAX = 100 };

err_t s3_fail(struct s3_report r, err_t err, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r.text, r.size, format, args);
    va_end(args);
    return err;
}

const char *s3_env(const char *name)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

const char *s3_variable(char *const *variables, const char *name)
{
    for (; variables != NULL && *variables != NULL; variables++) {
        const char *rest = text_after(*variables, name);

        if (rest != NULL && *rest == '=')
            return rest[1] != '\0' ? rest + 1 : NULL;
    }
    return s3_env(name);
}

/* --- text ---------------------------------------------------------------------------------------------------- */

/* The bytes of the white space or invisible character at `text`, in UTF-8; or 0. */
static size_t space_bytes(const char *text)
{
    static const char *const spaces[] = {"\u00a0", "\u2000", "\u2001", "\u2002", "\u2003", "\u2004",
                                         "\u2005", "\u2006", "\u2007", "\u2008", "\u2009", "\u200a",
                                         "\u200b", "\u202f", "\u205f", "\u3000", "\ufeff"};

    if (isascii((unsigned char)*text))
        return isspace((unsigned char)*text) != 0;
    for (size_t i = 0; i < ARRAY_LEN(spaces); i++)
        if (text_after(text, spaces[i]) != NULL)
            return strlen(spaces[i]);
    return 0;
}

/* As text_trim(), but for all of those. */
static char *trim(char *text)
{
    char *end;

    while (space_bytes(text) > 0)
        text += space_bytes(text);
    end = text;
    for (char *c = text; *c != '\0'; c += space_bytes(c) ?: 1)
        if (space_bytes(c) == 0)
            end = c + 1;
    *end = '\0';
    return text;
}

static int indent_of(const char *line)
{
    int count = 0;

    for (; space_bytes(line) > 0; line += space_bytes(line))
        count += text_after(line, "\ufeff") == NULL; /* `cat` leaves the mark of the second file */
    return count;
}

static char *unquote(char *text)
{
    size_t len = strlen(text);

    if (len >= 2 && (text[0] == '"' || text[0] == '\'') && text[len - 1] == text[0]) {
        text[len - 1] = '\0';
        text++;
    }
    return text;
}

/* Without a comment behind it. */
static char *value_of(char *text)
{
    for (char *c = text; *c != '\0'; c++) {
        const char *after = c + space_bytes(c);

        if (after != c && (*after == '#' || *after == ';')) {
            *c = '\0';
            break;
        }
    }
    return unquote(trim(text));
}

/* --- the files ------------------------------------------------------------------------------------------------ */

struct reading {
    struct buf *out;
    char section[256], parent[64];
    int indent; /* of the last name that belongs to nobody; -1: none yet in this section */
};

static void add_record(struct reading *r, const char *name, const char *value)
{
    buf_append(r->out, r->section, strlen(r->section) + 1);
    buf_append(r->out, name, strlen(name) + 1);
    buf_append(r->out, value, strlen(value) + 1);
}

/* "profile x" for a profile of either file; "services x". */
static bool take_section(struct reading *r, char *line, bool credentials)
{
    char *end = strchr(line, ']'), *name = line + 1, *rest;

    if (end == NULL)
        return false;
    *end = '\0';
    name = trim(name);
    for (rest = name; *rest != '\0' && space_bytes(rest) == 0;)
        rest++;
    if (credentials || strcmp(name, "default") == 0)
        snprintf(r->section, sizeof r->section, "profile %s", unquote(name));
    else if (*rest != '\0')
        snprintf(r->section, sizeof r->section, "%.*s %.200s", (int)(rest - name), name, unquote(trim(rest)));
    else
        snprintf(r->section, sizeof r->section, "%s", name);
    r->indent = -1;
    add_record(r, "", "");
    return true;
}

/* A command is for the shell, with its quotes and all that stands behind them. */
static bool is_command(const char *name)
{
    return strcmp(name, "credential_process") == 0;
}

static bool take_setting(struct reading *r, char *line, int indent)
{
    char *sign = line + strcspn(line, "=:"), *name, full[160];
    bool inside = r->indent >= 0 && indent > r->indent;

    if (*sign == '\0' || sign == line)
        return inside; /* more of a value that goes over several lines: none of ours does */
    *sign = '\0';
    name = trim(line);
    for (char *c = name; *c != '\0'; c++) {
        if (!isascii((unsigned char)*c)) /* it may look like a setting's name, and would be ignored */
            return false;
        *c = (char)tolower((unsigned char)*c);
    }
    snprintf(full, sizeof full, "%s%s%.90s", inside ? r->parent : "", inside ? "." : "", name);
    if (!inside) {
        snprintf(r->parent, sizeof r->parent, "%.63s", name);
        r->indent = indent;
    }
    add_record(r, full, is_command(full) ? trim(sign + 1) : value_of(sign + 1));
    return true;
}

static err_t take_lines(char *text, const char *path, bool credentials, struct buf *out, struct s3_report report)
{
    struct reading r = {.out = out, .indent = -1};

    for (int number = 1; text != NULL; number++) {
        char *line = text, *start, *end = text + strcspn(text, "\r\n");
        bool good = true;

        text = *end == '\0' ? NULL : end + 1 + (end[0] == '\r' && end[1] == '\n');
        *end = '\0';
        start = trim(line);
        if (*start == '[')
            good = take_section(&r, start, credentials);
        else if (*start != '\0' && *start != '#' && *start != ';')
            good = r.section[0] != '\0' && take_setting(&r, start, indent_of(line));
        if (!good)
            return s3_fail(report, ERR_CONFIG,
                           "%s, line %d: expected \"[section]\" or \"name = value\", with a name in ASCII", path,
                           number);
    }
    return OK;
}

/* One that may not be read, or is none, counts as absent; `why` is told when something is
 * missing. */
static err_t read_file(const char *path, bool credentials, struct buf *out, char *why, size_t why_size,
                       struct s3_report report)
{
    struct arena arena = {0};
    const char *text = whole_file_text(&arena, path);
    err_t err = OK;

    if (text != NULL)
        err = take_lines(text_printf(&arena, "%s", text), path, credentials, out, report);
    else if (errno == EILSEQ || errno == EFBIG)
        err = s3_fail(report, ERR_CONFIG, "%s is not an AWS configuration file; if it is in UTF-16, save it as UTF-8",
                      path);
    else if (errno != ENOENT)
        snprintf(why, why_size, " (%s cannot be read: %s)", path, strerror(errno));
    arena_deinit(&arena);
    return err;
}

static char *file_path(const char *variable, const char *otherwise)
{
    const char *path = s3_env(variable), *home = s3_env("HOME");
    struct buf out = {0};
    struct passwd user, *found = NULL;
    char space[4096];

    if (path == NULL)
        path = otherwise;
    if (strncmp(path, "~/", 2) == 0) {
        if (home == NULL && getpwuid_r(getuid(), &user, space, sizeof space, &found) == 0 && found != NULL)
            home = user.pw_dir;
        buf_append_str(&out, home != NULL ? home : "");
        path++;
    }
    buf_append(&out, path, strlen(path) + 1);
    return (char *)out.data;
}

/* What is written last counts. */
static const char *find(const struct buf *records, const char *section, const char *name)
{
    const char *at = (const char *)records->data, *end = at + records->len, *found = NULL;

    while (at < end) {
        const char *its_name = at + strlen(at) + 1, *value = its_name + strlen(its_name) + 1;
        if (strcmp(at, section) == 0 && strcmp(its_name, name) == 0)
            found = value;
        at = value + strlen(value) + 1;
    }
    return found;
}

static const char *in_profile(const struct s3_profile *p, const struct buf *records, const char *name)
{
    char section[256];

    snprintf(section, sizeof section, "profile %s", p->name);
    return find(records, section, name);
}

const char *s3_profile_credential(const struct s3_profile *p, const char *name)
{
    return in_profile(p, &p->credentials, name);
}

const char *s3_profile_config(const struct s3_profile *p, const char *name)
{
    return in_profile(p, &p->config, name);
}

const char *s3_profile_setting(const struct s3_profile *p, const char *name)
{
    return s3_profile_credential(p, name) ?: s3_profile_config(p, name);
}

const char *s3_profile_service(const struct s3_profile *p, const char *name)
{
    const char *services = s3_profile_setting(p, "services");
    char section[256];

    snprintf(section, sizeof section, "services %s", services != NULL ? services : "");
    return services == NULL ? NULL : find(&p->config, section, name);
}

err_t s3_profile_read(char *const *variables, struct s3_profile *out, struct s3_report report)
{
    const char *wanted = s3_env("AWS_PROFILE") != NULL ? s3_env("AWS_PROFILE") : s3_env("AWS_DEFAULT_PROFILE");
    struct s3_profile p = {.name = mem_strdup(wanted != NULL ? wanted : "default"), .variables = variables};
    err_t err;

    p.credentials_path = file_path("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials");
    p.config_path = file_path("AWS_CONFIG_FILE", "~/.aws/config");
    err = read_file(p.config_path, false, &p.config, p.unread, sizeof p.unread, report);
    if (err == OK)
        err = read_file(p.credentials_path, true, &p.credentials, p.unread, sizeof p.unread, report);
    if (err == OK && wanted != NULL && strcmp(wanted, "default") != 0 && s3_profile_credential(&p, "") == NULL &&
        s3_profile_config(&p, "") == NULL)
        err = s3_fail(report, ERR_CONFIG,
                      "AWS_PROFILE is \"%s\", but there is neither [%s] in %s nor [profile %s] in %s%s", wanted, wanted,
                      p.credentials_path, wanted, p.config_path, p.unread);
    if (err == OK)
        *out = p;
    else
        s3_profile_deinit(&p);
    return err;
}

void s3_profile_deinit(struct s3_profile *p)
{
    mem_free(p->name);
    mem_free(p->credentials_path);
    mem_free(p->config_path);
    buf_deinit(&p->credentials);
    buf_deinit(&p->config);
    *p = (struct s3_profile){0};
}

/* --- the settings ----------------------------------------------------------------------------------------------- */

/* The environment comes first. */
static const char *setting(const struct s3_profile *p, const char *variable, const char *name)
{
    const char *value = s3_variable(p->variables, variable);

    if (value == NULL)
        value = s3_profile_setting(p, name);
    return value == NULL || value[0] == '\0' ? NULL : value;
}

static bool is_on(const struct s3_profile *p, const char *variable, const char *name)
{
    const char *value = setting(p, variable, name);
    return value != NULL && strcasecmp(value, "true") == 0;
}

const char *s3_profile_endpoint(const struct s3_profile *p, const char *service)
{
    char variable[64], name[64];
    const char *value;

    snprintf(variable, sizeof variable, "AWS_ENDPOINT_URL_%s", service);
    for (char *c = variable; *c != '\0'; c++)
        *c = (char)toupper((unsigned char)*c);
    snprintf(name, sizeof name, "%s.endpoint_url", service);
    value = s3_variable(p->variables, variable);
    if (is_on(p, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "ignore_configured_endpoint_urls"))
        return NULL;
    if (value == NULL)
        value = s3_variable(p->variables, "AWS_ENDPOINT_URL");
    if (value == NULL)
        value = s3_profile_service(p, name);
    return value != NULL ? value : s3_profile_setting(p, "endpoint_url");
}

const char *s3_profile_region(const struct s3_profile *p)
{
    const char *region = s3_variable(p->variables, "AWS_REGION");

    if (region == NULL)
        region = setting(p, "AWS_DEFAULT_REGION", "region");
    return region != NULL ? region : "us-east-1";
}

bool s3_is_region(const char *text)
{
    const char *plain = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    return text[0] != '\0' && text[strspn(text, plain)] == '\0';
}

static err_t take_endpoint(struct s3_settings *s, const char *url, struct s3_report report)
{
    size_t scheme = strncasecmp(url, "https://", 8) == 0 ? 8 : strncasecmp(url, "http://", 7) == 0 ? 7 : 0;
    size_t len = strlen(url), host = scheme + strcspn(url + scheme, "/");

    if (scheme == 0 || host == scheme || url[strcspn(url, "?#@ \t\"<>")] != '\0')
        return s3_fail(report, ERR_CONFIG, "the S3 endpoint must be a URL such as https://HOST:PORT, not \"%.100s\"",
                       url);
    s->endpoint = mem_strdup(url);
    while (len > host && url[len - 1] == '/')
        s->endpoint[--len] = '\0';
    for (size_t i = 0; i < host; i++)
        s->endpoint[i] = (char)tolower((unsigned char)s->endpoint[i]);
    return OK;
}

static err_t take_style(struct s3_settings *s, const char *style, struct s3_report report)
{
    static const char *const names[] = {
        [S3_STYLE_AUTO] = "auto", [S3_STYLE_PATH] = "path", [S3_STYLE_VIRTUAL] = "virtual"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (style == NULL || strcmp(style, names[i]) == 0) {
            s->style = (enum s3_style)i;
            return OK;
        }
    return s3_fail(report, ERR_CONFIG, "the S3 addressing_style must be auto, path or virtual, not \"%.100s\"", style);
}

static err_t take_attempts(struct s3_settings *s, const char *text, struct s3_report report)
{
    uint64_t n = ATTEMPTS;

    if (text != NULL && (value_parse_uint(text, ATTEMPTS_MAX, &n) != NULL || n == 0))
        return s3_fail(report, ERR_CONFIG, "AWS_MAX_ATTEMPTS must be a number from 1 to %d, not \"%.100s\"",
                       ATTEMPTS_MAX, text);
    s->attempts = (uint32_t)n;
    return OK;
}

static err_t take_region(struct s3_settings *s, const char *region, struct s3_report report)
{
    if (!s3_is_region(region)) /* it becomes a part of a host's name */
        return s3_fail(report, ERR_CONFIG, "the S3 region must be a name such as eu-west-1, not \"%.100s\"", region);
    s->region = mem_strdup(region);
    return OK;
}

static err_t take_ca_file(struct s3_settings *s, const char *path, struct s3_report report)
{
    const char *why;

    if (path == NULL)
        return OK;
    why = access(path, R_OK) != 0 ? strerror(errno) : unreadable_why(path);
    if (why != NULL)
        return s3_fail(report, ERR_CONFIG, "cannot read the AWS_CA_BUNDLE file %.200s: %s", path, why);
    s->ca_file = mem_strdup(path);
    return OK;
}

err_t s3_settings_read(char *const *variables, struct s3_settings *out, struct s3_report report)
{
    struct s3_settings s = {0};
    struct s3_profile p = {0};
    const char *endpoint, *sums;
    err_t err = s3_profile_read(variables, &p, report);

    if (err != OK)
        return err;
    endpoint = s3_profile_endpoint(&p, "s3");
    sums = setting(&p, "AWS_REQUEST_CHECKSUM_CALCULATION", "request_checksum_calculation");
    s.checksums = sums == NULL || strcasecmp(sums, "when_required") != 0;
    s.dual_stack = is_on(&p, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint");
    s.fips = is_on(&p, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint");
    err = take_region(&s, s3_profile_region(&p), report);
    if (err == OK && endpoint != NULL)
        err = take_endpoint(&s, endpoint, report);
    if (err == OK)
        err = take_ca_file(&s, setting(&p, "AWS_CA_BUNDLE", "ca_bundle"), report);
    if (err == OK)
        err = take_style(&s, s3_profile_setting(&p, "s3.addressing_style"), report);
    if (err == OK)
        err = take_attempts(&s, setting(&p, "AWS_MAX_ATTEMPTS", "max_attempts"), report);
    s3_profile_deinit(&p);
    if (err == OK)
        *out = s;
    else
        s3_settings_deinit(&s);
    return err;
}

void s3_settings_deinit(struct s3_settings *s)
{
    mem_free(s->region);
    mem_free(s->endpoint);
    mem_free(s->ca_file);
    *s = (struct s3_settings){0};
}

/* --- the place -------------------------------------------------------------------------------------------------- */

/* Amazon's domains, by the beginning of the region. */
static const struct {
    const char *region, *domain;
} domains[] = {
    {"cn-", "amazonaws.com.cn"},   {"eusc-", "amazonaws.eu"},      {"us-iso-", "c2s.ic.gov"},
    {"us-isob-", "sc2s.sgov.gov"}, {"us-isof-", "csp.hci.ic.gov"}, {"eu-isoe-", "cloud.adc-e.uk"},
    {"", "amazonaws.com"},
};

void s3_amazon_url(const char *service, const char *region, struct buf *out)
{
    size_t i = 0;

    while (strncmp(region, domains[i].region, strlen(domains[i].region)) != 0)
        i++;
    buf_printf(out, "https://%s.%s.%s", service, region, domains[i].domain);
}

/* Whether the bucket can be a part of the host's name: not before an address. One with a dot is not
 * covered by the certificate. */
static bool in_host(const struct s3_settings *s, const char *bucket, const char *host)
{
    const char *plain = "abcdefghijklmnopqrstuvwxyz0123456789-.";
    size_t len = strcspn(host, ":/");
    bool possible = host[0] != '[' && !isdigit((unsigned char)host[len - 1]) && strspn(bucket, plain) == strlen(bucket);

    if (s->style == S3_STYLE_AUTO)
        return possible && s->endpoint == NULL && strchr(bucket, '.') == NULL;
    return possible && s->style == S3_STYLE_VIRTUAL;
}

void s3_settings_url(const struct s3_settings *s, const char *bucket, struct buf *out)
{
    char service[32], *host;
    struct buf url = {0};

    snprintf(service, sizeof service, "s3%s%s", s->fips ? "-fips" : "", s->dual_stack ? ".dualstack" : "");
    if (s->endpoint != NULL)
        buf_append_str(&url, s->endpoint);
    else
        s3_amazon_url(service, s->region, &url);
    buf_append_byte(&url, 0);
    host = strstr((char *)url.data, "://") + 3;
    if (in_host(s, bucket, host))
        buf_printf(out, "%.*s%s.%s", (int)(host - (char *)url.data), (char *)url.data, bucket, host);
    else
        buf_printf(out, "%s/%s", (char *)url.data, bucket);
    buf_deinit(&url);
}
