#include <criterion/criterion.h>

#include "base/mem.h"
#include "base/prng.h"
#include "raft/raft_codec.h"
#include "server/peers/peer_stream.h"
#include "server/peers/peers.h"
#include "tests/unit/support/leak_check.h"

TestSuite(raft_codec, .fini = leak_check);

static struct raft_entry entry(uint64_t term, uint64_t index, const char *data, size_t len)
{
    struct raft_entry e = {.term = term, .index = index};

    if (len == 0)
        return e;
    e.block = raft_block_new(len);
    memcpy(e.block->data, data, len);
    e.data = bytes_of(e.block->data, len);
    return e;
}

static struct raft_message random_message(struct prng *r, uint64_t from, uint64_t to)
{
    static const enum raft_message_type types[] = {RAFT_MSG_PROP,
                                                   RAFT_MSG_APP,
                                                   RAFT_MSG_APP_RESP,
                                                   RAFT_MSG_VOTE,
                                                   RAFT_MSG_VOTE_RESP,
                                                   RAFT_MSG_SNAP,
                                                   RAFT_MSG_HEARTBEAT,
                                                   RAFT_MSG_HEARTBEAT_RESP,
                                                   RAFT_MSG_TRANSFER_LEADER,
                                                   RAFT_MSG_TIMEOUT_NOW,
                                                   RAFT_MSG_READ_INDEX,
                                                   RAFT_MSG_READ_INDEX_RESP,
                                                   RAFT_MSG_PRE_VOTE,
                                                   RAFT_MSG_PRE_VOTE_RESP};
    struct raft_message m = {.type = types[prng_below(r, ARRAY_LEN(types))], .from = from, .to = to};
    static char data[20000];

    m.term = prng_next(r) >> prng_below(r, 64);
    m.log_term = prng_below(r, 2) ? m.term : prng_next(r) >> prng_below(r, 64);
    m.index = prng_next(r) >> prng_below(r, 64);
    m.commit = prng_next(r) >> prng_below(r, 64);
    m.reject = prng_below(r, 2);
    m.reject_hint = prng_next(r) >> prng_below(r, 64);
    m.context_len = (uint8_t)prng_below(r, RAFT_CONTEXT_MAX + 1);
    for (size_t i = 0; i < m.context_len; i++)
        m.context[i] = (uint8_t)prng_next(r);
    m.entries.count = prng_below(r, 5);
    m.entries.items = mem_zalloc((m.entries.count + 1) * sizeof *m.entries.items);
    for (size_t i = 0; i < m.entries.count; i++) {
        size_t len = prng_below(r, 4) == 0 ? prng_below(r, sizeof data) : prng_below(r, 40);
        memset(data, (int)i + 'a', len);
        m.entries.items[i] = entry(m.term, m.index + i + 1, data, len);
        m.entries.items[i].type = (enum raft_entry_type)prng_below(r, 3);
    }
    if (m.type == RAFT_MSG_SNAP) {
        m.snapshot = (struct raft_snapshot){.index = 1 + prng_below(r, 1000), .term = prng_below(r, 9)};
        m.snapshot.conf.voter_count = (uint32_t)prng_below(r, RAFT_VOTERS_MAX + 1);
        m.snapshot.conf.learner_count = (uint32_t)prng_below(r, RAFT_LEARNERS_MAX + 1);
        for (uint32_t i = 0; i < m.snapshot.conf.voter_count; i++)
            m.snapshot.conf.voters[i] = ((uint64_t)i + 1) << 40;
        for (uint32_t i = 0; i < m.snapshot.conf.learner_count; i++)
            m.snapshot.conf.learners[i] = i + 7;
    }
    return m;
}

static bool same_entries(const struct raft_entries *a, const struct raft_entries *b)
{
    bool same = a->count == b->count;

    for (size_t i = 0; i < a->count && same; i++)
        same = a->items[i].term == b->items[i].term && a->items[i].index == b->items[i].index &&
               a->items[i].type == b->items[i].type && bytes_eq(a->items[i].data, b->items[i].data) &&
               (b->items[i].data.len == 0 || b->items[i].block != NULL);
    return same;
}

