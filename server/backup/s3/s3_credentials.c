/* Where the keys come from, in the order of Amazon's tools:
 *
 *   1. AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 *   2. a role for the token in the file AWS_WEB_IDENTITY_TOKEN_FILE, as pods of Kubernetes have it
 *   3. the profile in the file of credentials
 *   4. the profile's credential_process, a program that writes them
 *   5. the profile in the file of settings
 *   6. the server that AWS_CONTAINER_CREDENTIALS_FULL_URI names
 *
 * A profile that stands for a role or a login has keys of somebody else beside it, if any: it is an
 * error, and never passed over.
 *
 * The role of an EC2 instance is not in this list. When it is asked for, it replaces the list. */
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding/rfc3339.h"
#include "base/json/read.h"
#include "base/mem.h"
#include "base/os/subprocess.h"
#include "base/os/whole_file.h"
#include "server/backup/s3/s3_private.h"

enum {
    RENEW_S = 300, /* before they expire: a request may take that long */
    PROGRAM_MS_MAX = 60000,
    MESSAGE_BYTES = 200,
};

static err_t take_keys(struct s3_credentials *c, const char *id, const char *secret, const char *token,
                       const char *where, struct s3_report report)
{
    if (id == NULL || id[0] == '\0' || secret == NULL || secret[0] == '\0')
        return s3_fail(report, ERR_CONFIG, "%s has only one of the access key and the secret key; both are required",
                       where);
    for (const char *all[] = {id, secret, token != NULL ? token : "", NULL}, **text = all; *text != NULL; text++)
        for (const char *at = *text; *at != '\0'; at++)
            if (*at < ' ' || *at == 0x7f)
                return s3_fail(report, ERR_CONFIG, "%s has a key that contains a control character", where);
    c->id = mem_strdup(id);
    c->secret = mem_strdup(secret);
    c->token = mem_strdup(token != NULL ? token : "");
    return OK;
}

/* --- JSON as programs and servers give it ----------------------------------------------------------------------- */

/* NULL: it is missing, or not a string. */
static const char *json_string(const struct json_object *object, const char *name)
{
    return json_as_text(json_get(object, name));
}

/* 0: none, or something else. */
static uint64_t expiry_s(const char *text)
{
    struct timespec time;

    return text != NULL && rfc3339_parse(text, &time) ? (uint64_t)time.tv_sec : 0;
}

static err_t take_json(struct s3_credentials *c, const char *json, const char *token_name, const char *where,
                       struct s3_report report)
{
    struct json_object *object = json_read(bytes_str(json));
    const char *id = json_string(object, "AccessKeyId"), *secret = json_string(object, "SecretAccessKey");
    const char *when = json_string(object, "Expiration");
    err_t err;

    if (id == NULL || secret == NULL)
        err = s3_fail(report, ERR_CONFIG, "%s did not return JSON with AccessKeyId and SecretAccessKey", where);
    else
        err = take_keys(c, id, secret, json_string(object, token_name), where, report);
    c->fetched = true;
    c->expire_s = expiry_s(when);
    json_read_free(object);
    return err;
}

/* --- a program ---------------------------------------------------------------------------------------------------- */

/* The program's arguments and its error output may be secret, so they stay out of the report. */
static err_t run_program(struct s3_credentials *c, const char *command, const atomic_bool *stop,
                         struct s3_report report)
{
    const char *const words[] = {"/bin/sh", "-c", command, NULL};
    struct subprocess p = {.words = words, .timeout_ms = PROGRAM_MS_MAX, .stop = stop, .is_detached = true};
    struct arena arena = {0};
    err_t err;

    if (subprocess_run(&arena, &p) || p.is_status_lost) /* then only the output tells whether it has succeeded */
        err = take_json(c, p.out, "SessionToken", "credential_process", report);
    else
        err = s3_fail(report, ERR_CONFIG, "credential_process failed (%s): %.*s",
                      p.exit_status > 0 ? "non-zero exit status" : "it did not start, timed out or was killed",
                      (int)strcspn(command, " \t="), command);
    arena_deinit(&arena);
    return err;
}

