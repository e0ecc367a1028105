#include "server/witness/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/json/read.h"
#include "base/json/write.h"

enum { FORMAT = 1, OBJECT_BYTES_MAX = 1024, FIELDS_MAX = 3 };

struct name {
    char text[BACKUP_NAME_MAX + 1];
};

static struct name record_name(uint64_t cluster_id, uint64_t witness, uint64_t version)
{
    struct name name;

    snprintf(name.text, sizeof name.text, "witness/%016" PRIx64 "-%016" PRIx64 "/%08" PRIu64, cluster_id, witness,
             version);
    return name;
}

static struct name pulse_name(uint64_t cluster_id, uint64_t member_id)
{
    struct name name;

    snprintf(name.text, sizeof name.text, "witness/pulse/%016" PRIx64 "-%016" PRIx64, cluster_id, member_id);
    return name;
}

static struct name address_name(uint32_t address)
{
    struct name name;

    snprintf(name.text, sizeof name.text, "witness/address/%08" PRIx32, address);
    return name;
}

/* --- one object --- */

struct fields {
    struct field {
        const char *key; /* NULL: no more */
        uint64_t *value;
    } at[FIELDS_MAX + 1];
};

static struct fields record_fields(struct witness_record *r)
{
    return (struct fields){{{"term", &r->term}, {"owner", &r->owner}, {"index", &r->index}}};
}

static struct fields pulse_fields(struct witness_pulse *p)
{
    return (struct fields){{{"term", &p->term}, {"index", &p->index}, {"beat", &p->beat}}};
}

static struct fields address_fields(uint64_t *cluster_id, uint64_t *witness)
{
    return (struct fields){{{"cluster", cluster_id}, {"witness", witness}}};
}

static err_t put_object(struct witness_store *s, struct name name, struct fields fields, bool only_new)
{
    struct buf json = {0};
    err_t err;

    json_begin_object(&json, NULL);
    json_write_uint(&json, "format", FORMAT);
    for (const struct field *f = fields.at; f->key != NULL; f++)
        json_write_uint(&json, f->key, *f->value);
    json_end_object(&json);
    err = (only_new ? backup_target_create_bytes : backup_target_put_bytes)(s->target, name.text, buf_bytes(&json));
    buf_deinit(&json);
    return err;
}

/* ERR_CORRUPT may leave some fields changed. */
static err_t get_object(struct witness_store *s, struct name name, struct fields fields)
{
    struct buf text = {0};
    err_t err = backup_target_get_bytes(s->target, name.text, OBJECT_BYTES_MAX, &text);
    struct json_object *json = err == OK ? json_read(buf_bytes(&text)) : NULL;
    uint64_t format;

    if (err == ERR_TOO_LARGE || (err == OK && !(json_as_uint(json_get(json, "format"), &format) && format == FORMAT)))
        err = ERR_CORRUPT;
    for (const struct field *f = fields.at; err == OK && f->key != NULL; f++)
        err = json_as_uint(json_get(json, f->key), f->value) ? OK : ERR_CORRUPT;
    json_read_free(json);
    buf_deinit(&text);
    return err;
}

static bool is_missing(err_t err)
{
    return err == ERR_NOT_FOUND || err == ERR_CORRUPT;
}

static err_t create_record(struct witness_store *s, uint64_t witness, struct witness_record r)
{
    return put_object(s, record_name(s->cluster_id, witness, r.version), record_fields(&r), true);
}

static err_t get_record(struct witness_store *s, uint64_t witness, uint64_t version, struct witness_record *out)
{
    struct witness_record r = {.version = version};
    const err_t err = get_object(s, record_name(s->cluster_id, witness, version), record_fields(&r));

    if (err == OK)
        *out = r;
    return err;
}