static bool same_message(const struct raft_message *a, const struct raft_message *b)
{
    return a->type == b->type && a->to == b->to && a->from == b->from && a->term == b->term &&
           a->log_term == b->log_term && a->index == b->index && a->commit == b->commit && a->reject == b->reject &&
           a->reject_hint == b->reject_hint && a->context_len == b->context_len &&
           memcmp(a->context, b->context, a->context_len) == 0 &&
           memcmp(&a->snapshot, &b->snapshot, sizeof a->snapshot) == 0 && same_entries(&a->entries, &b->entries);
}

Test(raft_codec, what_is_encoded_decodes_to_the_same)
{
    struct prng r;

    prng_init(&r, 7);
    for (int i = 0; i < 2000; i++) {
        struct raft_message m = random_message(&r, 11, 12), again;
        struct raft_block *block;
        struct buf out = {0};
        const char *why = "";

        raft_message_encode(&m, &out);
        cr_assert_eq(out.len, raft_message_bytes(&m), "round %d", i);
        block = raft_block_new(out.len);
        memcpy(block->data, out.data, out.len);
        cr_assert_eq(raft_message_decode(bytes_of(block->data, out.len), i % 2 ? block : NULL, &again, &why), OK, "%s",
                     why);
        cr_assert(same_message(&m, &again), "round %d", i);
        raft_block_unref(block);
        buf_deinit(&out);
        raft_message_deinit(&m);
        raft_message_deinit(&again);
    }
}

Test(raft_codec, entries_of_a_message_share_its_block)
{
    struct prng r;
    struct raft_message m = {.type = RAFT_MSG_APP}, again;
    struct buf out = {0};
    struct raft_block *block;
    const char *why;

    prng_init(&r, 1);
    m.entries.items = mem_zalloc(3 * sizeof *m.entries.items);
    for (size_t i = 0; i < 3; i++)
        m.entries.items[m.entries.count++] = entry(1, i + 1, "some data", 9);
    raft_message_encode(&m, &out);
    block = raft_block_new(out.len);
    memcpy(block->data, out.data, out.len);
    cr_assert_eq(raft_message_decode(bytes_of(block->data, out.len), block, &again, &why), OK);
    for (size_t i = 0; i < 3; i++)
        cr_expect_eq(again.entries.items[i].block, block);
    cr_expect_eq(atomic_load(&block->refs), 4u);
    raft_block_unref(block);
    buf_deinit(&out);
    raft_message_deinit(&m);
    raft_message_deinit(&again);
}

Test(raft_codec, a_heartbeat_to_nobody_is_two_bytes_and_the_keep_alive)
{
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT}, again;
    struct buf out = {0};
    const char *why;

    raft_message_encode(&m, &out);
    cr_assert(bytes_eq(buf_bytes(&out), BYTES_LIT("\x08\x08")));
    cr_assert_eq(raft_message_decode(buf_bytes(&out), NULL, &again, &why), OK);
    cr_assert(raft_message_is_keep_alive(&again));
    buf_deinit(&out);
}

Test(raft_codec, the_style_of_older_members_is_read)
{
    /* Every scalar, zeros too, and an empty snapshot: MsgPreVote of term 2 as 3.4 writes it. */
    static const char old[] =
        "\x08\x11\x10\x05\x18\x06\x20\x02\x28\x01\x30\x03\x40\x00\x4a\x0a\x12\x08\x0a\x02\x28\x00\x10\x00"
        "\x18\x00\x50\x00\x58\x00";
    struct raft_message m;
    const char *why = "";

    cr_assert_eq(raft_message_decode(bytes_of(old, sizeof old - 1), NULL, &m, &why), OK, "%s", why);
    cr_expect_eq(m.type, RAFT_MSG_PRE_VOTE);
    cr_expect(m.to == 5 && m.from == 6 && m.term == 2 && m.log_term == 1 && m.index == 3 && m.commit == 0);
    cr_expect_eq(m.snapshot.index, 0u);
}

