#include "admin/health/report.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/conditions/catalogue.h"
#include "base/err.h"
#include "base/json/read.h"
#include "base/json/write.h"

#define NUMBER_MAX (INT64_C(1) << 53) /* the page's JavaScript holds every integer up to here */

struct field {
    const char *name;
    size_t offset;
    size_t text_bytes; /* 0: it is an int64_t */
};
/* clang-format off */
#define NUMBER_IN(type, name) {#name, offsetof(struct type, name), 0}
#define TEXT_IN(type, name) {#name, offsetof(struct type, name), sizeof((struct type *)NULL)->name}
static const struct field report_fields[] = {
#define NUMBER(name) NUMBER_IN(report, name),
#define TEXT(name, size) TEXT_IN(report, name),
#define RECENT(name) NUMBER(name.count) NUMBER(name.age_s)
#define REVOKED(name) NUMBER(name.count) NUMBER(name.hash)
#include "admin/health/report_facts.inc"
    NUMBER_IN(report, kept.more), NUMBER_IN(report, kept.more_bytes),
};
static const struct field link_fields[] = {
    NUMBER_IN(report_link, connected), NUMBER_IN(report_link, silent_s), NUMBER_IN(report_link, lag),
    NUMBER_IN(report_link, data), NUMBER_IN(report_link, unconfirmed),
};
static const struct field proof_fields[] = {
    NUMBER_IN(report_proof, age_ms), NUMBER_IN(report_proof, took_ms), TEXT_IN(report_proof, error),
};
/* clang-format on */

const char *const report_own_proof_names[] = {"writes", "reads", "leases", "calls"};
const char *const report_link_proof_names[] = {"messages", "dial"};
const char *const report_certificate_flags[] = {"cert-file", "trusted-ca-file", "peer-cert-file",
                                                "peer-client-cert-file", "peer-trusted-ca-file"};

const struct report_link *report_link(const struct report *r, uint64_t id)
{
    for (size_t i = 0; r != NULL && i < r->link_count; i++)
        if (r->links[i].id == id)
            return &r->links[i];
    return NULL;
}

void report_add_kept(struct report_kept *list, enum report_kept_kind kind, const char *path, int64_t bytes)
{
    if (list->count == REPORT_KEPT_MAX || strlen(path) >= REPORT_PATH_BYTES) {
        list->more++;
        list->more_bytes += bytes > 0 && list->more_bytes < NUMBER_MAX ? bytes : 0;
        return;
    }
    list->items[list->count] = (struct report_kept_item){.kind = kind, .bytes = bytes};
    memcpy(list->items[list->count++].path, path, strlen(path) + 1);
}

/* --- encoding --------------------------------------------------------------------------------- */

static void encode_text(const char *name, const char *text, struct buf *out)
{
    if (text[0] != '\0')
        json_write_styled(out, name, bytes_str(text), JSON_STYLE_LOG);
}

static void encode_number(const char *name, const void *field, struct buf *out)
{
    int64_t value;

    memcpy(&value, field, sizeof value);
    if (value != REPORT_UNKNOWN)
        json_write_int(out, name, value);
}

static void encode_fields(const void *object, const struct field *fields, size_t count, struct buf *out)
{
    for (const struct field *f = fields; f < fields + count; f++) {
        if (f->text_bytes != 0)
            encode_text(f->name, (const char *)object + f->offset, out);
        else
            encode_number(f->name, (const char *)object + f->offset, out);
    }
}

/* As integers, in thousandths: the decimal point depends on the locale of an embedding program. */
static void encode_floats(const char *name, const float *values, size_t count, struct buf *out)
{
    json_begin_array(out, name);
    for (size_t i = 0; i < count; i++)
        json_write_int(out, NULL, values[i] < 0 ? -1 : (int64_t)((double)values[i] * 1000));
    json_end_array(out);
}

