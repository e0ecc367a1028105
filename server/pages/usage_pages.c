#include "server/pages/usage_pages.h"

#include <inttypes.h>
#include <stddef.h>

#include "base/json/write.h"
#include "server/metrics/metrics.h"
#include "server/metrics/metrics_text.h"
#include "server/net/codec/grpc_text.h"

/* This cannot collide with a prefix, which is empty or ends with a slash. */
static const char others[] = "other";

static const struct {
    const char *name, *type, *help;
    size_t at; /* offset of the value in a row */
} families[] = {
    {"orlop_usage_bytes", "gauge", "Bytes of current keys and their values, by prefix.",
     offsetof(struct usage_line, bytes)},
    {"orlop_usage_keys", "gauge", "Number of keys, by prefix.", offsetof(struct usage_line, keys)},
    {"orlop_usage_reads_total", "counter",
     "Range requests, by prefix; ranges that span several prefixes count as other.",
     offsetof(struct usage_line, reads)},
    {"orlop_usage_writes_total", "counter", "Puts and deletes, by prefix.", offsetof(struct usage_line, writes)},
};

/* Valid text is copied unchanged. */
static struct bytes printable(struct arena *arena, struct bytes prefix)
{
    const char *quoted = grpc_quote(arena, prefix);
    size_t len = strlen(quoted) - 2;

    return len == prefix.len ? prefix : bytes_of(quoted + 1, len);
}

static void sample(struct buf *out, size_t family, struct bytes label, const struct usage_line *l)
{
    struct buf labels = {0};
    char number[METRICS_NUMBER_BYTES];
    uint64_t value;

    memcpy(&value, (const char *)l + families[family].at, sizeof value);
    metric_label(&labels, "prefix", label);
    buf_append_byte(&labels, 0);
    metrics_sample(out, families[family].name, (const char *)labels.data, metrics_integer((int64_t)value, number));
    buf_deinit(&labels);
}

void usage_metrics(struct usage *u, struct buf *out)
{
    struct arena arena = {0};
    struct usage_lines lines;

    usage_read(u, &arena, &lines);
    for (size_t f = 0; f < ARRAY_LEN(families) && lines.counted; f++) {
        metrics_heading(out, families[f].name, families[f].type, families[f].help);
        for (size_t i = 0; i < lines.count; i++)
            sample(out, f, printable(&arena, lines.items[i].prefix), &lines.items[i]);
        sample(out, f, bytes_str(others), &lines.others);
    }
    arena_deinit(&arena);
}

static void append_numbers(struct buf *out, const struct usage_line *l)
{
    json_write_uint(out, "keys", l->keys);
    json_write_uint(out, "bytes", l->bytes);
    json_write_uint(out, "writes", l->writes);
    json_write_uint(out, "reads", l->reads);
    json_write_uint(out, "history_bytes", l->history_bytes);
}

static void append_busy(struct buf *out, const struct usage_lines *lines)
{
    json_begin_array(out, "busy_others");
    for (const struct usage_line *l = lines->busy; l < lines->busy + lines->busy_count; l++) {
        json_begin_object(out, NULL);
        json_write_base64(out, "prefix", l->prefix);
        json_write_uint(out, "writes", l->writes);
        json_write_uint(out, "history_bytes", l->history_bytes);
        json_end_object(out);
    }
    json_end_array(out);
}

void usage_json(struct usage *u, struct buf *out)
{
    struct arena arena = {0};
    struct usage_lines lines;

    usage_read(u, &arena, &lines);
    json_begin_object(out, NULL);
    json_write_uint(out, "depth", lines.depth);
    json_write_bool(out, "counted", lines.counted);
    json_begin_array(out, "prefixes");
    for (size_t i = 0; i < lines.count; i++) {
        json_begin_object(out, NULL);
        json_write_base64(out, "prefix", lines.items[i].prefix);
        append_numbers(out, &lines.items[i]);
        json_end_object(out);
    }
    json_end_array(out);
    json_begin_object(out, "others");
    append_numbers(out, &lines.others);
    json_end_object(out);
    append_busy(out, &lines);
    json_end_object(out);
    arena_deinit(&arena);
}

static void write_rule(const struct quota_line *line, struct buf *out)
{
    struct buf role = {0};

    quota_rule_encode(&line->rule, &role);
    json_begin_object(out, NULL);
    json_write_styled(out, "rule", line->rule.pattern, JSON_STYLE_LOG);
    json_write_styled(out, "role", buf_bytes(&role), JSON_STYLE_LOG);
    buf_deinit(&role);
    if (line->rule.is_percent)
        json_write_uint(out, "limit_percent", line->rule.bytes);
    if (line->limit_bytes != QUOTA_NO_LIMIT)
        json_write_uint(out, "limit_bytes", line->limit_bytes);
    if (line->rule.keys != QUOTA_NO_LIMIT)
        json_write_uint(out, "limit_keys", line->rule.keys);
    json_write_uint(out, "prefixes", line->match_count);
    json_write_bool(out, "has_uncounted_prefixes", line->has_uncounted);
    json_begin_array(out, "fullest");
    for (const struct quota_use *use = line->fullest; use < line->fullest + line->fullest_count; use++) {
        json_begin_object(out, NULL);
        json_write_styled(out, "prefix", use->prefix, JSON_STYLE_LOG);
        json_write_uint(out, "keys", use->keys);
        json_write_uint(out, "bytes", use->bytes);
        json_write_uint(out, "used_percent", use->percent);
        json_end_object(out);
    }
    json_end_array(out);
    json_end_object(out);
}

void quotas_json(struct prefix_quotas *q, struct buf *out)
{
    enum { FULLEST_MAX = 20 };
    struct arena arena = {0};
    const struct quota_lines lines = prefix_quotas_read(q, FULLEST_MAX, &arena);

    json_begin_object(out, NULL);
    json_write_bool(out, "counted", lines.counted);
    json_begin_array(out, "rules");
    for (size_t i = 0; i < lines.count; i++)
        write_rule(&lines.items[i], out);
    json_end_array(out);
    json_end_object(out);
    arena_deinit(&arena);
}