static const struct {
    const char *name;
    const char *bytes;
    size_t len;
    err_t want;
} hostile[] = {
#define ROW(name, bytes, want) {name, bytes, sizeof(bytes) - 1, want}
    ROW("nothing: a MsgHup", "", ERR_MALFORMED),
    ROW("MsgHup", "\x08\x00", ERR_MALFORMED),
    ROW("MsgBeat", "\x08\x01", ERR_MALFORMED),
    ROW("MsgUnreachable", "\x08\x0a", ERR_MALFORMED),
    ROW("MsgSnapStatus", "\x08\x0b", ERR_MALFORMED),
    ROW("MsgCheckQuorum", "\x08\x0c", ERR_MALFORMED),
    ROW("MsgStorageAppend", "\x08\x13", ERR_MALFORMED),
    ROW("MsgStorageAppendResp", "\x08\x14", ERR_MALFORMED),
    ROW("MsgStorageApply", "\x08\x15", ERR_MALFORMED),
    ROW("MsgStorageApplyResp", "\x08\x16", ERR_MALFORMED),
    ROW("a type that does not exist", "\x08\x18", ERR_MALFORMED),
    ROW("a type of 64 bits", "\x08\x83\x80\x80\x80\x80\x80\x80\x80\x80\x01", ERR_MALFORMED),
    ROW("a number of 65 bits", "\x08\x08\x20\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", ERR_MALFORMED),
    ROW("cut within a number", "\x08\x08\x20\x80", ERR_MALFORMED),
    ROW("cut within an entry", "\x08\x03\x3a\x05\x10\x01", ERR_MALFORMED),
    ROW("an entry longer than memory", "\x08\x03\x3a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01", ERR_MALFORMED),
    ROW("field 0", "\x08\x08\x00\x01", ERR_MALFORMED),
    ROW("a group", "\x08\x08\x7b\x7c", ERR_MALFORMED),
    ROW("a term that is text", "\x08\x08\x22\x01x", ERR_MALFORMED),
    ROW("an entry of an unknown type", "\x08\x03\x3a\x02\x08\x03", ERR_MALFORMED),
    ROW("responses, local to a member", "\x08\x08\x72\x00", ERR_MALFORMED),
    ROW("a snapshot message without one", "\x08\x07", ERR_MALFORMED),
    ROW("joint: outgoing voters", "\x08\x07\x4a\x08\x12\x06\x0a\x02\x18\x05\x10\x01", ERR_MALFORMED),
    ROW("joint: learners next", "\x08\x07\x4a\x08\x12\x06\x0a\x02\x20\x05\x10\x01", ERR_MALFORMED),
    ROW("joint: auto leave", "\x08\x07\x4a\x08\x12\x06\x0a\x02\x28\x01\x10\x01", ERR_MALFORMED),
    ROW("a voter twice", "\x08\x07\x4a\x0a\x12\x08\x0a\x04\x08\x05\x08\x05\x10\x01", ERR_MALFORMED),
    ROW("voter 0", "\x08\x07\x4a\x08\x12\x06\x0a\x02\x08\x00\x10\x01", ERR_MALFORMED),
    ROW("17 voters, packed",
        "\x08\x07\x4a\x19\x12\x17\x0a\x13\x0a\x11\1\2\3\4\5\6\7\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10\x11\x10\x01",
        ERR_TOO_LARGE),
    ROW("a context of 33 bytes",
        "\x08\x08\x62\x21"
        "abcdefghijklmnopqrstuvwxyz0123456",
        ERR_TOO_LARGE),
};

Test(raft_codec, refuses_what_no_member_may_send)
{
    for (size_t i = 0; i < ARRAY_LEN(hostile); i++) {
        struct raft_message m;
        const char *why = NULL;
        err_t err = raft_message_decode(bytes_of(hostile[i].bytes, hostile[i].len), NULL, &m, &why);

        cr_expect_eq(err, hostile[i].want, "%s: %s", hostile[i].name, err_text(err));
        cr_expect(err == OK || why != NULL, "%s", hostile[i].name);
    }
}

