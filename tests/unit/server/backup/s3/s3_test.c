/* The S3 client against Amazon's published examples, and against a store on 127.0.0.1 that answers
 * as it is told. */
#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/mem.h"
#include "server/backup/s3/s3_private.h"
#include "tests/lib/c/temp_dir.h"
#include "tests/unit/support/leak_check.h"

/* --- a store ----------------------------------------------------------------------------------------------------- */

enum { SEEN_MAX = 64 };

static struct store {
    int socket;
    char url[64];
    pthread_t thread;
    const char *answers[SEEN_MAX]; /* one for each request, the last one for all others, too */
    char *seen[SEEN_MAX];          /* the requests as they came */
    atomic_size_t count;
} store;

static size_t body_bytes(const char *request)
{
    const char *length = strcasestr(request, "\r\ncontent-length:");
    return length == NULL ? 0 : strtoul(length + 17, NULL, 10);
}

static char *receive_request(int fd)
{
    struct buf in = {0};
    const char *end = NULL;

    while (end == NULL || in.len < (size_t)(end + 4 - (char *)in.data) + body_bytes((char *)in.data)) {
        ssize_t got = read(fd, buf_reserve(&in, 65536), 65535);
        if (got <= 0)
            break;
        buf_advance(&in, (size_t)got);
        in.data[in.len] = '\0';
        end = strstr((char *)in.data, "\r\n\r\n");
    }
    buf_append_byte(&in, 0);
    return (char *)in.data;
}

static void *serve(void *unused)
{
    int fd;

    (void)unused;
    while ((fd = accept(store.socket, NULL, NULL)) >= 0) {
        size_t n = atomic_load(&store.count), last = 0;
        const char *answer;
        while (last + 1 < SEEN_MAX && store.answers[last + 1] != NULL)
            last++;
        answer = store.answers[n < last ? n : last];
        store.seen[n] = receive_request(fd);
        atomic_store(&store.count, n + 1 < SEEN_MAX ? n + 1 : n);
        cr_assert_eq(write(fd, answer, strlen(answer)), (ssize_t)strlen(answer));
        close(fd);
    }
    return NULL;
}

static void store_open(void)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;

    store.socket = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    cr_assert_eq(bind(store.socket, (struct sockaddr *)&at, sizeof at), 0);
    cr_assert_eq(listen(store.socket, 16), 0);
    cr_assert_eq(getsockname(store.socket, (struct sockaddr *)&at, &len), 0);
    snprintf(store.url, sizeof store.url, "http://127.0.0.1:%u", ntohs(at.sin_port));
    cr_assert_eq(pthread_create(&store.thread, NULL, serve, NULL), 0);
}

static void store_close(void)
{
    shutdown(store.socket, SHUT_RDWR);
    pthread_join(store.thread, NULL);
    close(store.socket);
    for (size_t i = 0; i < SEEN_MAX; i++)
        mem_free(store.seen[i]);
}

static void expect_answers(const char *const *answers, size_t count)
{
    for (size_t i = 0; i < SEEN_MAX; i++) {
        store.answers[i] = i < count ? answers[i] : NULL;
        mem_free(store.seen[i]);
        store.seen[i] = NULL;
    }
    atomic_store(&store.count, 0);
}

#define EXPECT_ANSWERS(...)                                                                                            \
    expect_answers((const char *const[]){__VA_ARGS__}, sizeof((const char *const[]){__VA_ARGS__}) / sizeof(char *))

/* An answer without a length ends with its connection. */
#define ERROR(status, code)                                                                                            \
    "HTTP/1.1 " status " x\r\nConnection: close\r\n\r\n<?xml version=\"1.0\"?>\n<Error><Code>" code                    \
    "</Code><Message>why</Message></Error>"
#define PLAIN(body) "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" body
#define STORED      "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
#define LIST(body)  PLAIN("<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"x\">" body "</ListBucketResult>")
#define WHOLE       "<IsTruncated>false</IsTruncated>"
#define KEY(name)   "<Contents><Key>" name "</Key><Size>1</Size></Contents>"

/* --- a client ------------------------------------------------------------------------------------------------------ */

static char home[] = "/tmp/orlop-s3-XXXXXX";
static atomic_bool stop;
static uint64_t rested_ms;
static char report[512];

static void note_pause(uint32_t ms)
{
    rested_ms += ms;
}

static uint64_t a_day_of_2026(void)
{
    return 1767268800000;
}

static void write_file(const char *name, const char *text, size_t len)
{
    char path[128];
    FILE *f;

    snprintf(path, sizeof path, "%s/%s", home, name);
    f = fopen(path, "w");
    cr_assert_not_null(f);
    cr_assert_eq(fwrite(text, 1, len, f), len);
    fclose(f);
}

