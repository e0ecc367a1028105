#include "raft/raft_codec.h"

#include <assert.h>

#include "base/mem.h"
#include "proto/wire.h"

/* --- reading -------------------------------------------------------------------------------------------------- */

static err_t malformed(const char **why, const char *text)
{
    *why = text;
    return ERR_MALFORMED;
}

static err_t want(const struct wire_field *f, unsigned kind, const char **why)
{
    return f->kind == kind ? OK : malformed(why, "a field has the wrong wire type");
}

static err_t want_uint(const struct wire_field *f, uint64_t *out, const char **why)
{
    *out = f->value;
    return want(f, WIRE_VARINT, why);
}

/* --- snapshots ------------------------------------------------------------------------------------------------ */

struct id_list {
    uint64_t *items;
    uint32_t count, max;
};

static err_t add_id(struct id_list *l, uint64_t id, const char **why)
{
    uint32_t at = l->count;

    if (l->count == l->max) {
        *why = "a configuration has more members than orlop supports";
        return ERR_TOO_LARGE;
    }
    if (id == 0 || id >= UINT64_MAX - 1)
        return malformed(why, "a configuration contains an invalid member ID");
    while (at > 0 && l->items[at - 1] > id) {
        l->items[at] = l->items[at - 1];
        at--;
    }
    if (at > 0 && l->items[at - 1] == id)
        return malformed(why, "a configuration lists a member twice");
    l->items[at] = id;
    l->count++;
    return OK;
}

/* Unpacked as etcd writes it, or packed. */
static err_t add_ids(struct id_list *l, const struct wire_field *f, const char **why)
{
    struct bytes in = f->bytes;
    uint64_t id;
    err_t err = OK;

    if (f->kind == WIRE_VARINT)
        return add_id(l, f->value, why);
    err = want(f, WIRE_BYTES, why);
    while (err == OK && in.len > 0) {
        err = wire_read_varint(&in, &id, why);
        if (err == OK)
            err = add_id(l, id, why);
    }
    return err;
}

static err_t decode_conf(struct bytes in, struct raft_conf *out, const char **why)
{
    struct id_list voters = {out->voters, out->voter_count, RAFT_VOTERS_MAX};
    struct id_list learners = {out->learners, out->learner_count, RAFT_LEARNERS_MAX};
    struct wire_field f;
    err_t err = OK;

    while (err == OK && in.len > 0) {
        err = wire_read_field(&in, &f, why);
        if (err != OK)
            break;
        if (f.number == 1)
            err = add_ids(&voters, &f, why);
        else if (f.number == 2)
            err = add_ids(&learners, &f, why);
        else if ((f.number == 3 || f.number == 4) && !(f.kind == WIRE_BYTES && f.bytes.len == 0))
            err = malformed(why, "joint consensus is not supported");
        else if (f.number == 5 && (f.kind != WIRE_VARINT || f.value != 0))
            err = malformed(why, "joint consensus is not supported");
    }
    out->voter_count = voters.count;
    out->learner_count = learners.count;
    return err;
}

static err_t decode_metadata(struct bytes in, struct raft_snapshot *out, const char **why)
{
    struct wire_field f;
    err_t err = OK;

    while (err == OK && in.len > 0) {
        err = wire_read_field(&in, &f, why);
        if (err != OK)
            break;
        if (f.number == 1) {
            err = want(&f, WIRE_BYTES, why);
            if (err == OK)
                err = decode_conf(f.bytes, &out->conf, why);
        } else if (f.number == 2) {
            err = want_uint(&f, &out->index, why);
        } else if (f.number == 3) {
            err = want_uint(&f, &out->term, why);
        }
    }
    return err;
}

/* Its data, etcd's members as JSON, is nothing we use. */
static err_t decode_snapshot(struct bytes in, struct raft_snapshot *out, const char **why)
{
    struct wire_field f;
    err_t err = OK;

    while (err == OK && in.len > 0) {
        err = wire_read_field(&in, &f, why);
        if (err == OK && f.number == 2) {
            err = want(&f, WIRE_BYTES, why);
            if (err == OK)
                err = decode_metadata(f.bytes, out, why);
        } else if (err == OK && f.number == 1) {
            err = want(&f, WIRE_BYTES, why);
        }
    }
    return err;
}

/* --- entries -------------------------------------------------------------------------------------------------- */

err_t raft_entry_decode(struct bytes in, struct raft_entry *out, const char **why)
{
    struct raft_entry e = {0};
    struct wire_field f;
    uint64_t type = 0;
    err_t err = OK;

    while (err == OK && in.len > 0) {
        err = wire_read_field(&in, &f, why);
        if (err != OK)
            break;
        if (f.number == 1) {
            err = want_uint(&f, &type, why);
        } else if (f.number == 2) {
            err = want_uint(&f, &e.term, why);
        } else if (f.number == 3) {
            err = want_uint(&f, &e.index, why);
        } else if (f.number == 4) {
            err = want(&f, WIRE_BYTES, why);
            e.data = f.bytes;
        }
    }
    if (err == OK && type > RAFT_ENTRY_CONF_CHANGE_V2)
        err = malformed(why, "unknown entry type");
    if (err != OK)
        return err;
    if (e.data.len == 0)
        e.data = (struct bytes){0};
    e.type = (enum raft_entry_type)type;
    *out = e;
    return OK;
}

