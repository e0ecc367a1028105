#include "server/witness/store.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json/read.h"
#include "base/json/write.h"

#define TEST_NAME "witness/test/exclusive"

enum { FORMAT = 1, RECORD_BYTES_MAX = 1024, TEST_EVERY_MS = 60000 };

struct name {
    char text[BACKUP_NAME_MAX + 1];
};

static struct name name_of(const struct witness_store *s, uint64_t witness, uint64_t version)
{
    struct name name;

    snprintf(name.text, sizeof name.text, "witness/%016" PRIx64 "-%016" PRIx64 "/%08" PRIu64, s->cluster_id, witness,
             version);
    return name;
}

/* --- one record --- */

static err_t create_record(struct witness_store *s, uint64_t witness, const struct witness_record *r)
{
    const struct name name = name_of(s, witness, r->version);
    struct buf json = {0};
    err_t err;

    json_begin_object(&json, NULL);
    json_write_uint(&json, "format", FORMAT);
    json_write_uint(&json, "term", r->term);
    json_write_uint(&json, "owner", r->owner);
    json_write_uint(&json, "index", r->index);
    json_end_object(&json);
    err = backup_target_create_bytes(s->target, name.text, buf_bytes(&json));
    buf_deinit(&json);
    return err;
}

static bool decode_record(struct bytes text, struct witness_record *r)
{
    struct json_object *json = json_read(text);
    uint64_t format;
    const bool valid = json_as_uint(json_get(json, "format"), &format) && format == FORMAT &&
                       json_as_uint(json_get(json, "term"), &r->term) &&
                       json_as_uint(json_get(json, "owner"), &r->owner) &&
                       json_as_uint(json_get(json, "index"), &r->index);

    json_read_free(json);
    return valid;
}

static err_t get_record(struct witness_store *s, uint64_t witness, uint64_t version, struct witness_record *out)
{
    const struct name name = name_of(s, witness, version);
    struct witness_record r = {.version = version};
    struct buf text = {0};
    err_t err = backup_target_get_bytes(s->target, name.text, RECORD_BYTES_MAX, &text);

    if (err == ERR_TOO_LARGE || (err == OK && !decode_record(buf_bytes(&text), &r)))
        err = ERR_CORRUPT;
    if (err == OK)
        *out = r;
    buf_deinit(&text);
    return err;
}

/* --- the sequence --- */

/* Exponential search, from a record that exists. */
static err_t find_newest(struct witness_store *s, uint64_t witness, struct witness_record *r)
{
    for (uint64_t step = 1; step > 0;) {
        const err_t err = get_record(s, witness, r->version + step, r);

        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        step = err == OK ? 2 * step : step / 2;
    }
    return OK;
}

/* After a call, because a store that was emptied before it lets every write succeed. */
static err_t check_intact(struct witness_store *s, uint64_t witness, uint64_t known_version)
{
    struct witness_record ignored;
    const err_t err = get_record(s, witness, 0, &ignored);

    return err != OK || known_version == 0 ? err : get_record(s, witness, known_version, &ignored);
}

static err_t read_newest(struct witness_store *s, uint64_t witness, struct witness_record *r)
{
    const uint64_t known_version = r->version;
    const err_t err = find_newest(s, witness, r);

    return err != OK ? err : check_intact(s, witness, known_version);
}

static err_t write_next(struct witness_store *s, uint64_t witness, struct witness_record *r)
{
    const uint64_t known_version = r->version - 1;
    err_t err = create_record(s, witness, r);

    if (err == ERR_EXISTS) {
        err = get_record(s, witness, r->version, r);
        if (err == OK)
            err = find_newest(s, witness, r);
    }
    return err != OK ? err : check_intact(s, witness, known_version);
}

static err_t carry_out(struct witness_store *s, const struct witness_call *call, struct witness_record *r)
{
    const struct name first = name_of(s, call->witness, 0);

    switch (call->op) {
    case WITNESS_READ:
        return read_newest(s, call->witness, r);
    case WITNESS_WRITE:
        return write_next(s, call->witness, r);
    case WITNESS_CREATE:
        return create_record(s, call->witness, r);
    case WITNESS_RETIRE:
        break;
    }
    return s->target->ops->remove(s->target, first.text);
}

err_t witness_store_test(struct witness_store *s, uint64_t now_ms)
{
    err_t err = backup_target_create_bytes(s->target, TEST_NAME, BYTES_LIT("1"));

    if (err == OK)
        err = backup_target_create_bytes(s->target, TEST_NAME, BYTES_LIT("2"));
    s->tested_until_ms = err == ERR_EXISTS ? now_ms + TEST_EVERY_MS : 0;
    if (err != OK)
        return err == ERR_EXISTS ? OK : err;
    snprintf(s->target->report, sizeof s->target->report,
             "the store overwrites an object in spite of If-None-Match, so it could vote for both servers; use a "
             "store with conditional writes");
    return ERR_CONFIG;
}

struct witness_result witness_store_call(struct witness_store *s, uint64_t now_ms, const struct witness_call *call)
{
    struct witness_result result = {WITNESS_READY, call->record};
    err_t err;

    if (now_ms >= s->tested_until_ms && witness_store_test(s, now_ms) != OK)
        return (struct witness_result){.state = WITNESS_UNREACHABLE};
    err = carry_out(s, call, &result.record);
    if (err == OK)
        return result;
    s->tested_until_ms = 0;
    /* The test tells a missing record from a missing directory. */
    if ((err != ERR_NOT_FOUND && err != ERR_CORRUPT) || witness_store_test(s, now_ms) != OK)
        return (struct witness_result){.state = WITNESS_UNREACHABLE};
    snprintf(s->target->report, sizeof s->target->report,
             "its records are missing or corrupt: it was emptied or replaced, or --witness names different stores on "
             "the two members. It is set up again when both members run");
    return (struct witness_result){.state = WITNESS_LOST};
}