static void set_up(void)
{
    char path[64];

    clearenv();
    temp_dir_make(home);
    snprintf(path, sizeof path, "%s/.aws", home);
    cr_assert_eq(mkdir(path, 0700), 0);
    setenv("HOME", home, 1);
    setenv("PATH", "/usr/bin:/bin", 1);
    setenv("no_proxy", "*", 1);
    store_open();
    setenv("AWS_ENDPOINT_URL", store.url, 1);
    setenv("AWS_ACCESS_KEY_ID", "KEY", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
}

static void tear_down(void)
{
    store_close();
    temp_dir_remove(home);
    leak_check();
}

static struct backup_target *open_target(const char *place)
{
    struct backup_target *t = NULL;

    cr_assert_eq(target_s3_open(place, &(struct backup_access){0}, &stop, report, sizeof report, &t), OK, "%s", report);
    ((struct target_s3 *)t)->pause = note_pause;
    ((struct target_s3 *)t)->now_ms = a_day_of_2026;
    rested_ms = 0;
    return t;
}

static void gather_name(void *ctx, const char *name)
{
    buf_printf(ctx, "%s;", name);
}

static err_t take_bytes(void *ctx, struct bytes part)
{
    buf_append_bytes(ctx, part);
    return OK;
}

static bool text_is(struct buf *b, const char *want)
{
    bool same = bytes_eq(buf_bytes(b), bytes_str(want));

    buf_deinit(b);
    return same;
}

TestSuite(s3, .init = set_up, .fini = tear_down);

/* --- signatures ------------------------------------------------------------------------------------------------------ */

#define EXAMPLE_HOST {"host", "examplebucket.s3.amazonaws.com"}
#define EXAMPLE_TIME {"x-amz-date", "20130524T000000Z"}

/* "Signature Calculations for the Authorization Header", in Amazon's reference of S3. */
static const struct {
    const char *name, *method, *path, *query, *hash, *signature;
    struct s3_header headers[5];
    size_t header_count;
} examples[] = {
    {"an object",
     "GET",
     "/test.txt",
     "",
     S3_EMPTY_SHA256,
     "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
     {EXAMPLE_HOST, {"range", "bytes=0-9"}, {"x-amz-content-sha256", S3_EMPTY_SHA256}, EXAMPLE_TIME},
     4},
    {"an upload",
     "PUT",
     "/test%24file.text",
     "",
     "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072",
     "98ad721746da40c64f1a55b78f14c238d841ea1380cd77a1b5971af0ece108bd",
     {{"date", "Fri, 24 May 2013 00:00:00 GMT"},
      EXAMPLE_HOST,
      {"x-amz-content-sha256", "44ce7dd67c959e0d3524ffac1771dfbba87d2b6b4b4e99e42034a8b803f8b072"},
      EXAMPLE_TIME,
      {"x-amz-storage-class", "REDUCED_REDUNDANCY"}},
     5},
    {"a setting of a bucket",
     "GET",
     "/",
     "lifecycle=",
     S3_EMPTY_SHA256,
     "fea454ca298b7da1c68078a5d1bdbfbbe0d65c699e0f91ac7a200a0136783543",
     {EXAMPLE_HOST, {"x-amz-content-sha256", S3_EMPTY_SHA256}, EXAMPLE_TIME},
     3},
    {"a list",
     "GET",
     "/",
     "max-keys=2&prefix=J",
     S3_EMPTY_SHA256,
     "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7",
     {EXAMPLE_HOST, {"x-amz-content-sha256", S3_EMPTY_SHA256}, EXAMPLE_TIME},
     3},
};

Test(s3, signs_as_amazon_documents_it)
{
    for (size_t i = 0; i < ARRAY_LEN(examples); i++) {
        struct s3_to_sign q = {examples[i].method,       examples[i].path, examples[i].query,  examples[i].headers,
                               examples[i].header_count, examples[i].hash, "20130524T000000Z", "us-east-1"};
        struct buf out = {0};
        s3_sign(&q, "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", &out);
        cr_expect(memmem(out.data, out.len, examples[i].signature, 64) != NULL, "%s: %.*s", examples[i].name,
                  (int)out.len, (char *)out.data);
        buf_deinit(&out);
    }
}

/* The headers that a request says it signs; each with a ';' behind it. */
static const char *signed_headers(const char *request)
{
    static char names[256];
    const char *at = strstr(request, "SignedHeaders=");

    cr_assert_not_null(at);
    at += strlen("SignedHeaders=");
    snprintf(names, sizeof names, "%.*s;", (int)strcspn(at, ","), at);
    return names;
}

Test(s3, signs_only_what_is_sent_and_sends_a_checksum)
{
    struct backup_target *t;
    uint8_t *large = mem_zalloc(2 << 20);
    char *names, *rest = NULL;

    setenv("AWS_SESSION_TOKEN", "token", 1);
    t = open_target("bucket/pre");
    EXPECT_ANSWERS(STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a/b", BYTES_LIT("hello")), OK);
    cr_expect_eq(backup_target_put_bytes(t, "a/c", bytes_of(large, 2 << 20)), OK, "libcurl likes to expect something");
    cr_assert_eq(store.count, 2);
    cr_expect_eq(strncmp(store.seen[0], "PUT /bucket/pre/a/b HTTP/1.1\r\n", 30), 0);
    cr_expect_not_null(
        strstr(store.seen[0], "\r\nx-amz-checksum-sha256: LPJNul+wow4m6DsqxbninhsWHlwfp0JecwQzYpOLmCQ=\r\n"));
    for (size_t i = 0; i < 2; i++) {
        names = strdup(signed_headers(store.seen[i]));
        cr_expect_not_null(strstr(names, "x-amz-security-token;"));
        for (char *name = strtok_r(names, ";", &rest); name != NULL; name = strtok_r(NULL, ";", &rest)) {
            char line[64];
            snprintf(line, sizeof line, "\r\n%s: ", name);
            cr_expect_not_null(strcasestr(store.seen[i], line), "%s is signed and not sent", name);
        }
        free(names);
    }
    backup_target_close(t);
    mem_free(large);
}

Test(s3, leaves_out_checksums_that_are_not_wanted)
{
    struct backup_target *t;

    setenv("AWS_REQUEST_CHECKSUM_CALCULATION", "WHEN_REQUIRED", 1);
    t = open_target("bucket/pre");
    EXPECT_ANSWERS(STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a/b", BYTES_LIT("hello")), OK);
    cr_expect_null(strstr(store.seen[0], "x-amz-checksum-"));
    backup_target_close(t);
}

/* --- repetition ------------------------------------------------------------------------------------------------------- */

#define HTML                                                                                                           \
    "HTTP/1.1 200 OK\r\nContent-Type: text/html\r\nConnection: close\r\n\r\n<html><body>Log in<br></body></html>"

static const struct {
    const char *name, *answer;
    size_t requests; /* 2: it is repeated */
    const char *say;
} first_answers[] = {
    {"500", ERROR("500", "InternalError"), 2, ""},
    {"502 of a proxy", "HTTP/1.1 502 x\r\nConnection: close\r\n\r\n<html>bad gateway</html>", 2, ""},
    {"503", ERROR("503", "SlowDown"), 2, ""},
    {"504", "HTTP/1.1 504 x\r\nConnection: close\r\n\r\n", 2, ""},
    {"429", ERROR("429", "TooManyRequests"), 2, ""},
    {"a slow upload", ERROR("400", "RequestTimeout"), 2, ""},
    {"an upload that was damaged on its way", ERROR("400", "BadDigest"), 2, ""},
    {"no answer", "", 2, ""},
    {"half an answer", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n", 2, ""},
    {"an error under the status 200", PLAIN("<?xml version=\"1.0\"?>\n<Error><Code>InternalError</Code></Error>"), 2,
     ""},
    {"a login page", HTML, 1, "proxy"},
    {"another key", ERROR("403", "SignatureDoesNotMatch"), 1, "403 SignatureDoesNotMatch: the secret key"},
    {"no rights", ERROR("403", "AccessDenied"), 1, "s3:PutObject"},
    {"no S3", "HTTP/1.1 404 x\r\nConnection: close\r\n\r\n", 1, "404: not an S3 response: check the endpoint"},
    {"no bucket", ERROR("404", "NoSuchBucket"), 1, "s3://bucket/pre/a: 404 NoSuchBucket: create the bucket"},
    {"a wrong clock",
     "HTTP/1.1 403 x\r\nDate: Thu, 01 Jan 2026 10:00:00 GMT\r\nConnection: close\r\n\r\n"
     "<Error><Code>RequestTimeTooSkewed</Code></Error>",
     1, "there it is Thu, 01 Jan 2026 10:00:00 GMT"},
    {"not done", ERROR("501", "NotImplemented"), 1, "501 NotImplemented (why)"},
    {"a region that is none", "HTTP/1.1 301 x\r\nx-amz-bucket-region: a.b/\r\nConnection: close\r\n\r\n", 1, ": 301"},
    {"elsewhere", "HTTP/1.1 302 x\r\nLocation: https://127.0.0.1:1/\r\nConnection: close\r\n\r\n", 1,
     "https://127.0.0.1:1/"},
};

Test(s3, repeats_what_passes_and_nothing_else)
{
    struct backup_target *t = open_target("bucket/pre");

    for (size_t i = 0; i < ARRAY_LEN(first_answers); i++) {
        bool again = first_answers[i].requests == 2;
        EXPECT_ANSWERS(first_answers[i].answer, STORED);
        rested_ms = 0;
        cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")),
                     again                                                     ? OK
                     : strstr(first_answers[i].answer, "AccessDenied") != NULL ? ERR_DENIED
                                                                               : ERR_IO,
                     "%s: %s", first_answers[i].name, t->report);
        cr_expect_eq(store.count, first_answers[i].requests, "%s: %zu requests", first_answers[i].name, store.count);
        cr_expect_eq(rested_ms > 0, again, "%s", first_answers[i].name);
        cr_expect_not_null(strstr(t->report, first_answers[i].say), "%s: %s", first_answers[i].name, t->report);
    }
    backup_target_close(t);
}

Test(s3, gives_up_after_longer_and_longer_pauses)
{
    struct backup_target *t = open_target("bucket/pre");

    EXPECT_ANSWERS(ERROR("503", "SlowDown"));
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), ERR_IO);
    cr_expect_eq(store.count, 8);
    cr_expect(rested_ms > 3000 && rested_ms < 7000, "%lu ms", rested_ms);
    cr_expect_not_null(strstr(t->report, "503 SlowDown"), "%s", t->report);
    EXPECT_ANSWERS("HTTP/1.1 429 x\r\nRetry-After: 3\r\nConnection: close\r\n\r\n", STORED);
    rested_ms = 0;
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), OK);
    cr_expect_eq(rested_ms, 3000);
    backup_target_close(t);
}