struct entry_list {
    struct raft_entries entries;
    size_t cap;
    bool any_data;
};

static err_t add_entry(struct entry_list *l, struct bytes in, const char **why)
{
    struct raft_entry e;
    err_t err;

    if (l->entries.count == RAFT_CODEC_ENTRIES_MAX) {
        *why = "a message has too many entries";
        return ERR_TOO_LARGE;
    }
    err = raft_entry_decode(in, &e, why);
    if (err != OK)
        return err;
    if (l->entries.count == l->cap) {
        l->cap = l->cap == 0 ? 4 : l->cap * 2;
        l->entries.items = mem_realloc_array(l->entries.items, l->cap, sizeof *l->entries.items);
    }
    l->entries.items[l->entries.count++] = e;
    l->any_data |= e.data.len > 0;
    return OK;
}

/* Every entry with data gets a reference. Without a block the message is copied into one, once. */
static void hold_block(struct entry_list *l, struct bytes in, struct raft_block *block)
{
    struct raft_block *own = NULL;

    if (!l->any_data)
        return;
    if (block == NULL) {
        block = own = raft_block_new(in.len);
        memcpy(own->data, in.data, in.len);
    }
    for (size_t i = 0; i < l->entries.count; i++) {
        struct raft_entry *e = &l->entries.items[i];
        if (e->data.len == 0)
            continue;
        if (own != NULL)
            e->data.data = own->data + (e->data.data - in.data);
        e->block = raft_block_ref(block);
    }
    raft_block_unref(own);
}

/* --- messages ------------------------------------------------------------------------------------------------- */

/* What other members may send (docs/etcd/raft-wire.md 2). MsgForgetLeader (23) is legal and etcd
 * never sends it. */
static bool is_network_type(uint64_t type)
{
    return (type >= RAFT_MSG_PROP && type <= RAFT_MSG_HEARTBEAT_RESP) ||
           (type >= RAFT_MSG_TRANSFER_LEADER && type <= RAFT_MSG_PRE_VOTE_RESP) || type == RAFT_MSG_TERM_PROP;
}

static err_t set_context(struct raft_message *m, struct bytes context, const char **why)
{
    if (context.len > RAFT_CONTEXT_MAX) {
        *why = "a context is longer than 32 bytes";
        return ERR_TOO_LARGE;
    }
    m->context_len = (uint8_t)context.len;
    if (context.len > 0)
        memcpy(m->context, context.data, context.len);
    return OK;
}

struct decoding {
    struct raft_message m;
    struct entry_list list;
    uint64_t type;
};

static err_t decode_field(struct decoding *d, const struct wire_field *f, const char **why)
{
    struct raft_message *m = &d->m;
    uint64_t flag = 0;
    err_t err;

    switch (f->number) {
    case 1:
        return want_uint(f, &d->type, why);
    case 2:
        return want_uint(f, &m->to, why);
    case 3:
        return want_uint(f, &m->from, why);
    case 4:
        return want_uint(f, &m->term, why);
    case 5:
        return want_uint(f, &m->log_term, why);
    case 6:
        return want_uint(f, &m->index, why);
    case 8:
        return want_uint(f, &m->commit, why);
    case 10:
        err = want_uint(f, &flag, why);
        m->reject = flag != 0;
        return err;
    case 11:
        return want_uint(f, &m->reject_hint, why);
    case 7:
    case 9:
    case 12:
        err = want(f, WIRE_BYTES, why);
        if (err != OK)
            return err;
        return f->number == 7   ? add_entry(&d->list, f->bytes, why)
               : f->number == 9 ? decode_snapshot(f->bytes, &m->snapshot, why)
                                : set_context(m, f->bytes, why);
    case 14:
        return malformed(why, "a message contains responses, which are only valid locally");
    default:
        return OK;
    }
}

static err_t check_message(struct decoding *d, const char **why)
{
    if (!is_network_type(d->type))
        return malformed(why, "a local-only message type was received from the network");
    d->m.type = (enum raft_message_type)d->type;
    if (d->m.type != RAFT_MSG_SNAP)
        d->m.snapshot = (struct raft_snapshot){0}; /* 3.6 puts an empty one into every message */
    else if (d->m.snapshot.index == 0)
        return malformed(why, "a snapshot message has no snapshot");
    return OK;
}

err_t raft_message_decode(struct bytes in, struct raft_block *block, struct raft_message *out, const char **why)
{
    struct decoding d = {0};
    struct bytes left = in;
    struct wire_field f;
    err_t err = OK;

    if (block != NULL)
        assert(in.data >= block->data && in.data + in.len <= block->data + block->len);
    while (err == OK && left.len > 0) {
        err = wire_read_field(&left, &f, why);
        if (err == OK)
            err = decode_field(&d, &f, why);
    }
    if (err == OK)
        err = check_message(&d, why);
    if (err != OK) {
        mem_free(d.list.entries.items); /* no entry holds a block yet */
        return err;
    }
    hold_block(&d.list, in, block);
    d.m.entries = d.list.entries;
    *out = d.m;
    return OK;
}

