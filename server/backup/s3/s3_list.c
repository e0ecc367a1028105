/* The store's documents, and the list of a bucket, which comes in pages.
 *
 * Whatever answers in the store's place, a login page or a proxy, must never look like an empty
 * bucket: so the document has to be a whole ListBucketResult that says whether there is more, and
 * each page a new one. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/encoding/rfc3339.h"
#include "base/url.h"
#include "server/backup/s3/s3_private.h"

/* --- XML ------------------------------------------------------------------------------------------------------- */

enum { PATH_BYTES = 256, ENTITY_CHARS_MAX = 8 };

struct xml {
    const char *at; /* ends with a NUL */
    char path[PATH_BYTES];
    struct buf text; /* of the element at hand, so far */
    bool leaf;       /* nothing has ended in it yet */
    bool whole;      /* the outermost element has ended */
    void (*each)(void *ctx, const char *path, const char *text);
    void *ctx;
};

static void append_character(struct buf *out, uint32_t c)
{
    if (c < 0x80)
        buf_append_byte(out, (uint8_t)c);
    else if (c < 0x800)
        buf_printf(out, "%c%c", (int)(0xc0 | c >> 6), (int)(0x80 | (c & 0x3f)));
    else if (c < 0x10000)
        buf_printf(out, "%c%c%c", (int)(0xe0 | c >> 12), (int)(0x80 | (c >> 6 & 0x3f)), (int)(0x80 | (c & 0x3f)));
    else
        buf_printf(out, "%c%c%c%c", (int)(0xf0 | c >> 18), (int)(0x80 | (c >> 12 & 0x3f)),
                   (int)(0x80 | (c >> 6 & 0x3f)), (int)(0x80 | (c & 0x3f)));
}

/* &amp; and the like, &#38; and &#x26;. */
static bool take_entity(struct xml *x)
{
    static const struct {
        const char *name;
        char meaning;
    } names[] = {{"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&apos;", '\''}};
    const char *digits = x->at + 2;
    unsigned long c;
    char *end;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strncmp(x->at, names[i].name, strlen(names[i].name)) == 0) {
            buf_append_byte(&x->text, (uint8_t)names[i].meaning);
            x->at += strlen(names[i].name);
            return true;
        }
    if (x->at[1] != '#')
        return false;
    digits += *digits == 'x';
    c = isxdigit((unsigned char)*digits) ? strtoul(digits, &end, x->at[2] == 'x' ? 16 : 10) : 0;
    if (c == 0 || c > 0x10ffff || *end != ';' || end - digits > ENTITY_CHARS_MAX)
        return false;
    append_character(&x->text, (uint32_t)c);
    x->at = end + 1;
    return true;
}

/* What stands between `open` and `close`, which begin and end at `at`; NULL: it has no end. */
static const char *passed(const char *at, const char *open, const char *close)
{
    const char *end = strstr(at + strlen(open), close);
    return end == NULL ? NULL : end + strlen(close);
}

static bool take_end(struct xml *x, const char *name, size_t len)
{
    char *last = strrchr(x->path, '/');

    last = last == NULL ? x->path : last + 1;
    if (strlen(last) != len || strncmp(last, name, len) != 0)
        return false;
    buf_append_byte(&x->text, 0);
    if (x->leaf)
        x->each(x->ctx, x->path, (const char *)x->text.data);
    buf_clear(&x->text);
    x->leaf = false;
    *(last == x->path ? last : last - 1) = '\0';
    x->whole = x->path[0] == '\0';
    return true;
}

/* "<name attributes>", "<name/>" or "</name>", without the prefix of a namespace. */
static bool take_tag(struct xml *x)
{
    bool ends = x->at[1] == '/';
    const char *name = x->at + 1 + ends, *end = name;
    size_t len = strcspn(name, " \t\r\n/>"), used = strlen(x->path);
    const char *colon = memchr(name, ':', len);

    while (end != NULL && *end != '\0' && *end != '>') /* a '>' may stand in an attribute */
        end = *end == '"' || *end == '\'' ? passed(end, "\"", (char[]){*end, '\0'}) : end + 1;
    if (x->whole || len == 0 || end == NULL || *end == '\0' || used + len + 2 > PATH_BYTES)
        return false;
    x->at = end + 1;
    if (colon != NULL) {
        len -= (size_t)(colon + 1 - name);
        name = colon + 1;
    }
    if (len == 0)
        return false;
    if (ends)
        return take_end(x, name, len);
    snprintf(x->path + used, PATH_BYTES - used, "%s%.*s", used == 0 ? "" : "/", (int)len, name);
    buf_clear(&x->text);
    x->leaf = true;
    return end[-1] != '/' || take_end(x, name, len);
}

