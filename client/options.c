/* options -- what a program wants, in structs that grow from version to version: each option is
 * obeyed or refused.
 *
 * `struct_size` says how much of its struct the program knows. What a program of an older version
 * does not know stays 0; what one of a newer version sets and we do not know is an error, as is a
 * size that nobody wrote. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/url.h"
#include "base/version.h"
#include "client/orlop_private.h"

enum { STRUCT_BYTES_MAX = 4096 }; /* more is no size, but what was in the memory before */

void options_read(void *own, size_t own_size, const void *given, const char *macro, struct buf *wrong)
{
    const uint8_t *bytes = given;
    size_t size = 0;

    if (given != NULL)
        memcpy(&size, given, sizeof size);
    if (size <= sizeof size || size > STRUCT_BYTES_MAX) {
        buf_printf(wrong, "the options must begin with %s, which gives their size: {%s, ...}", macro, macro);
        return;
    }
    memcpy(own, given, size < own_size ? size : own_size);
    for (size_t i = own_size; i < size && wrong->len == 0; i++) {
        if (bytes[i] != 0)
            buf_append_str(wrong, "the program sets an option that liborlop " ORLOP_VERSION
                                  " does not know: install the version that the program was built with");
    }
}

/* --- endpoints -------------------------------------------------------------------------------- */

static const char spaces[] = " \t\r\n";

/* In an error, ": " ends the endpoint (proto/reason.h). Only a socket's path can have it, and there %XX is decoded. */
static void append_escaped(struct buf *url, const char *text, size_t len)
{
    for (size_t i = 0; i < len; i++)
        if (text[i] == ' ' && i > 0 && text[i - 1] == ':')
            buf_append_str(url, "%20");
        else
            buf_append_byte(url, (uint8_t)text[i]);
}

/* "a:1, http://b:2" -> "http://a:1", "http://b:2". What has no scheme is http, or https when there
 * are certificates. */
char **options_urls(const struct orlop_options *o)
{
    const char *p = o->endpoints != NULL ? o->endpoints : "http://127.0.0.1:2379";
    const char *scheme = o->ca_file != NULL || o->cert_file != NULL ? "https://" : "http://";
    char **urls = mem_zalloc(sizeof *urls);
    size_t count = 0;

    while (*p != 0) {
        size_t len;
        struct buf url = {0};

        p += strspn(p, spaces);
        len = strcspn(p, ",");
        for (; len > 0 && strchr(spaces, p[len - 1]) != NULL; len--)
            ;
        if (len > 0) {
            if (memmem(p, len, "://", 3) == NULL)
                buf_append_str(&url, scheme);
            append_escaped(&url, p, len);
            buf_append_byte(&url, 0);
            urls = mem_realloc_array(urls, count + 2, sizeof *urls);
            urls[count++] = (char *)url.data;
            urls[count] = NULL;
        }
        p += strcspn(p, ",");
        p += *p == ',';
    }
    return urls;
}

void options_free_urls(char **urls)
{
    for (size_t i = 0; urls[i] != NULL; i++)
        mem_free(urls[i]);
    mem_free(urls);
}

/* One that can be used is enough: the others are passed over like members that are down. */
static void check_endpoints(const struct orlop_options *o, struct buf *wrong)
{
    char **urls = options_urls(o);
    size_t i = 0;

    while (urls[i] != NULL && !client_is_url(urls[i]))
        i++;
    if (urls[0] == NULL)
        buf_printf(wrong, "endpoints: no endpoint found in \"%s\"", o->endpoints);
    else if (urls[i] == NULL)
        buf_printf(wrong, "%s: " CLIENT_NO_URL, urls[0]);
    options_free_urls(urls);
}

/* --- the others ------------------------------------------------------------------------------- */

bool options_fit_header(const char *text)
{
    for (; *text != 0; text++)
        if ((unsigned char)*text < ' ' || *text == 127)
            return false;
    return true;
}

static bool is_set(const char *text)
{
    return text != NULL && *text != 0;
}

/* A program that sets a TLS option relies on TLS, and would send its password and its data without it. */
static void check_tls(const struct orlop_options *o, struct buf *wrong)
{
    char **urls;

    if (!is_set(o->ca_file) && !is_set(o->cert_file) && !is_set(o->key_file) && !is_set(o->server_name) &&
        !o->insecure_skip_verify)
        return;
    urls = options_urls(o);
    for (size_t i = 0; urls[i] != NULL && wrong->len == 0; i++) {
        struct url url;

        if (url_parse(urls[i], &url) && !url.secure)
            buf_printf(wrong, "TLS options are set, but %s would not use TLS: begin it with %s, or remove the options",
                       urls[i], url.is_unix ? "unixs://" : "https://");
    }
    options_free_urls(urls);
}

/* What is impossible. Files are looked at when they are needed. */
void options_check(const struct orlop_options *o, struct buf *wrong)
{
    if (o->token != NULL && !options_fit_header(o->token))
        buf_append_str(wrong, OPTIONS_NO_TOKEN);
    else
        check_endpoints(o, wrong);
    if (wrong->len == 0)
        check_tls(o, wrong);
}

void options_refuse(struct orlop_client *c, struct buf *wrong)
{
    if (wrong->len == 0)
        return;
    buf_deinit(&c->wrong);
    c->wrong = buf_take(wrong);
    c->wrong_code = ORLOP_INVALID_ARGUMENT;
}