static void stop_soon(uint32_t ms)
{
    rested_ms += ms;
    atomic_store(&stop, rested_ms >= 100);
}

Test(s3, a_pause_ends_with_the_member)
{
    struct backup_target *t = open_target("bucket/pre");

    ((struct target_s3 *)t)->pause = stop_soon;
    EXPECT_ANSWERS("HTTP/1.1 429 x\r\nRetry-After: 10\r\nConnection: close\r\n\r\n");
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), ERR_STOPPED);
    cr_expect_leq(rested_ms, 150);
    backup_target_close(t);
}

/* --- downloads --------------------------------------------------------------------------------------------------------- */

#define CUT "HTTP/1.1 200 OK\r\nETag: \"e1\"\r\nContent-Length: 10\r\nConnection: close\r\n\r\n"

static const struct {
    const char *name, *answers[3];
    err_t err;
} downloads[] = {
    {"cut short, and the rest",
     {CUT "0123", "HTTP/1.1 206 x\r\nContent-Range: bytes 3-9/10\r\nContent-Length: 7\r\n\r\n3456789"},
     OK},
    {"cut short, and all again", {CUT "0123", CUT "0123456789"}, OK},
    {"cut short twice", {CUT "0123", CUT "0123456", CUT "0123456789"}, OK},
    {"another part",
     {CUT "0123", "HTTP/1.1 206 x\r\nContent-Range: bytes 0-5/10\r\nContent-Length: 6\r\n\r\n012345"},
     ERR_IO},
    {"another object by now", {CUT "0123", ERROR("412", "PreconditionFailed")}, ERR_IO},
    {"of unknown length", {PLAIN("0123456789")}, ERR_IO},
    {"in chunks", {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n0123456789\r\n0\r\n\r\n"}, OK},
    {"in chunks without an end",
     {"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\na\r\n0123456789\r\n",
      "HTTP/1.1 206 x\r\nContent-Range: bytes 9-9/10\r\nContent-Length: 1\r\n\r\n9"},
     OK},
    {"not there", {ERROR("404", "NoSuchKey")}, ERR_NOT_FOUND},
    {"no bucket", {ERROR("404", "NoSuchBucket")}, ERR_IO},
    {"a wrong place", {"HTTP/1.1 404 x\r\nConnection: close\r\n\r\n<html>not found</html>"}, ERR_IO},
    {"a login page", {HTML}, ERR_IO},
};

Test(s3, a_download_is_whole_or_an_error)
{
    struct backup_target *t = open_target("bucket/pre");

    for (size_t i = 0; i < ARRAY_LEN(downloads); i++) {
        struct buf got = {0};
        err_t err;
        expect_answers(downloads[i].answers, ARRAY_LEN(downloads[i].answers));
        err = t->ops->get(t, "a", take_bytes, &got);
        cr_expect_eq(err, downloads[i].err, "%s: %s: %s", downloads[i].name, err_text(err), t->report);
        if (err == OK)
            cr_expect(bytes_eq(buf_bytes(&got), BYTES_LIT("0123456789")), "%s", downloads[i].name);
        buf_deinit(&got);
        if (i == 0) {
            cr_expect_not_null(strstr(store.seen[1], "\r\nrange: bytes=3-\r\n"));
            cr_expect_not_null(strstr(store.seen[1], "\r\nif-match: \"e1\"\r\n"));
        }
    }
    backup_target_close(t);
}

/* --- lists --------------------------------------------------------------------------------------------------------------- */

static const struct {
    const char *name, *answer, *say; /* say NULL: it is good */
} lists[] = {
    {"empty", LIST(WHOLE), NULL},
    {"with a namespace and comments",
     PLAIN("\xef\xbb\xbf<s:ListBucketResult a='>'><!-- <x> "
           "--><s:Name/><s:IsTruncated>false</s:IsTruncated></s:ListBucketResult>\n"),
     NULL},
    {"a login page", PLAIN("<html><body>Please log in</body></html>"), "<html>"},
    {"a real web page", PLAIN("<!DOCTYPE html><html><head><meta charset=utf-8></head><br>it's</html>"),
     "bucket listing"},
    {"JSON", PLAIN("{\"error\": 1}"), "bucket listing"},
    {"the list of buckets", PLAIN("<ListAllMyBucketsResult><Buckets></Buckets></ListAllMyBucketsResult>"),
     "<ListAllMyBucketsResult>"},
    {"an error", PLAIN("<Error><Code>InternalError</Code></Error>"), "InternalError"},
    {"nothing", PLAIN(""), "listing is incomplete"},
    {"a part", PLAIN("<ListBucketResult>" WHOLE KEY("pre/a") "<Contents><Key>pr"), "listing is incomplete"},
    {"two documents", LIST(WHOLE) "<a/>", "listing is incomplete"},
    {"silent about the rest", LIST(KEY("pre/a")), "no valid IsTruncated"},
    {"without a way to the rest", LIST("<IsTruncated>true</IsTruncated>" KEY("pre/a")), "no continuation token"},
    {"the same part for ever", LIST("<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"),
     "repeats the same page"},
    {"shorter than it says",
     "HTTP/1.1 200 OK\r\nContent-Length: 9999\r\nConnection: close\r\n\r\n<ListBucketResult>" WHOLE
     "</ListBucketResult>",
     "s3://bucket/: "},
    {"cut by a wrong length",
     "HTTP/1.1 200 OK\r\nContent-Length: 30\r\nConnection: close\r\n\r\n<ListBucketResult>" WHOLE "</ListBucketResult>",
     "listing is incomplete"},
};

Test(s3, only_a_whole_list_of_a_bucket_is_one)
{
    struct backup_target *t = open_target("bucket/pre");
    struct buf names = {0};

    for (size_t i = 0; i < ARRAY_LEN(lists); i++) {
        EXPECT_ANSWERS(lists[i].answer);
        cr_expect_eq(t->ops->list(t, "", gather_name, &names), lists[i].say == NULL ? OK : ERR_IO, "%s", lists[i].name);
        if (lists[i].say != NULL)
            cr_expect_not_null(strstr(t->report, lists[i].say), "%s: %s", lists[i].name, t->report);
    }
    cr_expect_eq(names.len, 0);
    buf_deinit(&names);
    backup_target_close(t);
}

Test(s3, a_list_in_pages_gives_each_name_once)
{
    struct backup_target *t = open_target("bucket/a b+\xc3\xa9&/~100%=");
    struct buf names = {0};

    EXPECT_ANSWERS(
        LIST("<EncodingType>url</EncodingType><IsTruncated>true</IsTruncated>" KEY("a+b%2B%C3%A9%26/%7E100%25%3D/1/x")
                 KEY("other/1/y") "<NextContinuationToken>1/+=&amp;</NextContinuationToken>"),
        ERROR("503", "SlowDown"), PLAIN("<ListBucketResult>" KEY("a b")),
        LIST("<IsTruncated>false</IsTruncated>" KEY("a b+&#233;&amp;/~100%=/1/z")
                 KEY("a b+&#xE9;<![CDATA[&]]>/~100%=/2/z")));
    cr_expect_eq(t->ops->list(t, "1/", gather_name, &names), OK, "%s", t->report);
    cr_expect(text_is(&names, "1/x;1/z;"));
    cr_expect_not_null(strstr(
        store.seen[0], "GET /bucket/?encoding-type=url&list-type=2&prefix=a%20b%2B%C3%A9%26%2F~100%25%3D%2F1%2F HTTP"));
    cr_expect_not_null(strstr(store.seen[3], "?continuation-token=1%2F%2B%3D%26&encoding-type=url&"));
    EXPECT_ANSWERS(STORED);
    cr_expect_eq(backup_target_put_bytes(t, "1/x", BYTES_LIT("")), OK);
    cr_expect_not_null(strstr(store.seen[0], "PUT /bucket/a%20b%2B%C3%A9%26/~100%25%3D/1/x HTTP"));
    backup_target_close(t);
}

static void count_element(void *ctx, const char *path, const char *text)
{
    *(size_t *)ctx += strlen(path) + strlen(text);
}

Test(s3, a_part_of_a_document_is_none)
{
    const char *whole = "<?xml version=\"1.0\"?>\n<!-- a --><a b='>'><c/><d>1&amp;&#x26;</d><![CDATA[<]]></a>";
    struct prng p;
    size_t count = 0;
    char text[128];

    cr_expect_eq(s3_xml_read(bytes_str(whole), count_element, &count), OK);
    for (size_t len = 0; len < strlen(whole); len++)
        cr_expect_eq(s3_xml_read(bytes_of(whole, len), count_element, &count), ERR_MALFORMED, "%zu bytes", len);
    prng_init(&p, 1);
    for (size_t i = 0; i < 20000; i++) { /* whatever comes: nothing is read or written outside */
        err_t err;
        strcpy(text, whole);
        for (size_t n = prng_below(&p, 4) + 1; n > 0; n--)
            text[prng_below(&p, strlen(whole))] = "<>/&;'\"! \0a"[prng_below(&p, 12)];
        err = s3_xml_read(bytes_of(text, strlen(whole)), count_element, &count);
        cr_assert(err == OK || err == ERR_MALFORMED);
    }
}

/* --- another place ------------------------------------------------------------------------------------------------------- */

Test(s3, goes_where_the_bucket_is)
{
    struct backup_target *t = open_target("bucket/pre");
    char elsewhere[256];

    EXPECT_ANSWERS("HTTP/1.1 301 x\r\nx-amz-bucket-region: eu-west-1\r\nConnection: close\r\n\r\n", STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), OK, "%s", t->report);
    cr_expect_not_null(strstr(store.seen[0], "/us-east-1/s3/"));
    cr_expect_not_null(strstr(store.seen[1], "/eu-west-1/s3/"));
    EXPECT_ANSWERS("HTTP/1.1 400 x\r\nConnection: "
                   "close\r\n\r\n<Error><Code>AuthorizationHeaderMalformed</Code><Region>x-1</Region></Error>",
                   STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), OK, "%s", t->report);
    cr_expect_not_null(strstr(store.seen[1], "/x-1/s3/"));
    snprintf(elsewhere, sizeof elsewhere, "HTTP/1.1 307 x\r\nLocation: %s/new/a\r\nConnection: close\r\n\r\n",
             store.url);
    EXPECT_ANSWERS(elsewhere, STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), OK, "%s", t->report);
    cr_expect_eq(strncmp(store.seen[1], "PUT /new/a HTTP", 15), 0);
    cr_expect_eq(strcmp(store.seen[1] + strlen(store.seen[1]) - 5, "hello"), 0);
    EXPECT_ANSWERS(elsewhere);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("hello")), ERR_IO, "for ever");
    cr_expect_eq(store.count, 4);
    backup_target_close(t);
}