static err_t retire(struct witness_store *s, uint64_t cluster_id, uint64_t witness)
{
    const struct name first = record_name(cluster_id, witness, 0);

    return s->target->ops->remove(s->target, first.text);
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

/* After a call, because a store that was emptied before it lets every write succeed. A retired witness lacks
 * only its first record. */
static err_t check_intact(struct witness_store *s, const struct witness_call *call, struct witness_result *result)
{
    const uint64_t version = call->record.version - (call->op == WITNESS_WRITE);
    struct witness_record known;
    const err_t first = get_record(s, call->witness, 0, &known);
    bool overwritten;
    err_t err;

    if (version == 0 && call->op == WITNESS_READ)
        result->revoked = first == ERR_NOT_FOUND && result->record.version > 0;
    if (version == 0 || (first != OK && first != ERR_NOT_FOUND))
        return first;
    err = get_record(s, call->witness, version, &known);
    if (err != OK)
        return err;
    overwritten = call->op == WITNESS_READ && memcmp(&known, &call->record, sizeof known) != 0;
    s->fitness.unfit = s->fitness.unfit || overwritten;
    result->revoked = first != OK || overwritten;
    return result->revoked ? ERR_NOT_FOUND : OK;
}

/* A record that was created is read back, in case the store has let the other voter create it too. */
static err_t write_next(struct witness_store *s, uint64_t witness, struct witness_record *r)
{
    const err_t created = create_record(s, witness, *r);
    const err_t err = created == OK || created == ERR_EXISTS ? get_record(s, witness, r->version, r) : created;

    return err == OK && created == ERR_EXISTS ? find_newest(s, witness, r) : err;
}

static err_t exchange_records(struct witness_store *s, const struct witness_call *call, struct witness_result *result)
{
    const err_t err = (call->op == WITNESS_WRITE ? write_next : find_newest)(s, call->witness, &result->record);

    return err != OK ? err : check_intact(s, call, result);
}

/* --- pulses and addresses --- */

/* A corrupt pulse counts as none. Its member overwrites it. */
static err_t get_pulse(struct witness_store *s, uint64_t member_id, struct witness_pulse *out)
{
    struct witness_pulse p;
    const err_t err = get_object(s, pulse_name(s->cluster_id, member_id), pulse_fields(&p));

    if (err == OK)
        *out = p;
    return is_missing(err) ? OK : err;
}

static err_t exchange_pulses(struct witness_store *s, const struct witness_call *call, struct witness_pulse out[2])
{
    err_t err;

    out[0] = call->pulse;
    if (call->pulse.term != 0)
        err = put_object(s, pulse_name(s->cluster_id, call->voters[0]), pulse_fields(&out[0]), false);
    else
        err = get_pulse(s, call->voters[0], &out[0]);
    return err != OK ? err : get_pulse(s, call->voters[1], &out[1]);
}

static err_t note_address(struct witness_store *s, const struct witness_call *call)
{
    uint64_t cluster_id = s->cluster_id, witness = call->witness;
    const struct fields fields = address_fields(&cluster_id, &witness);
    const struct name name = address_name(call->address);
    err_t err;

    if (call->witness != 0 && s->noted.witness == call->witness && s->noted.address == call->address)
        return OK;
    if (call->witness != 0)
        err = put_object(s, name, fields, false);
    else if ((err = get_object(s, name, fields)) == OK)
        err = retire(s, cluster_id, witness);
    else if (is_missing(err))
        err = OK;
    if (err == OK)
        s->noted = *call;
    return err;
}

err_t witness_store_find(struct backup_target *target, const char *peer_url, char first[BACKUP_NAME_MAX + 1])
{
    struct witness_store s = {.target = target};
    struct witness_record record;
    uint64_t witness;
    err_t err = get_object(&s, address_name(witness_address(peer_url)), address_fields(&s.cluster_id, &witness));

    if (err == OK)
        err = get_record(&s, witness, 0, &record);
    if (err == OK) {
        const struct name name = record_name(s.cluster_id, witness, 0);

        memcpy(first, name.text, sizeof name.text);
    }
    return is_missing(err) ? ERR_NOT_FOUND : err;
}

/* --- a call --- */

/* Whatever else fails, a revocation is reported. */
static err_t exchange(struct witness_store *s, const struct witness_call *call, struct witness_result *result)
{
    const err_t records = call->witness == 0 ? OK : exchange_records(s, call, result);
    err_t err = records == OK ? note_address(s, call) : is_missing(records) ? OK : records;

    if (err == OK)
        err = exchange_pulses(s, call, result->pulses);
    return err != OK && !result->revoked ? ERR_IO : records;
}

static err_t carry_out(struct witness_store *s, const struct witness_call *call, struct witness_result *result)
{
    if (call->op == WITNESS_CREATE)
        return create_record(s, call->witness, call->record);
    if (call->op == WITNESS_RETIRE)
        return call->witness == 0 ? note_address(s, call) : retire(s, s->cluster_id, call->witness);
    return exchange(s, call, result);
}

static struct witness_result explained(struct witness_store *s, struct witness_result result, enum witness_state state,
                                       const char *why)
{
    snprintf(s->target->report, sizeof s->target->report, "%s", why);
    result.state = state;
    return result;
}

/* An unfit store gets no new record, but is still read: a member may hold a claim from before. */
struct witness_result witness_store_call(struct witness_store *s, uint64_t now_ms, const struct witness_call *call)
{
    struct witness_result result = {.state = WITNESS_READY, .record = call->record};
    err_t err = fitness_check(&s->fitness, s->target, now_ms);

    if (err != OK && !(s->fitness.unfit && call->op == WITNESS_READ))
        return (struct witness_result){.state = WITNESS_UNREACHABLE};
    err = carry_out(s, call, &result);
    if (s->fitness.unfit) {
        result.revoked = result.revoked || result.record.version > call->record.version;
        return explained(s, result, WITNESS_UNREACHABLE, FITNESS_NOT_ATOMIC);
    }
    if (err == OK)
        return result;
    s->noted.witness = 0;
    if (result.revoked)
        return explained(s, result, WITNESS_LOST,
                         "it was retired, because the cluster was recovered or restored without this member, or has "
                         "changed its voters. This member cannot serve alone any more");
    /* The test tells a missing record from a missing directory. */
    if (!is_missing(err) || fitness_test_condition(s->target) != OK)
        return (struct witness_result){.state = WITNESS_UNREACHABLE};
    return explained(s, result, WITNESS_LOST,
                     "its records are missing or corrupt: it was emptied or replaced, its share is not mounted, or "
                     "--witness names different stores on the two members. It is set up again when both members run "
                     "and use the same store");
}