Test(raft_codec, configurations_are_read_packed_and_unpacked_in_any_order)
{
    static const char packed[] = "\x08\x07\x4a\x0b\x12\x09\x0a\x05\x0a\x03\x03\x01\x02\x10\x09";
    static const char unpacked[] = "\x08\x07\x4a\x0c\x12\x0a\x0a\x06\x08\x03\x08\x01\x08\x02\x10\x09";
    const char *const forms[] = {packed, unpacked};
    const size_t lens[] = {sizeof packed - 1, sizeof unpacked - 1};

    for (size_t i = 0; i < 2; i++) {
        struct raft_message m;
        const char *why = "";
        cr_assert_eq(raft_message_decode(bytes_of(forms[i], lens[i]), NULL, &m, &why), OK, "%zu: %s", i, why);
        cr_expect_eq(m.snapshot.index, 9u);
        cr_assert_eq(m.snapshot.conf.voter_count, 3u);
        for (uint64_t v = 0; v < 3; v++)
            cr_expect_eq(m.snapshot.conf.voters[v], v + 1);
    }
}

/* --- streams --------------------------------------------------------------------------------------------------------- */

TestSuite(peer_stream, .fini = leak_check);

struct seen {
    struct raft_message *want;
    size_t count, next;
};

static bool on_message(void *ctx, struct raft_message *m)
{
    struct seen *s = ctx;

    cr_assert_lt(s->next, s->count);
    cr_assert(same_message(&s->want[s->next], m), "message %zu", s->next);
    s->next++;
    return true;
}

/* The bytes of a queue, without the chunks around the frames. */
static struct buf frames_of(struct peer_out *out)
{
    struct buf all = {0}, plain = {0};
    struct iovec v[16];
    size_t at = 0;
    int n;

    while ((n = peer_out_vectors(out, v, 16)) > 0) {
        size_t sum = 0;
        for (int i = 0; i < n; i++) {
            buf_append(&all, v[i].iov_base, v[i].iov_len);
            sum += v[i].iov_len;
        }
        peer_out_consume(out, sum);
    }
    while (at < all.len) {
        char *end;
        size_t len = strtoul((const char *)all.data + at, &end, 16);
        at = (size_t)((uint8_t *)end - all.data) + 2;
        buf_append(&plain, all.data + at, len);
        at += len + 2;
    }
    buf_deinit(&all);
    return plain;
}

/* Appends as a leader sends them, so that both kinds of frames occur. */
static struct raft_message next_append(struct prng *r, struct raft_message *last)
{
    struct raft_message m = {.type = RAFT_MSG_APP,
                             .from = 11,
                             .to = 12,
                             .term = last->term,
                             .log_term = last->term,
                             .index = last->index + last->entries.count,
                             .commit = last->index};
    static char data[100000];

    if (prng_below(r, 6) == 0) {
        m.term++;
        m.index += prng_below(r, 3);
    }
    m.entries.count = prng_below(r, 6);
    m.entries.items = mem_zalloc((m.entries.count + 1) * sizeof *m.entries.items);
    for (size_t i = 0; i < m.entries.count; i++) {
        size_t len = prng_below(r, 8) == 0 ? prng_below(r, sizeof data) : prng_below(r, 60);
        memset(data, (int)i + 'A', len);
        m.entries.items[i] = entry(m.term, m.index + i + 1, data, len);
    }
    return m;
}