/* --- settings -------------------------------------------------------------------------------------------------------------- */

#define KEYS(id) "aws_access_key_id = " id "\naws_secret_access_key = s" id "\n"

static const struct {
    const char *name, *credentials, *config, *profile;
    const char *id, *secret; /* id NULL: an error that says `secret` */
} profiles[] = {
    {"the default", "[other]\n" KEYS("O") "[default]\n" KEYS("D"), "", NULL, "D", "sD"},
    {"a named one", "[default]\n" KEYS("D") "[b]\n" KEYS("B"), "", "b", "B", "sB"},
    {"one with a space", "", "[profile \"my b\"]\n" KEYS("B"), "my b", "B", "sB"},
    {"an absent one", "[default]\n" KEYS("D"), "[b]\n" KEYS("B"), "b", NULL, "AWS_PROFILE is \"b\""},
    {"before the settings", "[default]\n" KEYS("D"), "[default]\n" KEYS("C"), NULL, "D", "sD"},
    {"of the settings", "", "[profile default]\n" KEYS("C"), NULL, "C", "sC"},
    {"with Windows' line ends and a mark",
     "\xef\xbb\xbf[default]\r\naws_access_key_id=D\r\naws_secret_access_key=s/+=\r\n", "", NULL, "D", "s/+="},
    {"with quotes, comments and capitals",
     "# mine\n[ default ] ; it\n  AWS_Access_Key_ID : \"D\" # id\n  aws_secret_access_key\t=\t's#;'\t; secret\n", "",
     NULL, "D", "s#;"},
    {"with the spaces of a web page", "",
     "[profile\u00a0b]\n\u00a0aws_access_key_id\u00a0\u00a0=\u2003B\u200b\n aws_secret_access_key = sB\u00a0# it\n",
     "b", "B", "sB"},
    {"two files with marks", "\ufeff[a]\n" KEYS("A") "\ufeff[default]\n" KEYS("D"), "", NULL, "D", "sD"},
    {"with such a space in Latin-1", "[default]\n" KEYS("D") "region\xa0= garage\n", "", NULL, NULL,
     "credentials, line 4"},
    {"half of it", "[default]\naws_access_key_id = D\n", "", NULL, NULL, "both are required"},
    {"nothing", "[default]\n", "", NULL, NULL, "needs credentials"},
    {"no setting", "[default]\n" KEYS("D") "what\n", "", NULL, NULL, "credentials, line 4"},
    {"before any section", KEYS("D"), "", NULL, NULL, "credentials, line 1"},
    {"a role", "[default]\n" KEYS("D"), "[profile r]\nrole_arn = a\nsource_profile = default\n", "r", NULL, "role_arn"},
    {"a login", "", "[default]\nsso_session = a\n", NULL, NULL, "sso_session"},
    {"a program", "",
     "[default]\ncredential_process = echo '{\"Version\": 1, \"AccessKeyId\": \"P\", \"SecretAccessKey\": \"s\\/\"}'\n",
     NULL, "P", "s/"},
    {"a program that writes escapes, and a name inside another value", "",
     "[default]\ncredential_process = printf %s '{\"Note\": \"AccessKeyId\", \"AccessKeyId\": \"P\", "
     "\"SecretAccessKey\": \"a\\u002Bb\"}'\n",
     NULL, "P", "a+b"},
    {"a program whose JSON is cut off", "",
     "[default]\ncredential_process = echo '{\"AccessKeyId\": \"P\", \"SecretAccessKey\": \"s\", \"SessionTo'\n", NULL,
     NULL, "did not return JSON"},
    {"a program with quotes, as Amazon documents it", "",
     "[default]\ncredential_process = \"printf\" '{\"AccessKeyId\": \"%s\", \"SecretAccessKey\": \"%s\"}' \"a b\" \"c "
     "; d\"\n",
     NULL, "a b", "c ; d"},
    {"a program that closes its output a moment before it ends", "",
     "[default]\ncredential_process = echo '{\"AccessKeyId\": \"P\", \"SecretAccessKey\": \"s\"}'; exec >&-; sleep "
     "0.1\n",
     NULL, "P", "s"},
    {"a program that a signal ends, which a member ignores", "",
     "[default]\ncredential_process = kill -USR1 $$; echo '{\"AccessKeyId\": \"P\", \"SecretAccessKey\": \"s\"}'\n",
     NULL, NULL, "credential_process failed"},
    {"a program that fails", "", "[default]\ncredential_process = exit 3\n", NULL, NULL, "credential_process failed"},
    {"a program that says something else", "", "[default]\ncredential_process = echo hello\n", NULL, NULL,
     "did not return JSON"},
};

