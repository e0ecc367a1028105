#include "server/dashboard/report.h"

#include <stdlib.h>

#include "base/err.h"
#include "base/json/read.h"
#include "base/json/write.h"

#define NUMBER_MAX (INT64_C(1) << 53) /* the page's JavaScript holds every integer up to here */

struct field {
    const char *name;
    size_t offset; /* of an int64_t */
};
#define FIELD(type, name)                                                                                              \
    {                                                                                                                  \
#name, offsetof(struct type, name)                                                                             \
    }

static const struct field report_fields[] = {
    FIELD(report, uptime_s),        FIELD(report, memory_bytes),
    FIELD(report, has_leader),      FIELD(report, is_leader),
    FIELD(report, db_bytes),        FIELD(report, quota_bytes),
    FIELD(report, disk_free_bytes), FIELD(report, disk_full),
    FIELD(report, watchers),        FIELD(report, slow_watchers),
    FIELD(report, has_backup),      FIELD(report, backup_age_s),
    FIELD(report, backup_failing),  FIELD(report, backup_verified_unix_s),
};
static const struct field link_fields[] = {
    FIELD(report_link, connected),
    FIELD(report_link, silent_s),
    FIELD(report_link, lag),
    FIELD(report_link, data),
};

const struct report_link *report_link(const struct report *r, uint64_t id)
{
    for (size_t i = 0; i < r->link_count; i++)
        if (r->links[i].id == id)
            return &r->links[i];
    return NULL;
}

/* --- encoding --------------------------------------------------------------------------------- */

static void encode_fields(const void *object, const struct field *fields, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) {
        int64_t value;

        memcpy(&value, (const char *)object + fields[i].offset, sizeof value);
        if (value != REPORT_UNKNOWN)
            json_write_int(out, fields[i].name, value);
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

void report_encode(const struct report *r, struct buf *out)
{
    json_begin_object(out, NULL);
    json_write_text(out, "version", r->version);
    encode_fields(r, report_fields, ARRAY_LEN(report_fields), out);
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
    for (size_t i = 0; i < count; i++) {
        const int64_t value = number_of(json_get(json, fields[i].name));

        memcpy((char *)object + fields[i].offset, &value, sizeof value);
    }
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
        if (link->data < REPORT_DATA_VERIFIED || link->data > REPORT_DATA_DIFFERENT)
            link->data = REPORT_DATA_UNKNOWN;
    }
}

bool report_decode(struct bytes json, struct report *out)
{
    struct json_object *root = json_read(json);
    const bool is_report = decode_version(root, "version", out->version);

    if (is_report) {
        decode_fields(root, report_fields, ARRAY_LEN(report_fields), out);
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
