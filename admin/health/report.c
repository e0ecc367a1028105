#include "admin/health/report.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/err.h"
#include "base/json/read.h"
#include "base/json/write.h"

#define NUMBER_MAX (INT64_C(1) << 53) /* the page's JavaScript holds every integer up to here */

struct field {
    const char *name;
    size_t offset; /* of an int64_t */
};
/* clang-format off */
#define R(name) {#name, offsetof(struct report, name)}
#define L(name) {#name, offsetof(struct report_link, name)}
static const struct field report_fields[] = {
    R(uptime_s), R(memory_bytes), R(open_files), R(open_files_max), R(has_leader), R(is_leader), R(db_bytes),
    R(quota_bytes), R(disk_free_bytes), R(disk_full), R(disk_hangs), R(fsync_p99_us), R(wal_disk_free_bytes),
    R(watchers), R(slow_watchers), R(other_history_peers), R(has_backup), R(backup_age_s), R(backup_failing),
    R(backup_verified_unix_s), R(backup_shares_disk), R(backup_missing), R(unsafe_no_fsync), R(debug_logging),
    R(force_new_cluster), R(force_names_nobody), R(auto_join), R(auto_restore), R(token_hash), R(split_members),
    R(peer_port_admits_clients), R(auth_enabled),
    R(urls_pending), R(has_witness), R(one_copy), R(lacks_writes),
};
static const struct field link_fields[] = {L(connected), L(silent_s), L(lag), L(data)};
/* clang-format on */

const struct report_link *report_link(const struct report *r, uint64_t id)
{
    for (size_t i = 0; r != NULL && i < r->link_count; i++)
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
    if (r->backup_reason[0] != '\0')
        json_write_styled(out, "backup_reason", bytes_str(r->backup_reason), JSON_STYLE_LOG);
    if (r->witness_problem[0] != '\0')
        json_write_styled(out, "witness_problem", bytes_str(r->witness_problem), JSON_STYLE_LOG);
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

void report_init(struct report *r)
{
    *r = (struct report){0};
    decode_fields(NULL, report_fields, ARRAY_LEN(report_fields), r);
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
        snprintf(out->backup_reason, sizeof out->backup_reason, "%s",
                 json_as_text(json_get(root, "backup_reason")) ?: "");
        snprintf(out->witness_problem, sizeof out->witness_problem, "%s",
                 json_as_text(json_get(root, "witness_problem")) ?: "");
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