static bool take_markup(struct xml *x)
{
    const char *end;

    if (strncmp(x->at, "<![CDATA[", 9) == 0) {
        end = passed(x->at, "<![CDATA[", "]]>");
        if (end != NULL)
            buf_append(&x->text, x->at + 9, (size_t)(end - x->at) - 12);
    } else if (strncmp(x->at, "<!--", 4) == 0) {
        end = passed(x->at, "<!--", "-->");
    } else if (strncmp(x->at, "<?", 2) == 0) {
        end = passed(x->at, "<?", "?>");
    } else {
        return take_tag(x);
    }
    x->at = end;
    return end != NULL;
}

err_t s3_xml_read(struct bytes document, void (*each)(void *ctx, const char *path, const char *text), void *ctx)
{
    struct buf copy = {0};
    struct xml x = {.each = each, .ctx = ctx};
    bool good = true;

    buf_append_bytes(&copy, document);
    buf_append_byte(&copy, 0);
    x.at = (const char *)copy.data + (strncmp((const char *)copy.data, "\xef\xbb\xbf", 3) == 0 ? 3 : 0);
    while (good && *x.at != '\0') {
        if (*x.at == '<')
            good = take_markup(&x);
        else if (x.path[0] == '\0')
            good = isspace((unsigned char)*x.at++) != 0;
        else if (*x.at == '&')
            good = take_entity(&x);
        else
            buf_append_byte(&x.text, (uint8_t)*x.at++);
    }
    good = good && x.whole && x.at == (const char *)copy.data + document.len;
    buf_deinit(&copy);
    buf_deinit(&x.text);
    return good ? OK : ERR_MALFORMED;
}

/* --- a page of the list -------------------------------------------------------------------------------------------- */

struct page {
    bool of_versions;
    struct buf keys, versions; /* each with its NUL */
    struct buf sizes, times;   /* of uint64_t; used only if every key has one */
    size_t count, version_count;
    char root[64], truncated[8];
    struct buf token, version_token; /* of the next page, with their NUL */
    bool encoded;
};

static void add_key(struct page *p, const char *text)
{
    buf_append(&p->keys, text, strlen(text) + 1);
    p->count++;
}

static void add_size(struct page *p, const char *text)
{
    char *end;
    const uint64_t bytes = strtoull(text, &end, 10);

    if (isdigit((unsigned char)*text) && *end == '\0')
        buf_append(&p->sizes, &bytes, sizeof bytes);
}

static void add_time(struct page *p, const char *text)
{
    struct timespec time;
    uint64_t unix_ms;

    if (!rfc3339_parse(text, &time))
        return;
    unix_ms = (uint64_t)time.tv_sec * 1000 + (uint64_t)time.tv_nsec / 1000000;
    buf_append(&p->times, &unix_ms, sizeof unix_ms);
}

static void take_field(struct page *p, const char *field, const char *text)
{
    if (strcmp(field, "Key") == 0) {
        add_key(p, text);
    } else if (strcmp(field, "Size") == 0) {
        add_size(p, text);
    } else if (strcmp(field, "LastModified") == 0) {
        add_time(p, text);
    } else if (strcmp(field, "VersionId") == 0) {
        buf_append(&p->versions, text, strlen(text) + 1);
        p->version_count++;
    }
}

static void set_text(struct buf *out, const char *text)
{
    buf_clear(out);
    buf_append(out, text, strlen(text) + 1);
}