/* What opening says, or the first request. */
static err_t find_keys(struct backup_target **t)
{
    struct s3_report why = {report, sizeof report};
    err_t err = target_s3_open("bucket", &(struct backup_access){0}, &stop, report, sizeof report, t);

    return err != OK ? err
                     : s3_credentials_refresh(&((struct target_s3 *)*t)->credentials, &((struct target_s3 *)*t)->http,
                                              a_day_of_2026() / 1000, false, why);
}

Test(s3, reads_the_files_of_amazons_tools)
{
    unsetenv("AWS_ACCESS_KEY_ID");
    signal(SIGUSR1, SIG_IGN);
    for (size_t i = 0; i < ARRAY_LEN(profiles); i++) {
        struct backup_target *t = NULL;
        write_file(".aws/credentials", profiles[i].credentials, strlen(profiles[i].credentials));
        write_file(".aws/config", profiles[i].config, strlen(profiles[i].config));
        setenv("AWS_PROFILE", profiles[i].profile != NULL ? profiles[i].profile : "", 1);
        report[0] = '\0';
        if (find_keys(&t) == OK) {
            const struct s3_credentials *c = &((struct target_s3 *)t)->credentials;
            cr_expect_not_null(profiles[i].id, "%s: no error", profiles[i].name);
            cr_expect_str_eq(c->id, profiles[i].id, "%s", profiles[i].name);
            cr_expect_str_eq(c->secret, profiles[i].secret, "%s", profiles[i].name);
        } else {
            cr_expect(profiles[i].id == NULL && strstr(report, profiles[i].secret) != NULL, "%s: %s", profiles[i].name,
                      report);
        }
        backup_target_close(t);
    }
}