static void encode_proofs(const struct report_proof *proofs, const char *const *names, size_t count, struct buf *out)
{
    json_begin_object(out, "proofs");
    for (size_t i = 0; i < count; i++) {
        json_begin_object(out, names[i]);
        encode_fields(&proofs[i], proof_fields, ARRAY_LEN(proof_fields), out);
        json_end_object(out);
    }
    json_end_object(out);
}

static void encode_certificates(const char *name, const int64_t values[REPORT_CERTIFICATES], struct buf *out)
{
    json_begin_object(out, name);
    for (size_t i = 0; i < REPORT_CERTIFICATES; i++)
        if (values[i] != REPORT_UNKNOWN)
            json_write_int(out, report_certificate_flags[i], values[i]);
    json_end_object(out);
}

static void encode_kept(const struct report_kept *list, struct buf *out)
{
    json_begin_array(out, "kept");
    for (const struct report_kept_item *item = list->items; item < list->items + list->count; item++) {
        json_begin_object(out, NULL);
        json_write_int(out, "kind", item->kind);
        json_write_int(out, "bytes", item->bytes);
        encode_text("path", item->path, out);
        json_end_object(out);
    }
    json_end_array(out);
}

void report_encode(const struct report *r, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_text(out, "version", r->version);
    json_write_hex(out, "member_id", r->member_id);
    encode_fields(r, report_fields, ARRAY_LEN(report_fields), out);
    encode_kept(&r->kept, out);
    encode_proofs(r->proofs, report_own_proof_names, REPORT_OWN_PROOFS, out);
    encode_certificates("certificate_left_s", r->certificate_left_s, out);
    encode_certificates("certificate_lifetime_s", r->certificate_lifetime_s, out);
    if (r->has_sample) {
        encode_floats("per_1000_s", r->sample.per_second, HOUR_COUNTERS, out);
        encode_floats("p50_us", r->sample.median_ms, HOUR_TIMES, out);
        encode_floats("p99_us", r->sample.slowest_ms, HOUR_TIMES, out);
    }
    json_begin_array(out, "links");
    for (size_t i = 0; i < r->link_count; i++) {
        json_begin_object(out, NULL);
        json_write_hex(out, "id", r->links[i].id);
        encode_fields(&r->links[i], link_fields, ARRAY_LEN(link_fields), out);
        encode_proofs(r->links[i].proofs, report_link_proof_names, REPORT_LINK_PROOFS, out);
        json_end_object(out);
    }
    json_end_array(out);
    json_end_object(out);
}

/* --- decoding --------------------------------------------------------------------------------- */

static int64_t number_of(const struct json_object *item)
{
    int64_t value;

    return json_as_int(item, &value) && value >= 0 && value <= NUMBER_MAX ? value : REPORT_UNKNOWN;
}

static void decode_fields(const struct json_object *json, const struct field *fields, size_t count, void *object)
{
    for (const struct field *f = fields; f < fields + count; f++) {
        const struct json_object *item = json_get(json, f->name);
        const int64_t number = number_of(item);

        if (f->text_bytes != 0)
            snprintf((char *)object + f->offset, f->text_bytes, "%s", json_as_text(item) ?: "");
        else
            memcpy((char *)object + f->offset, &number, sizeof number);
    }
}

static void decode_proofs(const struct json_object *json, const char *const *names, size_t count,
                          struct report_proof *out)
{
    for (size_t i = 0; i < count; i++) {
        const struct json_object *proof = json_get(json_get(json, "proofs"), names[i]);

        decode_fields(proof, proof_fields, ARRAY_LEN(proof_fields), &out[i]);
    }
}

static void decode_certificates(const struct json_object *json, struct report *out)
{
    for (size_t i = 0; i < REPORT_CERTIFICATES; i++) {
        const char *flag = report_certificate_flags[i];

        out->certificate_left_s[i] = number_of(json_get(json_get(json, "certificate_left_s"), flag));
        out->certificate_lifetime_s[i] = number_of(json_get(json_get(json, "certificate_lifetime_s"), flag));
    }
}