/* --- a server ------------------------------------------------------------------------------------------------------ */

/* Keys do not travel without TLS, but on this machine: Amazon's containers have their server at one
 * of these addresses. */
static bool may_give_keys(const char *url)
{
    static const char *const hosts[] = {"127.0.0.1",     "localhost",      "[::1]",
                                        "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"};

    if (strchr(url, '@') != NULL) /* what stands before it is no host */
        return false;
    if (strncmp(url, "https://", 8) == 0)
        return true;
    for (size_t i = 0; i < ARRAY_LEN(hosts); i++) {
        size_t len = strlen(hosts[i]);
        if (strncmp(url, "http://", 7) == 0 && strncmp(url + 7, hosts[i], len) == 0 &&
            strchr(":/", url[7 + len]) != NULL)
            return true;
    }
    return false;
}

/* The first line of a small file, which may be written anew at any time; "": there is none. */
static const char *read_line(struct arena *a, const char *path)
{
    const char *text = (path == NULL ? NULL : whole_file_text(a, path)) ?: "";

    return text_printf(a, "%.*s", (int)strcspn(text, "\r\n"), text);
}

static void take_message(void *ctx, const char *path, const char *text)
{
    if (strcmp(path, "ErrorResponse/Error/Message") == 0)
        snprintf(ctx, MESSAGE_BYTES, "%s", text);
}

static err_t no_answer(const struct s3_exchange *x, struct s3_report report)
{
    bool passes = x->trouble[0] != '\0' || x->status == 429 || x->status >= 500;
    const char *userinfo_end = strrchr(x->url, '@'), *url = userinfo_end != NULL ? userinfo_end + 1 : x->url;
    char message[MESSAGE_BYTES] = "";
    err_t is_xml = s3_xml_read(buf_bytes(&x->answer), take_message, message);

    (void)is_xml; /* the status says it, too */
    return s3_fail(report, passes ? ERR_IO : ERR_CONFIG, "cannot get credentials from %.*s: %ld %s%s",
                   (int)strcspn(url, "?"), url, x->status, message, x->trouble);
}