static void stream_round(uint64_t seed, enum peer_stream_kind kind)
{
    enum { COUNT = 60 };
    struct raft_message want[COUNT] = {0}, first = {.term = 1};
    struct seen seen = {.want = want, .count = COUNT};
    struct peer_stream_decoder d = {.kind = kind, .from = 11, .to = 12, .message = on_message, .ctx = &seen};
    struct peer_stream_position at = {0};
    struct peer_out out = {0};
    struct buf frames;
    struct prng r;
    const char *why = "";

    prng_init(&r, seed);
    for (size_t i = 0; i < COUNT; i++) {
        want[i] =
            kind == PEER_STREAM_APPEND ? next_append(&r, i == 0 ? &first : &want[i - 1]) : random_message(&r, 11, 12);
        (void)peer_stream_encode(kind, &at, &want[i], &out);
        if (prng_below(&r, 3) == 0)
            peer_stream_encode_keep_alive(kind, &out);
    }
    frames = frames_of(&out);
    cr_assert_eq(out.messages, 0u);
    for (size_t from = 0; from < frames.len;) {
        size_t n = 1 + prng_below(&r, prng_below(&r, 2) ? 30 : 70000);
        if (n > frames.len - from)
            n = frames.len - from;
        cr_assert_eq(peer_stream_decode(&d, bytes_of(frames.data + from, n), &why), OK, "seed %zu: %s", (size_t)seed,
                     why);
        from += n;
    }
    cr_assert_eq(seen.next, (size_t)COUNT);
    peer_stream_decoder_deinit(&d);
    peer_out_deinit(&out);
    buf_deinit(&frames);
    for (size_t i = 0; i < COUNT; i++)
        raft_message_deinit(&want[i]);
}

Test(peer_stream, arrives_whole_however_it_is_cut)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        stream_round(seed, PEER_STREAM_APPEND);
        stream_round(seed, PEER_STREAM_MESSAGE);
    }
}

static bool no_message(void *ctx, struct raft_message *m)
{
    (void)ctx, (void)m;
    return true;
}

static const struct {
    const char *name;
    enum peer_stream_kind kind;
    const char *bytes;
    size_t len;
    err_t want;
} broken[] = {
    {"a message of 64 MiB and a byte", PEER_STREAM_MESSAGE, "\0\0\0\0\x04\0\0\1", 8, ERR_TOO_LARGE},
    {"a message of 2^63 bytes", PEER_STREAM_MESSAGE, "\x80\0\0\0\0\0\0\0", 8, ERR_TOO_LARGE},
    {"a kind that does not exist", PEER_STREAM_APPEND, "\3", 1, ERR_MALFORMED},
    {"2^40 entries", PEER_STREAM_APPEND, "\1\0\0\1\0\0\0\0\0", 9, ERR_TOO_LARGE},
    {"an entry of 2^40 bytes", PEER_STREAM_APPEND, "\1\0\0\0\0\0\0\0\1\0\0\1\0\0\0\0\0", 17, ERR_TOO_LARGE},
    {"a heartbeat on the append stream", PEER_STREAM_APPEND, "\2\0\0\0\0\0\0\0\2\x08\x08", 11, ERR_MALFORMED},
    {"a message that is none", PEER_STREAM_MESSAGE, "\0\0\0\0\0\0\0\2\xff\xff", 10, ERR_MALFORMED},
    {"two entries, the second broken", PEER_STREAM_APPEND,
     "\1\0\0\0\0\0\0\0\2\0\0\0\0\0\0\0\3\x22\1x\0\0\0\0\0\0\0\2\xff\xff\0\0\0\0\0\0\0\0", 38, ERR_MALFORMED},
    {"a keep-alive", PEER_STREAM_APPEND, "\0", 1, OK},
};

Test(peer_stream, broken_frames_end_it)
{
    for (size_t i = 0; i < ARRAY_LEN(broken); i++) {
        struct peer_stream_decoder d = {.kind = broken[i].kind, .from = 1, .to = 2, .message = no_message};
        const char *why = "";
        err_t err = peer_stream_decode(&d, bytes_of(broken[i].bytes, broken[i].len), &why);

        cr_expect_eq(err, broken[i].want, "%s: %s", broken[i].name, err_text(err));
        peer_stream_decoder_deinit(&d);
    }
}

Test(peer_stream, a_length_alone_takes_no_memory_to_speak_of)
{
    struct peer_stream_decoder d = {.kind = PEER_STREAM_MESSAGE, .from = 1, .to = 2, .message = no_message};
    const char *why;

    cr_assert_eq(peer_stream_decode(&d, bytes_of("\0\0\0\0\4\0\0\0x", 9), &why), OK); /* 64 MiB */
    cr_assert_leq(d.part->len, 1024u * 1024u);
    peer_stream_decoder_deinit(&d);
}