void report_init(struct report *r)
{
    *r = (struct report){0};
    decode_certificates(NULL, r);
    decode_fields(NULL, report_fields, ARRAY_LEN(report_fields), r);
    r->kept.more = r->kept.more_bytes = 0;
}

static bool decode_floats(const struct json_object *json, const char *name, float *values, size_t count)
{
    const struct json_object *list = json_get(json, name);

    for (size_t i = 0; i < count; i++) {
        const int64_t value = number_of(json_at(list, i));

        values[i] = value == REPORT_UNKNOWN ? -1 : (float)((double)value / 1000);
    }
    return json_is_array(list);
}

static bool decode_version(const struct json_object *json, const char *name, char out[REPORT_VERSION_BYTES])
{
    const char *text = json_as_text(json_get(json, name));
    const size_t len = text == NULL ? 0 : strlen(text);

    if (len == 0 || len >= REPORT_VERSION_BYTES || strspn(text, "0123456789abcdefghijklmnopqrstuvwxyz.+-~") != len)
        return false;
    memcpy(out, text, len + 1);
    return true;
}

static void decode_links(const struct json_object *list, struct report *out)
{
    out->link_count = 0;
    for (size_t i = 0; i < json_count(list); i++) {
        const struct json_object *item = json_at(list, i);
        const char *id = json_as_text(json_get(item, "id"));
        struct report_link *link;

        if (id == NULL || out->link_count == REPORT_LINKS_MAX)
            continue;
        link = &out->links[out->link_count++];
        link->id = strtoull(id, NULL, 16);
        decode_fields(item, link_fields, ARRAY_LEN(link_fields), link);
        decode_proofs(item, report_link_proof_names, REPORT_LINK_PROOFS, link->proofs);
        if (link->data < REPORT_DATA_VERIFIED || link->data > REPORT_DATA_DIFFERENT)
            link->data = REPORT_DATA_UNKNOWN;
    }
}

static void decode_kept(const struct json_object *list, struct report_kept *out)
{
    out->count = 0;
    if (out->more < 0 || out->more_bytes < 0)
        out->more = out->more_bytes = 0;
    for (size_t i = 0; i < json_count(list); i++) {
        const struct json_object *item = json_at(list, i);
        const char *path = json_as_text(json_get(item, "path"));
        const int64_t kind = number_of(json_get(item, "kind"));

        if (path != NULL)
            report_add_kept(out,
                            kind >= 0 && kind <= REPORT_KEPT_RESTORED ? (enum report_kept_kind)kind : REPORT_KEPT_OTHER,
                            path, number_of(json_get(item, "bytes")));
    }
}

bool report_decode(struct bytes json, struct report *out)
{
    struct json_object *root = json_read(json);
    const bool is_report = decode_version(root, "version", out->version);

    if (is_report) {
        decode_fields(root, report_fields, ARRAY_LEN(report_fields), out);
        decode_kept(json_get(root, "kept"), &out->kept);
        out->member_id = strtoull(json_as_text(json_get(root, "member_id")) ?: "", NULL, 16);
        decode_proofs(root, report_own_proof_names, REPORT_OWN_PROOFS, out->proofs);
        decode_certificates(root, out);
        out->has_sample = decode_floats(root, "per_1000_s", out->sample.per_second, HOUR_COUNTERS) &&
                          decode_floats(root, "p50_us", out->sample.median_ms, HOUR_TIMES) &&
                          decode_floats(root, "p99_us", out->sample.slowest_ms, HOUR_TIMES);
        decode_links(json_get(root, "links"), out);
    }
    json_read_free(root);
    return is_report;
}

bool report_decode_etcd_version(struct bytes json, char out[REPORT_VERSION_BYTES])
{
    struct json_object *root = json_read(json);
    const bool found = decode_version(root, "etcdserver", out);

    json_read_free(root);
    return found;
}
