#include "server/dashboard/report.h"

#include <cjson/cJSON.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/err.h"

#define NUMBER_MAX 9007199254740992.0 /* 2^53: a double holds every integer up to here */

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
            buf_printf(out, ",\"%s\":%" PRId64, fields[i].name, value);
    }
}

/* As integers, in thousandths: the decimal point depends on the locale of an embedding program. */
static void encode_floats(const char *name, const float *values, size_t count, struct buf *out)
{
    buf_printf(out, ",\"%s\":[", name);
    for (size_t i = 0; i < count; i++)
        buf_printf(out, "%s%" PRId64, i == 0 ? "" : ",", values[i] < 0 ? -1 : (int64_t)((double)values[i] * 1000));
    buf_append_byte(out, ']');
}

void report_encode(const struct report *r, struct buf *out)
{
    buf_printf(out, "{\"version\":\"%s\"", r->version);
    encode_fields(r, report_fields, ARRAY_LEN(report_fields), out);
    if (r->has_sample) {
        encode_floats("per_1000_s", r->sample.per_second, HOUR_COUNTERS, out);
        encode_floats("p50_us", r->sample.median_ms, HOUR_TIMES, out);
        encode_floats("p99_us", r->sample.slowest_ms, HOUR_TIMES, out);
    }
    buf_append_str(out, ",\"links\":[");
    for (size_t i = 0; i < r->link_count; i++) {
        buf_printf(out, "%s{\"id\":\"%" PRIx64 "\"", i == 0 ? "" : ",", r->links[i].id);
        encode_fields(&r->links[i], link_fields, ARRAY_LEN(link_fields), out);
        buf_append_byte(out, '}');
    }
    buf_append_str(out, "]}");
}

/* --- decoding --------------------------------------------------------------------------------- */

static int64_t number_of(const cJSON *item)
{
    const bool is_valid = cJSON_IsNumber(item) && item->valuedouble >= 0 && item->valuedouble <= NUMBER_MAX;

    return is_valid ? (int64_t)item->valuedouble : REPORT_UNKNOWN;
}

static void decode_fields(const cJSON *json, const struct field *fields, size_t count, void *object)
{
    for (size_t i = 0; i < count; i++) {
        const int64_t value = number_of(cJSON_GetObjectItemCaseSensitive(json, fields[i].name));

        memcpy((char *)object + fields[i].offset, &value, sizeof value);
    }
}

static bool decode_floats(const cJSON *json, const char *name, float *values, size_t count)
{
    const cJSON *list = cJSON_GetObjectItemCaseSensitive(json, name);

    for (size_t i = 0; i < count; i++) {
        const int64_t value = number_of(cJSON_GetArrayItem(list, (int)i));

        values[i] = value == REPORT_UNKNOWN ? -1 : (float)((double)value / 1000);
    }
    return cJSON_IsArray(list);
}

static bool decode_version(const cJSON *json, const char *name, char out[REPORT_VERSION_BYTES])
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(json, name));
    const size_t len = text == NULL ? 0 : strlen(text);

    if (len == 0 || len >= REPORT_VERSION_BYTES || strspn(text, "0123456789abcdefghijklmnopqrstuvwxyz.+-~") != len)
        return false;
    memcpy(out, text, len + 1);
    return true;
}

static void decode_links(const cJSON *list, struct report *out)
{
    out->link_count = 0;
    for (const cJSON *item = list == NULL ? NULL : list->child; item != NULL; item = item->next) {
        const char *id = cJSON_GetStringValue(cJSON_GetObjectItemCaseSensitive(item, "id"));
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
    cJSON *root = cJSON_ParseWithLength((const char *)json.data, json.len);
    const bool is_report = decode_version(root, "version", out->version);

    if (is_report) {
        decode_fields(root, report_fields, ARRAY_LEN(report_fields), out);
        out->has_sample = decode_floats(root, "per_1000_s", out->sample.per_second, HOUR_COUNTERS) &&
                          decode_floats(root, "p50_us", out->sample.median_ms, HOUR_TIMES) &&
                          decode_floats(root, "p99_us", out->sample.slowest_ms, HOUR_TIMES);
        decode_links(cJSON_GetObjectItemCaseSensitive(root, "links"), out);
    }
    cJSON_Delete(root);
    return is_report;
}

bool report_decode_etcd_version(struct bytes json, char out[REPORT_VERSION_BYTES])
{
    cJSON *root = cJSON_ParseWithLength((const char *)json.data, json.len);
    const bool found = decode_version(root, "etcdserver", out);

    cJSON_Delete(root);
    return found;
}
