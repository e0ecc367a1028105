/* The credentials of an EC2 instance's role, from the instance metadata service. It uses IMDSv2 only: a session token
 * first, then the role's name, then its credentials. Nothing calls this unless --backup-s3-instance-role is set. */
#include <strings.h>

#include "server/backup/s3/s3_private.h"

#define ROLES_PATH "/latest/meta-data/iam/security-credentials/"
enum { WORD_BYTES = 1024 };

static bool env_is(const char *name, const char *value)
{
    return s3_env(name) != NULL && strcasecmp(s3_env(name), value) == 0;
}

static const char *endpoint(void)
{
    const char *named = s3_env("AWS_EC2_METADATA_SERVICE_ENDPOINT");

    if (named != NULL)
        return named;
    return env_is("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6") ? "http://[fd00:ec2::254]"
                                                                    : "http://169.254.169.254";
}

err_t s3_instance_check(struct s3_report report)
{
    if (env_is("AWS_EC2_METADATA_DISABLED", "true"))
        return s3_fail(report, ERR_CONFIG,
                       "--backup-s3-instance-role conflicts with AWS_EC2_METADATA_DISABLED=true: remove one of them");
    if (strncmp(endpoint(), "http://", 7) != 0 && strncmp(endpoint(), "https://", 8) != 0)
        return s3_fail(report, ERR_CONFIG,
                       "AWS_EC2_METADATA_SERVICE_ENDPOINT must be a URL such as http://HOST:PORT, not \"%.100s\"",
                       endpoint());
    return OK;
}

static const char *advice_for(const struct s3_exchange *x)
{
    if (x->trouble[0] != '\0')
        return ": check that this is an EC2 instance; in a container, its metadata hop limit must be at least 2";
    if (x->status == 404 && x->source == NULL)
        return ": attach an IAM role to the instance";
    return x->status / 100 == 4 ? ": check that IMDSv2 is enabled for the instance" : "";
}

/* `token` NULL: requests a session token. *out is the response, with a NUL after it. */
static err_t ask(struct s3_http *http, const char *token, const char *path, const char *role, struct buf *out,
                 struct s3_report report)
{
    static const struct backup_source no_body = {0};
    struct s3_exchange x = {.method = token == NULL ? "PUT" : "GET", .direct = true};
    struct buf url = {0};
    err_t err = OK;

    buf_append_str(&url, endpoint());
    while (url.data[url.len - 1] == '/')
        url.len--;
    buf_append_str(&url, path);
    s3_encode(&url, role, false);
    buf_append_byte(&url, 0);
    x.url = (const char *)url.data;
    x.source = token == NULL ? &no_body : NULL;
    s3_exchange_header(&x, "x-aws-ec2-metadata-token-ttl-seconds", token == NULL ? "300" : NULL);
    s3_exchange_header(&x, "x-aws-ec2-metadata-token", token);
    s3_exchange_run(http, &x);
    if (x.status != 200 || x.trouble[0] != '\0')
        err = s3_fail(report, x.status == 401 || x.status == 429 || x.status >= 500 ? ERR_IO : ERR_CONFIG,
                      "cannot get the instance role's credentials from %.150s (status %ld%s%s)%s", x.url, x.status,
                      x.trouble[0] != '\0' ? ", " : "", x.trouble, advice_for(&x));
    buf_append(out, x.answer.data, x.answer.len + 1);
    s3_exchange_deinit(&x);
    buf_deinit(&url);
    return err;
}

/* Cuts the response down to its first line, which goes into a header or a URL. */
static err_t keep_first_line(struct buf *response, const char *what, struct s3_report report)
{
    char *text = (char *)response->data;
    size_t len = 0;

    while (text[len] > ' ' && text[len] < 0x7f)
        len++;
    if (len == 0 || len > WORD_BYTES || strchr("\r\n", text[len]) == NULL)
        return s3_fail(report, ERR_CONFIG, "the instance metadata service at %.150s did not return %s", endpoint(),
                       what);
    text[len] = '\0';
    return OK;
}

err_t s3_instance_fetch(struct s3_http *http, struct buf *json, struct s3_report report)
{
    struct buf token = {0}, role = {0};
    err_t err = ask(http, NULL, "/latest/api/token", "", &token, report);

    if (err == OK)
        err = keep_first_line(&token, "a session token", report);
    if (err == OK)
        err = ask(http, (const char *)token.data, ROLES_PATH, "", &role, report);
    if (err == OK)
        err = keep_first_line(&role, "the name of a role", report);
    if (err == OK)
        err = ask(http, (const char *)token.data, ROLES_PATH, (const char *)role.data, json, report);
    buf_deinit(&token);
    buf_deinit(&role);
    return err;
}
