/* s3_private -- what the files of the S3 client share. target_s3.c is where to begin: it has the
 * operations, and one exchange by libcurl for the others.
 *
 *   s3_settings.c     the files ~/.aws/credentials and ~/.aws/config; where the bucket is and how it is asked: read once
 *   s3_credentials.c  the keys, which may change at any time: read for each request
 *   s3_instance.c     the keys of an EC2 instance's role
 *   s3_sign.c         signature version 4
 *   s3_request.c      a request: signed, judged, repeated
 *   s3_list.c         the store's documents; the names in a bucket */
#ifndef ORLOP_SERVER_BACKUP_S3_PRIVATE_H
#define ORLOP_SERVER_BACKUP_S3_PRIVATE_H

#include "base/encoding/text.h"
#include "base/os/libcurl.h"
#include "base/prng.h"
#include "server/backup/target.h"

struct s3_report { /* why something fails, for people; borrowed */
    char *text;
    size_t size;
};

/* Writes the reason and returns `err`. */
err_t s3_fail(struct s3_report r, err_t err, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* --- s3_settings.c: the files ------------------------------------------------------------------------------------ */

struct s3_profile { /* one of the sections that AWS_PROFILE chooses from, in both files */
    char *name, *credentials_path, *config_path;
    struct buf credentials, config; /* all sections: section, name, value, each with its NUL */
    /* why a file could not be read; "": it could, or is not there */
    char unread[256];
    char *const *variables; /* as for s3_variable() */
};

/* ERR_CONFIG: a file is malformed, or the named profile is in neither. */
MUST_CHECK err_t s3_profile_read(char *const *variables, struct s3_profile *out, struct s3_report report);
void s3_profile_deinit(struct s3_profile *p);
/* Settings inside of another one are "s3.addressing_style". Borrowed; NULL: not there. */
/* of the file of credentials */
const char *s3_profile_credential(const struct s3_profile *p, const char *name);
/* of the other one */
const char *s3_profile_config(const struct s3_profile *p, const char *name);
/* of either; as in Amazon's tools, the file of credentials wins */
const char *s3_profile_setting(const struct s3_profile *p, const char *name);
/* of its section "services" */
const char *s3_profile_service(const struct s3_profile *p, const char *name);
/* What the environment and the profile say about "s3" or "sts". The endpoint is NULL for Amazon's
 * own. */
const char *s3_profile_endpoint(const struct s3_profile *p, const char *service);
const char *s3_profile_region(const struct s3_profile *p);
bool s3_is_region(const char *text);
void s3_amazon_url(const char *service, const char *region, struct buf *out);

/* --- s3_settings.c: what they and the environment say ------------------------------------------------------------ */

enum s3_style {
    S3_STYLE_AUTO,
    S3_STYLE_PATH,
    S3_STYLE_VIRTUAL
}; /* where the bucket stands: in the path, or in the host */

struct s3_settings {
    char *region;
    /* scheme and host, maybe a port and a path, no '/' at the end; NULL: Amazon's, of the region */
    char *endpoint;
    char *ca_file; /* NULL: those that the system trusts */
    enum s3_style style;
    bool dual_stack, fips;
    bool checksums; /* send them also where S3 does not ask for them */
    uint32_t attempts;
};

/* A variable of the environment; an empty one counts as none. */
const char *s3_env(const char *name);
/* The same, unless it is among `variables`: NULL, or a list of NAME=VALUE that ends with NULL. */
const char *s3_variable(char *const *variables, const char *name);
MUST_CHECK err_t s3_settings_read(char *const *variables, struct s3_settings *out, struct s3_report report);
void s3_settings_deinit(struct s3_settings *s);
/* Of a bucket, without '/' at the end. */
void s3_settings_url(const struct s3_settings *s, const char *bucket, struct buf *out);

/* --- target_s3.c: one exchange ----------------------------------------------------------------------------------- */

struct s3_http {
    struct libcurl curl;
    CURL *handle;
    const atomic_bool *stop;
    const char *ca_file; /* borrowed; NULL: the system's */
    bool has_connected;  /* set whenever it needs a new connection */
};

enum { S3_HEADERS_MAX = 10, S3_HEADER_BYTES = 256, S3_ANSWER_BYTES_MAX = 8 << 20 /* a page of 1000 names */ };

struct s3_header {
    const char *name; /* lower case */
    const char *value;
};

struct s3_exchange {
    const char *method, *url; /* the URL is sent as it is */
    struct s3_header headers[S3_HEADERS_MAX];
    size_t header_count;
    const struct backup_source *source; /* PUT: the body */
    bool direct;                        /* by no proxy */
    /* For the bytes of a good answer (2xx); NULL: they go into `answer`, as those of any other
     * do. */
    err_t (*take)(void *ctx, struct bytes part);
    void *ctx;

    /* The answer. */
    long status;       /* 0: none */
    char trouble[256]; /* what libcurl says; "": nothing */
    bool final;        /* trouble that stays */
    err_t err;         /* of `take`, or of reading the source */
    struct buf answer; /* ends with a NUL that does not count */
    char region[64], location[1024], type[64], etag[S3_HEADER_BYTES], date[64], range[64];
    bool has_version;
    bool has_end;    /* it says how long it is */
    uint32_t wait_s; /* Retry-After */
};

/* False, with what is missing: there is no libcurl. */
MUST_CHECK err_t s3_http_open(struct s3_http *h, const atomic_bool *stop, struct s3_report report);
void s3_http_close(struct s3_http *h);
/* borrows both */
void s3_exchange_header(struct s3_exchange *x, const char *name, const char *value);
/* One request and its answer; what it comes to is in `x`. */
void s3_exchange_run(struct s3_http *h, struct s3_exchange *x);
void s3_exchange_deinit(struct s3_exchange *x);

/* --- s3_credentials.c -------------------------------------------------------------------------------------------- */

struct s3_credentials {
    char *id, *secret, *token; /* token: "" without one */
    /* by a program or from a server: kept until they expire or are refused */
    bool fetched;
    bool of_instance;       /* they come from the EC2 instance's role only */
    uint64_t expire_s;      /* unix time; 0: they do not say */
    uint32_t changes;       /* how often there were others */
    char *const *variables; /* as for s3_variable(); borrowed */
};

/* Reads what is there now. `refused`: the store does not take those at hand any more. When there is
 * nothing good just now, those at hand stay: files are replaced while they are read. `http` NULL:
 * only looks whether there are any, and asks no program or server. ERR_CONFIG: there are none.
 * ERR_IO: who gives them cannot do so just now. */
MUST_CHECK err_t s3_credentials_refresh(struct s3_credentials *c, struct s3_http *http, uint64_t now_s, bool refused,
                                        struct s3_report report);
void s3_credentials_deinit(struct s3_credentials *c);

/* --- s3_instance.c ----------------------------------------------------------------------------------------------- */

/* Checks the settings, and sends nothing. */
MUST_CHECK err_t s3_instance_check(struct s3_report report);
/* Appends the role's credentials as JSON, with a NUL. ERR_IO: another attempt may succeed. */
MUST_CHECK err_t s3_instance_fetch(struct s3_http *http, struct buf *json, struct s3_report report);

/* --- s3_sign.c --------------------------------------------------------------------------------------------------- */

#define S3_EMPTY_SHA256 "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"
enum { S3_TIME_BYTES = 17, S3_SIGNATURE_BYTES = 65 };

struct s3_to_sign {
    const char *method, *path, *query; /* encoded, the query in order */
    const struct s3_header *headers;   /* in order of their names */
    size_t header_count;
    const char *hash;   /* of the body, in hex */
    const char *time;   /* as s3_time() writes it */
    const char *region; /* the service is s3 */
};

void s3_time(uint64_t unix_s, char out[S3_TIME_BYTES]);
/* The value of the header "authorization". */
void s3_sign(const struct s3_to_sign *q, const char *id, const char *secret, struct buf *out);
/* As a path or a query wants it; '/' stays in a path. */
void s3_encode(struct buf *out, const char *text, bool is_path);
/* With its NUL: 4 characters for every 3 bytes that are begun. */
void s3_base64(struct bytes in, char *out);

/* --- s3_list.c --------------------------------------------------------------------------------------------------- */

/* Gives every element without others inside, in order: its path ("ListBucketResult/Contents/Key")
 * and its text. ERR_MALFORMED: this is no XML, or only a part of it. */
MUST_CHECK err_t s3_xml_read(struct bytes document, void (*each)(void *ctx, const char *path, const char *text),
                             void *ctx);

/* --- s3_request.c ------------------------------------------------------------------------------------------------ */

struct target_s3 {
    struct backup_target base;
    struct s3_http http;
    struct s3_settings settings;
    struct s3_credentials credentials;
    char *bucket, *prefix; /* prefix: "" or "a/b/" */
    struct arena arena;    /* of the variables */
    struct prng jitter;
    uint64_t (*now_ms)(void); /* unix time */
    void (*pause)(uint32_t ms);
};

struct s3_request {
    const char *method, *key; /* key "": the bucket */
    const char *query;        /* encoded, in order; "": none */
    const struct backup_source *source;
    /* the bytes of an object, each once, also after a repetition */
    err_t (*take)(void *ctx, struct bytes part);
    /* Any other good answer. ERR_MALFORMED: only a part of it, which is worth another try. */
    err_t (*read)(void *ctx, struct bytes answer, struct s3_report report);
    void *ctx;
};

/* ERR_NOT_FOUND: there is no such object. ERR_DENIED: this change is forbidden. ERR_STOPPED. base.report says what
 * to do. */
MUST_CHECK err_t s3_request_run(struct target_s3 *s, const struct s3_request *q);

MUST_CHECK err_t s3_list(struct target_s3 *s, const char *prefix, void (*each)(void *ctx, const char *name), void *ctx);
/* Appends the query that reads the object as of base.versions_unix_ms. ERR_NOT_FOUND. */
MUST_CHECK err_t s3_version_query(struct target_s3 *s, const char *name, struct buf *out);

#endif