Test(s3, a_program_gives_keys_to_a_host_that_ignores_sigchld)
{
    const char *good = "[default]\ncredential_process = echo '{\"AccessKeyId\": \"P\", \"SecretAccessKey\": \"s\"}'\n";
    const char *failing = "[default]\ncredential_process = exit 3\n";
    struct backup_target *t = NULL;

    unsetenv("AWS_ACCESS_KEY_ID");
    signal(SIGCHLD, SIG_IGN);
    write_file(".aws/config", good, strlen(good));
    cr_assert_eq(find_keys(&t), OK, "%s", report);
    cr_expect_str_eq(((struct target_s3 *)t)->credentials.id, "P");
    backup_target_close(t);
    t = NULL;
    write_file(".aws/config", failing, strlen(failing));
    cr_expect_eq(find_keys(&t), ERR_CONFIG);
    backup_target_close(t);
    signal(SIGCHLD, SIG_DFL); /* the suite's cleanup runs a program */
}

Test(s3, the_settings_in_the_file_of_credentials_win)
{
    const char *credentials = "[default]\n" KEYS("D") "region = garage\nendpoint_url = http://wanted\n";
    const char *config = "[default]\nendpoint_url = http://other\nmax_attempts = 3\n";
    struct s3_settings s;
    char report[512];

    unsetenv("AWS_ENDPOINT_URL");
    unsetenv("AWS_REGION");
    unsetenv("AWS_MAX_ATTEMPTS");
    write_file(".aws/credentials", credentials, strlen(credentials));
    write_file(".aws/config", config, strlen(config));
    cr_assert_eq(s3_settings_read(NULL, &s, (struct s3_report){report, sizeof report}), OK, "%s", report);
    cr_expect_str_eq(s.region, "garage");
    cr_expect_str_eq(s.endpoint, "http://wanted");
    cr_expect_eq(s.attempts, 3);
    s3_settings_deinit(&s);
}