bool raft_message_is_keep_alive(const struct raft_message *m)
{
    return m->type == RAFT_MSG_HEARTBEAT && m->from == 0 && m->to == 0;
}

/* --- writing -------------------------------------------------------------------------------------------------- */

static size_t uint_bytes(uint64_t v)
{
    return v == 0 ? 0 : 1 + wire_varint_bytes(v);
}

static size_t bytes_field_bytes(size_t len)
{
    return 1 + wire_varint_bytes(len) + len;
}

size_t raft_entry_bytes(const struct raft_entry *e)
{
    return uint_bytes(e->type) + uint_bytes(e->term) + uint_bytes(e->index) +
           (e->data.len == 0 ? 0 : bytes_field_bytes(e->data.len));
}

void raft_entry_encode_head(const struct raft_entry *e, struct buf *out)
{
    wire_append_uint(out, 1, e->type);
    wire_append_uint(out, 2, e->term);
    wire_append_uint(out, 3, e->index);
    if (e->data.len > 0) {
        buf_append_byte(out, WIRE_TAG(4));
        buf_append_varint(out, e->data.len);
    }
}

void raft_entry_encode_field(const struct raft_entry *e, struct buf *out)
{
    buf_append_byte(out, WIRE_TAG(7));
    buf_append_varint(out, raft_entry_bytes(e));
    raft_entry_encode_head(e, out);
}

/* Repeated: an id of 0 could not be left out, but no member has it. */
static void append_ids(struct buf *out, unsigned field, const uint64_t *ids, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        wire_append_uint(out, field, ids[i]);
}

static void append_snapshot(const struct raft_snapshot *s, struct buf *out)
{
    struct buf conf = {0}, metadata = {0}, snapshot = {0};

    append_ids(&conf, 1, s->conf.voters, s->conf.voter_count);
    append_ids(&conf, 2, s->conf.learners, s->conf.learner_count);
    wire_append_bytes(&metadata, WIRE_TAG(1), buf_bytes(&conf));
    wire_append_uint(&metadata, 2, s->index);
    wire_append_uint(&metadata, 3, s->term);
    wire_append_bytes(&snapshot, WIRE_TAG(2), buf_bytes(&metadata));
    wire_append_bytes(out, WIRE_TAG(9), buf_bytes(&snapshot));
    buf_deinit(&conf);
    buf_deinit(&metadata);
    buf_deinit(&snapshot);
}

void raft_message_encode_head(const struct raft_message *m, struct buf *out)
{
    wire_append_uint(out, 1, m->type);
    wire_append_uint(out, 2, m->to);
    wire_append_uint(out, 3, m->from);
    wire_append_uint(out, 4, m->term);
    wire_append_uint(out, 5, m->log_term);
    wire_append_uint(out, 6, m->index);
}

void raft_message_encode_tail(const struct raft_message *m, struct buf *out)
{
    wire_append_uint(out, 8, m->commit);
    if (m->type == RAFT_MSG_SNAP)
        append_snapshot(&m->snapshot, out);
    wire_append_uint(out, 10, m->reject);
    wire_append_uint(out, 11, m->reject_hint);
    if (m->context_len > 0)
        wire_append_bytes(out, WIRE_TAG(12), bytes_of(m->context, m->context_len));
}

static size_t id_bytes(const uint64_t *ids, uint32_t count)
{
    size_t n = 0;

    for (uint32_t i = 0; i < count; i++)
        n += uint_bytes(ids[i]);
    return n;
}

static size_t snapshot_bytes(const struct raft_snapshot *s)
{
    size_t conf = id_bytes(s->conf.voters, s->conf.voter_count) + id_bytes(s->conf.learners, s->conf.learner_count);
    size_t metadata = bytes_field_bytes(conf) + uint_bytes(s->index) + uint_bytes(s->term);

    return bytes_field_bytes(bytes_field_bytes(metadata));
}

size_t raft_message_bytes(const struct raft_message *m)
{
    size_t n = uint_bytes(m->type) + uint_bytes(m->to) + uint_bytes(m->from) + uint_bytes(m->term) +
               uint_bytes(m->log_term) + uint_bytes(m->index) + uint_bytes(m->commit) + uint_bytes(m->reject) +
               uint_bytes(m->reject_hint);

    for (size_t i = 0; i < m->entries.count; i++)
        n += bytes_field_bytes(raft_entry_bytes(&m->entries.items[i]));
    if (m->type == RAFT_MSG_SNAP)
        n += snapshot_bytes(&m->snapshot);
    if (m->context_len > 0)
        n += bytes_field_bytes(m->context_len);
    return n;
}

void raft_message_encode(const struct raft_message *m, struct buf *out)
{
    buf_reserve(out, raft_message_bytes(m));
    raft_message_encode_head(m, out);
    for (size_t i = 0; i < m->entries.count; i++) {
        raft_entry_encode_field(&m->entries.items[i], out);
        buf_append_bytes(out, m->entries.items[i].data);
    }
    raft_message_encode_tail(m, out);
}