static err_t ask_container(struct s3_credentials *c, const char *url, struct s3_http *http, struct s3_report report)
{
    struct s3_exchange x = {.method = "GET", .url = url, .direct = true};
    const char *text = s3_env("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    struct arena arena = {0};
    const char *token;
    err_t err;

    if (!may_give_keys(url))
        return s3_fail(report, ERR_CONFIG, "AWS_CONTAINER_CREDENTIALS_FULL_URI must be an https:// URL, not %.200s",
                       url);
    token = read_line(&arena, s3_env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"));
    if (token[0] != '\0' || text != NULL)
        s3_exchange_header(&x, "authorization", token[0] != '\0' ? token : text);
    s3_exchange_run(http, &x);
    if (x.status == 200 && x.trouble[0] == '\0')
        err = take_json(c, (const char *)x.answer.data, "Token", "the container credentials endpoint", report);
    else
        err = no_answer(&x, report);
    s3_exchange_deinit(&x);
    arena_deinit(&arena);
    return err;
}

/* --- a role ---------------------------------------------------------------------------------------------------------- */

struct role {
    const char *arn, *token_path; /* NULL: there is none */
};

static struct role find_role(const struct s3_profile *p)
{
    struct role r = {s3_env("AWS_ROLE_ARN"), s3_env("AWS_WEB_IDENTITY_TOKEN_FILE")};

    if (r.token_path == NULL)
        r = (struct role){s3_profile_setting(p, "role_arn"), s3_profile_setting(p, "web_identity_token_file")};
    return r;
}

static err_t read_form(void *ctx, uint64_t at, size_t len, struct buf *out)
{
    const struct buf *form = ctx;

    buf_append(out, form->data + at, len);
    return OK;
}

static err_t write_form(const struct role *r, struct buf *form, struct s3_report report)
{
    const char *session = s3_env("AWS_ROLE_SESSION_NAME");
    struct arena arena = {0};
    const char *token = read_line(&arena, r->token_path);
    err_t err = OK;

    if (r->arn == NULL || token[0] == '\0')
        err = s3_fail(report, ERR_CONFIG, "web identity credentials require AWS_ROLE_ARN and a token in %.200s",
                      r->token_path);
    buf_append_str(form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    s3_encode(form, r->arn != NULL ? r->arn : "", false);
    buf_append_str(form, "&RoleSessionName=");
    s3_encode(form, session != NULL ? session : "orlop", false);
    buf_append_str(form, "&WebIdentityToken=");
    s3_encode(form, token, false);
    arena_deinit(&arena);
    return err;
}

struct role_keys {
    char *id, *secret, *token, *expiration;
};

static void take_role_key(void *ctx, const char *path, const char *text)
{
    struct role_keys *k = ctx;
    const char *name = strrchr(path, '/');
    char **to = name == NULL                            ? NULL
                : strcmp(name, "/AccessKeyId") == 0     ? &k->id
                : strcmp(name, "/SecretAccessKey") == 0 ? &k->secret
                : strcmp(name, "/SessionToken") == 0    ? &k->token
                : strcmp(name, "/Expiration") == 0      ? &k->expiration
                                                        : NULL;

    if (to != NULL && *to == NULL)
        *to = mem_strdup(text);
}

static err_t take_role_keys(struct s3_credentials *c, struct bytes answer, struct s3_report report)
{
    struct role_keys k = {0};
    err_t err = s3_xml_read(answer, take_role_key, &k);

    if (err == OK)
        err = take_keys(c, k.id, k.secret, k.token, "the AWS STS response", report);
    else
        err = s3_fail(report, ERR_IO, "not a valid AWS STS response");
    c->fetched = true;
    c->expire_s = expiry_s(k.expiration);
    mem_free(k.id);
    mem_free(k.secret);
    mem_free(k.token);
    mem_free(k.expiration);
    return err;
}

/* AssumeRoleWithWebIdentity of Amazon's STS, and of stores that speak it, too. The token is all the
 * proof it wants. */
static err_t take_on_role(struct s3_credentials *c, const struct s3_profile *p, const struct role *r,
                          struct s3_http *http, struct s3_report report)
{
    const char *endpoint = s3_profile_endpoint(p, "sts");
    struct buf url = {0}, form = {0};
    struct backup_source source = {.read = read_form, .ctx = &form};
    struct s3_exchange x = {.method = "POST", .source = &source};
    err_t err = write_form(r, &form, report);

    if (endpoint != NULL)
        buf_append_str(&url, endpoint);
    else
        s3_amazon_url("sts", s3_profile_region(p), &url);
    buf_append_byte(&url, 0);
    x.url = (const char *)url.data;
    source.bytes = form.len;
    s3_exchange_header(&x, "content-type", "application/x-www-form-urlencoded");
    if (err == OK) {
        s3_exchange_run(http, &x);
        err = x.status == 200 && x.trouble[0] == '\0' ? take_role_keys(c, buf_bytes(&x.answer), report)
                                                      : no_answer(&x, report);
    }
    s3_exchange_deinit(&x);
    buf_deinit(&url);
    buf_deinit(&form);
    return err;
}

/* --- all of them ------------------------------------------------------------------------------------------------------ */

/* What Amazon's tools would take instead of any keys in the profile; NULL: nothing. */
static const char *another_way(const struct s3_profile *p)
{
    static const char *const names[] = {"role_arn", "sso_session", "sso_start_url", "login_session"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (s3_profile_setting(p, names[i]) != NULL)
            return names[i];
    return NULL;
}

static err_t find_no_keys(const struct s3_profile *p, struct s3_report report)
{
    const char *relative = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";

    if (s3_env(relative) != NULL)
        return s3_fail(report, ERR_CONFIG,
                       "a backup to s3:// does not support credentials from %s: configure a credential_process in %s",
                       relative, p->config_path);
    return s3_fail(report, ERR_CONFIG,
                   "a backup to s3:// needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the "
                   "environment, or [%s] in %s%s; on EC2, --backup-s3-instance-role uses the instance's role",
                   p->name, p->credentials_path, p->unread);
}

static err_t find_in_profile(struct s3_credentials *c, const struct s3_profile *p, struct s3_http *http,
                             struct s3_report report)
{
    static const char *const names[] = {"aws_access_key_id", "aws_secret_access_key", "aws_session_token"};
    const char *process = s3_profile_setting(p, "credential_process"), *other = another_way(p);
    const char *container = s3_env("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    struct role role = find_role(p);

    if (role.token_path != NULL)
        return http == NULL ? OK : take_on_role(c, p, &role, http, report);
    if (other != NULL)
        return s3_fail(report, ERR_CONFIG,
                       "the profile \"%s\" gets its credentials from %s, which is not supported: use a profile with "
                       "credential_process = aws configure export-credentials --profile %s",
                       p->name, other, p->name);
    if (s3_profile_credential(p, names[0]) != NULL || s3_profile_credential(p, names[1]) != NULL)
        return take_keys(c, s3_profile_credential(p, names[0]), s3_profile_credential(p, names[1]),
                         s3_profile_credential(p, names[2]), p->credentials_path, report);
    if (process != NULL)
        return http == NULL ? OK : run_program(c, process, http->stop, report);
    if (s3_profile_config(p, names[0]) != NULL || s3_profile_config(p, names[1]) != NULL)
        return take_keys(c, s3_profile_config(p, names[0]), s3_profile_config(p, names[1]),
                         s3_profile_config(p, names[2]), p->config_path, report);
    if (container != NULL)
        return http == NULL ? OK : ask_container(c, container, http, report);
    return find_no_keys(p, report);
}

static err_t ask_instance(struct s3_credentials *c, struct s3_http *http, struct s3_report report)
{
    struct buf json = {0};
    err_t err = s3_instance_check(report);

    if (err != OK || http == NULL)
        return err;
    err = s3_instance_fetch(http, &json, report);
    if (err == OK)
        err = take_json(c, (const char *)json.data, "Token", "the instance metadata service", report);
    buf_deinit(&json);
    return err;
}

static err_t find(struct s3_credentials *c, struct s3_http *http, struct s3_report report)
{
    struct s3_profile p;
    err_t err;

    if (c->of_instance)
        return ask_instance(c, http, report);
    if (s3_variable(c->variables, "AWS_ACCESS_KEY_ID") != NULL)
        return take_keys(c, s3_variable(c->variables, "AWS_ACCESS_KEY_ID"),
                         s3_variable(c->variables, "AWS_SECRET_ACCESS_KEY"),
                         s3_variable(c->variables, "AWS_SESSION_TOKEN"), "the environment", report);
    err = s3_profile_read(c->variables, &p, report);
    if (err != OK)
        return err;
    err = find_in_profile(c, &p, http, report);
    s3_profile_deinit(&p);
    return err;
}

err_t s3_credentials_refresh(struct s3_credentials *c, struct s3_http *http, uint64_t now_s, bool refused,
                             struct s3_report report)
{
    struct s3_credentials found = {.changes = c->changes, .of_instance = c->of_instance, .variables = c->variables};
    err_t err;

    if (c->fetched && !refused && (c->expire_s == 0 || now_s + RENEW_S < c->expire_s))
        return OK;
    err = find(&found, http, report);
    if (err == OK && found.id == NULL) /* they are asked for with the first request */
        return OK;
    if (err != OK) {
        s3_credentials_deinit(&found);
        return c->id != NULL && !refused && (c->expire_s == 0 || now_s < c->expire_s) ? OK : err;
    }
    found.changes += c->id == NULL || strcmp(c->id, found.id) != 0 || strcmp(c->secret, found.secret) != 0 ||
                     strcmp(c->token, found.token) != 0;
    s3_credentials_deinit(c);
    *c = found;
    return OK;
}

void s3_credentials_deinit(struct s3_credentials *c)
{
    mem_free(c->id);
    mem_free(c->secret);
    mem_free(c->token);
    *c = (struct s3_credentials){0};
}