Test(s3, a_file_in_utf_16_is_refused_by_name)
{
    const char *text = "[default]\n" KEYS("D");
    struct s3_profile profile;
    char report[512];
    struct buf wide = {0};

    unsetenv("AWS_ACCESS_KEY_ID");
    buf_append(&wide, "\xff\xfe", 2);
    for (const char *c = text; *c != '\0'; c++)
        buf_append(&wide, (char[]){*c, 0}, 2);
    write_file(".aws/credentials", (char *)wide.data, wide.len);
    buf_deinit(&wide);
    cr_expect_eq(s3_profile_read(NULL, &profile, (struct s3_report){report, sizeof report}), ERR_CONFIG);
    cr_expect_not_null(strstr(report, "UTF-16"), "%s", report);
}

static const struct {
    const char *name, *config, *env[4], *bucket, *url; /* url: or what the error says */
} places[] = {
    {"Amazon's", "", {NULL}, "b", "https://b.s3.us-east-1.amazonaws.com"},
    {"with a dot, which no certificate covers",
     "",
     {"AWS_REGION", "eu-west-1"},
     "b.c",
     "https://s3.eu-west-1.amazonaws.com/b.c"},
    {"in China", "[default]\nregion = cn-north-1\n", {NULL}, "b", "https://b.s3.cn-north-1.amazonaws.com.cn"},
    {"the environment comes first",
     "[default]\nregion = cn-north-1\n",
     {"AWS_DEFAULT_REGION", "eu-west-1"},
     "b",
     "https://b.s3.eu-west-1.amazonaws.com"},
    {"for IPv6",
     "[default]\nuse_dualstack_endpoint = true\n",
     {"AWS_USE_FIPS_ENDPOINT", "true"},
     "b",
     "https://b.s3-fips.dualstack.us-east-1.amazonaws.com"},
    {"by path",
     "[default]\ns3 =\n  addressing_style = path\nregion = eu-west-1\n",
     {NULL},
     "b",
     "https://s3.eu-west-1.amazonaws.com/b"},
    {"another store", "", {"AWS_ENDPOINT_URL", "HTTP://Store:9000/"}, "b", "http://store:9000/b"},
    {"another store by name",
     "[default]\ns3 =\n\taddressing_style = virtual\n",
     {"AWS_ENDPOINT_URL", "http://store:9000/x"},
     "b",
     "http://b.store:9000/x"},
    {"no name before an address",
     "[default]\ns3 =\n  addressing_style = virtual\n",
     {"AWS_ENDPOINT_URL", "http://[::1]:9000"},
     "b",
     "http://[::1]:9000/b"},
    {"for S3 alone", "", {"AWS_ENDPOINT_URL", "http://a", "AWS_ENDPOINT_URL_S3", "http://c"}, "b", "http://c/b"},
    {"of the file", "[default]\nendpoint_url = http://a\n", {NULL}, "b", "http://a/b"},
    {"of the file's services",
     "[default]\nendpoint_url = http://a\nservices = x\n[services x]\nec2 =\n  endpoint_url = http://d\ns3 =\n  "
     "endpoint_url = http://c\n",
     {NULL},
     "b",
     "http://c/b"},
    {"not of the file",
     "[default]\nendpoint_url = http://a\n",
     {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"},
     "b",
     "https://b.s3.us-east-1.amazonaws.com"},
    {"no URL", "", {"AWS_ENDPOINT_URL", "store:9000"}, "b", "not \"store:9000\""},
    {"no region", "", {"AWS_REGION", "a.b/"}, "b", "not \"a.b/\""},
    {"no style", "[default]\ns3 =\n  addressing_style = dns\n", {NULL}, "b", "not \"dns\""},
    {"no number", "", {"AWS_MAX_ATTEMPTS", "0"}, "b", "AWS_MAX_ATTEMPTS"},
    {"no authority", "", {"AWS_CA_BUNDLE", "/nowhere"}, "b", "/nowhere"},
};

Test(s3, finds_the_place_as_amazons_tools_do)
{
    unsetenv("AWS_ENDPOINT_URL");
    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        struct s3_settings s = {0};
        struct buf url = {0};
        write_file(".aws/config", places[i].config, strlen(places[i].config));
        for (size_t v = 0; v < 4 && places[i].env[v] != NULL; v += 2)
            setenv(places[i].env[v], places[i].env[v + 1], 1);
        if (s3_settings_read(NULL, &s, (struct s3_report){report, sizeof report}) == OK) {
            s3_settings_url(&s, places[i].bucket, &url);
            cr_expect(text_is(&url, places[i].url), "%s", places[i].name);
        } else {
            cr_expect_not_null(strstr(report, places[i].url), "%s: %s", places[i].name, report);
        }
        s3_settings_deinit(&s);
        for (size_t v = 0; v < 4 && places[i].env[v] != NULL; v += 2)
            unsetenv(places[i].env[v]);
    }
}

/* --- keys that change -------------------------------------------------------------------------------------------------------- */