static void take_element(void *ctx, const char *path, const char *text)
{
    struct page *p = ctx;
    const char *inner = path + strcspn(path, "/"), *item = p->of_versions ? "/Version/" : "/Contents/";

    if (p->root[0] == '\0')
        snprintf(p->root, sizeof p->root, "%.*s", (int)(inner - path), path);
    if (strncmp(inner, item, strlen(item)) == 0)
        take_field(p, inner + strlen(item), text);
    else if (strcmp(inner, "/IsTruncated") == 0)
        snprintf(p->truncated, sizeof p->truncated, "%s", text);
    else if (strcmp(inner, "/EncodingType") == 0)
        p->encoded = strcmp(text, "url") == 0;
    else if (strcmp(inner, p->of_versions ? "/NextKeyMarker" : "/NextContinuationToken") == 0)
        set_text(&p->token, text);
    else if (strcmp(inner, "/NextVersionIdMarker") == 0)
        set_text(&p->version_token, text);
}

static void clear_page(struct page *p)
{
    buf_deinit(&p->keys);
    buf_deinit(&p->versions);
    buf_deinit(&p->sizes);
    buf_deinit(&p->times);
    buf_deinit(&p->token);
    buf_deinit(&p->version_token);
    *p = (struct page){.of_versions = p->of_versions};
}

static err_t read_page(void *ctx, struct bytes answer, struct s3_report report)
{
    struct page *p = ctx;
    const char *root = p->of_versions ? "ListVersionsResult" : "ListBucketResult";
    err_t err;

    clear_page(p);
    err = s3_xml_read(answer, take_element, p);
    if (p->root[0] != '\0' && strcmp(p->root, root) != 0)
        return s3_fail(report, ERR_IO, "expected a bucket listing, got <%s>: check the S3 endpoint", p->root);
    if (err != OK && answer.len > 0 && strstr((const char *)answer.data, root) == NULL)
        return s3_fail(report, ERR_IO, "the response is not a bucket listing: check the S3 endpoint and any proxy");
    if (err != OK)
        return s3_fail(report, ERR_MALFORMED, "the bucket listing is incomplete");
    if (strcmp(p->truncated, "true") != 0 && strcmp(p->truncated, "false") != 0)
        return s3_fail(report, ERR_IO, "the bucket listing has no valid IsTruncated element");
    if (strcmp(p->truncated, "true") == 0 && p->token.len <= 1)
        return s3_fail(report, ERR_IO, "the bucket listing is truncated and has no continuation token");
    if (p->of_versions && (p->version_count != p->count || p->times.len != p->count * sizeof(uint64_t)))
        return s3_fail(report, ERR_IO, "the bucket listing lacks the IDs or times of its versions");
    return OK;
}

static void decode(char *text)
{
    text[url_unescape_query(bytes_str(text), (uint8_t *)text)] = '\0';
}

struct listing {
    struct target_s3 *s;
    const char *prefix;
    void (*each)(void *ctx, const char *name);
    void *ctx;
    struct buf given;    /* the last key that `each` got, with its NUL */
    const char *version; /* its ID, during that call */
};

static uint64_t number_at(const struct page *p, const struct buf *numbers, size_t i, uint64_t otherwise)
{
    if (numbers->len == p->count * sizeof otherwise)
        memcpy(&otherwise, numbers->data + i * sizeof otherwise, sizeof otherwise);
    return otherwise;
}

/* The versions of a key are listed together, the newest first. */
static bool is_wanted(const struct listing *l, const char *key)
{
    const struct backup_target *t = &l->s->base;
    const size_t ours = strlen(l->s->prefix);

    if (strncmp(key, l->s->prefix, ours) != 0 || strncmp(key + ours, l->prefix, strlen(l->prefix)) != 0)
        return false;
    return t->versions_unix_ms == 0 || (t->listed_unix_ms <= t->versions_unix_ms &&
                                        (l->given.len == 0 || strcmp(key, (const char *)l->given.data) != 0));
}

static void give_names(struct listing *l, struct page *p)
{
    l->version = (const char *)p->versions.data;
    for (size_t i = 0, at = 0, len; i < p->count; i++, at += len + 1) {
        char *key = (char *)p->keys.data + at;

        len = strlen(key);
        l->s->base.listed_bytes = number_at(p, &p->sizes, i, BACKUP_BYTES_UNKNOWN);
        l->s->base.listed_unix_ms = number_at(p, &p->times, i, 0);
        if (p->encoded)
            decode(key);
        if (is_wanted(l, key)) {
            set_text(&l->given, key);
            l->each(l->ctx, key + strlen(l->s->prefix));
        }
        if (p->of_versions)
            l->version += strlen(l->version) + 1;
    }
}

static bool holds(const struct buf *tokens, const char *token)
{
    for (size_t at = 0; at < tokens->len; at += strlen((const char *)tokens->data + at) + 1)
        if (strcmp((const char *)tokens->data + at, token) == 0)
            return true;
    return false;
}

static void add_parameter(struct buf *query, const char *name, const struct buf *value)
{
    if (value->len <= 1)
        return;
    buf_printf(query, "%s=", name);
    s3_encode(query, (const char *)value->data, false);
    buf_append_byte(query, '&');
}

/* For the page after this one. The parameters are sorted, for the signature. */
static void write_query(const struct listing *l, struct page *p, struct buf *query)
{
    buf_clear(query);
    if (p->of_versions) {
        if (p->encoded)
            decode((char *)p->token.data);
        buf_append_str(query, "encoding-type=url&");
        add_parameter(query, "key-marker", &p->token);
    } else {
        add_parameter(query, "continuation-token", &p->token);
        buf_append_str(query, "encoding-type=url&list-type=2&");
    }
    buf_append_str(query, l->s->base.lists_first_only ? "max-keys=1&prefix=" : "prefix=");
    s3_encode(query, l->s->prefix, false);
    s3_encode(query, l->prefix, false);
    if (p->of_versions) {
        buf_append_byte(query, '&');
        add_parameter(query, "version-id-marker", &p->version_token);
        buf_append_str(query, "versions=");
    } else if (l->s->base.lists_after[0] != '\0' && p->token.len <= 1) {
        buf_append_str(query, "&start-after=");
        s3_encode(query, l->s->prefix, false);
        s3_encode(query, l->s->base.lists_after, false);
    }
    buf_append_byte(query, 0);
}

static err_t list_pages(struct listing *l)
{
    struct target_s3 *s = l->s;
    struct s3_report report = {s->base.report, sizeof s->base.report};
    struct buf query = {0}, queries = {0}; /* all so far, each with its NUL */
    struct page page = {.of_versions = s->base.versions_unix_ms != 0};
    err_t err;

    do {
        write_query(l, &page, &query);
        if (holds(&queries, (const char *)query.data))
            err = s3_fail(report, ERR_IO, "s3://%s: the bucket listing repeats the same page", s->bucket);
        else
            err = s3_request_run(
                s, &(struct s3_request){
                       .method = "GET", .key = "", .query = (const char *)query.data, .read = read_page, .ctx = &page});
        buf_append_bytes(&queries, buf_bytes(&query));
        if (err == OK)
            give_names(l, &page);
    } while (err == OK && strcmp(page.truncated, "true") == 0 && !(s->base.lists_first_only && l->given.len > 0));
    clear_page(&page);
    buf_deinit(&query);
    buf_deinit(&queries);
    buf_deinit(&l->given);
    return err;
}

err_t s3_list(struct target_s3 *s, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx)
{
    return list_pages(&(struct listing){.s = s, .prefix = prefix, .each = each, .ctx = ctx});
}

struct version_search {
    struct listing listing;
    struct buf *query;
};

static void take_version(void *ctx, const char *name)
{
    const struct version_search *v = ctx;

    if (strcmp(name, v->listing.prefix) != 0)
        return;
    buf_append_str(v->query, "versionId=");
    s3_encode(v->query, v->listing.version, false);
    buf_append_byte(v->query, 0);
}

err_t s3_version_query(struct target_s3 *s, const char *name, struct buf *out)
{
    struct version_search v = {{.s = s, .prefix = name, .each = take_version, .ctx = &v}, out};
    const err_t err = list_pages(&v.listing);

    return err == OK && out->len == 0 ? ERR_NOT_FOUND : err;
}