Test(s3, takes_new_keys_without_a_restart)
{
    struct backup_target *t;

    unsetenv("AWS_ACCESS_KEY_ID");
    write_file(".aws/credentials", "[default]\n" KEYS("OLD"), strlen("[default]\n" KEYS("OLD")));
    t = open_target("bucket");
    EXPECT_ANSWERS(STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK);
    write_file(".aws/credentials", "", 0); /* it is being written */
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    write_file(".aws/credentials", "[default]\n" KEYS("NEW"), strlen("[default]\n" KEYS("NEW")));
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK);
    cr_expect_not_null(strstr(store.seen[0], "Credential=OLD/"));
    cr_expect_not_null(strstr(store.seen[1], "Credential=OLD/"));
    cr_expect_not_null(strstr(store.seen[2], "Credential=NEW/"));
    backup_target_close(t);
}

Test(s3, asks_for_new_keys_when_the_old_ones_are_refused)
{
    const char *config =
        "[default]\ncredential_process = cd; echo >> n; echo \"{\\\"AccessKeyId\\\": \\\"P$(wc -l < n)\\\", "
        "\\\"SecretAccessKey\\\": \\\"s\\\", \\\"Expiration\\\": \\\"2026-01-01T14:00:00+01:00\\\"}\"\n";
    struct backup_target *t;

    unsetenv("AWS_ACCESS_KEY_ID");
    write_file(".aws/config", config, strlen(config));
    t = open_target("bucket");
    EXPECT_ANSWERS(STORED, ERROR("400", "ExpiredToken"), STORED, ERROR("403", "AccessDenied"), STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_assert_eq(store.count, 3);
    cr_expect_not_null(strstr(store.seen[0], "Credential=P1/"), "those at hand are good for an hour");
    cr_expect_not_null(strstr(store.seen[2], "Credential=P2/"));
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_expect_not_null(strstr(store.seen[4], "Credential=P3/"), "some stores say nothing else about old keys");
    EXPECT_ANSWERS(ERROR("403", "AccessDenied"));
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), ERR_DENIED);
    cr_expect_eq(store.count, 2);
    backup_target_close(t);
}

#define GIVEN                                                                                                          \
    "{\"AccessKeyId\":\"C\",\"SecretAccessKey\":\"s\",\"Token\":\"t\",\"Expiration\":\"2026-01-01T12:04:00Z\"}"

Test(s3, gets_keys_from_the_containers_server)
{
    struct backup_target *t;
    char path[64];

    unsetenv("AWS_ACCESS_KEY_ID");
    snprintf(path, sizeof path, "%s/token", home);
    write_file("token", "let me in\n", 10);
    setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path, 1);
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", store.url, 1);
    EXPECT_ANSWERS("HTTP/1.1 503 x\r\nConnection: close\r\n\r\n", PLAIN(GIVEN), STORED, PLAIN(GIVEN), STORED);
    t = open_target("bucket");
    cr_expect_eq(store.count, 0, "a start does not wait for it");
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_assert_eq(store.count, 5, "those that expire in a moment are renewed before");
    cr_expect_not_null(strstr(store.seen[1], "\r\nauthorization: let me in\r\n"));
    cr_expect_not_null(strstr(store.seen[2], "\r\nx-amz-security-token: t\r\n"));
    EXPECT_ANSWERS("HTTP/1.1 403 x\r\nConnection: close\r\n\r\n");
    ((struct target_s3 *)t)->credentials.expire_s = 1;
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), ERR_IO);
    cr_expect_eq(store.count, 1);
    setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://192.0.2.1/", 1);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), ERR_IO);
    cr_expect_not_null(strstr(t->report, "must be an https://"), "%s", t->report);
    backup_target_close(t);
}

#define ROLE_KEYS                                                                                                      \
    PLAIN("<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"                          \
          "<SessionToken>t/=</SessionToken><SecretAccessKey>s</SecretAccessKey><Expiration>2026-01-01T13:00:00Z"       \
          "</Expiration><AccessKeyId>ROLE</AccessKeyId></Credentials></AssumeRoleWithWebIdentityResult>"               \
          "</AssumeRoleWithWebIdentityResponse>")

Test(s3, takes_on_the_role_of_a_pod)
{
    const char *form =
        "\r\n\r\nAction=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=arn%3Aaws%3Aiam%3A%3A1%3Arole%2Fb"
        "&RoleSessionName=orlop&WebIdentityToken=a.b-c";
    struct backup_target *t;
    char path[64];

    unsetenv("AWS_ACCESS_KEY_ID");
    snprintf(path, sizeof path, "%s/token", home);
    write_file("token", "a.b-c", 5);
    setenv("AWS_WEB_IDENTITY_TOKEN_FILE", path, 1);
    setenv("AWS_ROLE_ARN", "arn:aws:iam::1:role/b", 1);
    setenv("AWS_ENDPOINT_URL_STS", store.url, 1);
    t = open_target("bucket");
    EXPECT_ANSWERS(ROLE_KEYS, STORED);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), OK, "%s", t->report);
    cr_assert_eq(store.count, 3);
    cr_expect_eq(strncmp(store.seen[0], "POST / HTTP", 11), 0);
    cr_expect_not_null(strstr(store.seen[0], form), "%s", store.seen[0]);
    cr_expect_not_null(strstr(store.seen[1], "Credential=ROLE/"));
    cr_expect_not_null(strstr(store.seen[2], "x-amz-security-token: t/=\r\n"));
    ((struct target_s3 *)t)->credentials.expire_s = 1;
    EXPECT_ANSWERS("HTTP/1.1 403 x\r\nConnection: close\r\n\r\n"
                   "<ErrorResponse><Error><Message>Not this one</Message></Error></ErrorResponse>");
    cr_expect_eq(backup_target_put_bytes(t, "a", BYTES_LIT("")), ERR_IO);
    cr_expect_not_null(strstr(t->report, "403 Not this one"), "%s", t->report);
    backup_target_close(t);
}
