/* lineage: its encoding, and the order of two membership histories. */
#include <criterion/criterion.h>

#include "server/node/lineage.h"
#include "tests/unit/support/leak_check.h"

TestSuite(lineage, .fini = leak_check);

enum { IDS_MAX = 8, INCARNATION = 0x1234, COUNT_AT = 24 };

struct history { /* each letter is a member ID */
    const char *members, *removed;
    bool recovered;
};

struct cluster {
    struct cluster_info info;
    struct member_info members[IDS_MAX];
    uint64_t removed[IDS_MAX];
};

static const struct cluster_info *cluster_of(struct history h, struct cluster *c)
{
    *c = (struct cluster){.info = {.members = c->members, .removed = c->removed, .recovered = h.recovered}};
    for (const char *id = h.members; *id != '\0'; id++)
        c->members[c->info.member_count++].id = (uint64_t)*id;
    for (const char *id = h.removed; *id != '\0'; id++)
        c->removed[c->info.removed_count++] = (uint64_t)*id;
    return &c->info;
}

static struct buf message_of(struct history h, char sender)
{
    struct cluster c;
    struct buf message = {0};

    lineage_encode(cluster_of(h, &c), (uint64_t)sender, INCARNATION, &message);
    return message;
}

Test(lineage, keeps_its_wire_format)
{
    static const uint64_t words[] = {'b', INCARNATION, 1, 2, 'a', 'b', 'c'};
    struct buf message = message_of((struct history){"ab", "c", true}, 'b');
    struct lineage l;

    cr_assert_eq(message.len, sizeof words);
    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        cr_expect_eq(be64_decode(message.data + 8 * i), words[i], "word %zu", i);
    cr_assert(lineage_decode(buf_bytes(&message), &l));
    cr_expect(l.sender == 'b' && l.expected == INCARNATION && l.recovered);
    cr_expect(bytes_eq(l.members, bytes_of(message.data + 32, 16)));
    cr_expect(bytes_eq(l.removed, bytes_of(message.data + 48, 8)));
    buf_deinit(&message);
}

Test(lineage, a_truncated_member_list_is_refused)
{
    struct buf message = message_of((struct history){"abc", "", false}, 'a');
    struct lineage l;

    cr_expect_not(lineage_decode((struct bytes){0}, &l));
    for (size_t len = 0; len < message.len; len++)
        cr_expect_not(lineage_decode(bytes_of(message.data, len), &l), "%zu bytes", len);
    buf_append_str(&message, "x");
    cr_expect_not(lineage_decode(buf_bytes(&message), &l), "a part of a removed ID");
    buf_deinit(&message);
}

Test(lineage, a_wrong_field_is_refused_and_changes_nothing)
{
    static const struct {
        const char *name;
        size_t at;
        uint64_t word;
    } rows[] = {
        {"an unlisted sender", 0, 'z'},
        {"a removed sender", 0, 'c'},
        {"no members", COUNT_AT, 0},
        {"more members than IDs", COUNT_AT, 4},
        {"a count whose size wraps around", COUNT_AT, (1ull << 61) + 2},
        {"the largest count", COUNT_AT, UINT64_MAX},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf message = message_of((struct history){"ab", "c", false}, 'a');
        struct lineage l = {0};

        be64_encode(message.data + rows[i].at, rows[i].word);
        cr_expect(!lineage_decode(buf_bytes(&message), &l) && l.sender == 0, "%s", rows[i].name);
        buf_deinit(&message);
    }
}

Test(lineage, orders_two_histories)
{
    static const struct {
        const char *name;
        struct history own, other; /* the sender is s */
        enum lineage_order order;
    } rows[] = {
        {"equal", {"as", "", false}, {"as", "", false}, LINEAGE_SAME},
        {"the sender lags", {"acs", "b", false}, {"abs", "", false}, LINEAGE_SAME},
        {"the sender was removed", {"ab", "s", false}, {"abs", "", false}, LINEAGE_SAME},
        {"a recovery removed the sender", {"a", "bs", true}, {"abs", "", false}, LINEAGE_SAME},
        {"others joined a sole voter", {"a", "", false}, {"abs", "", false}, LINEAGE_LATER},
        {"a member was replaced since", {"ab", "c", false}, {"as", "bc", false}, LINEAGE_LATER},
        {"a recovery followed", {"ab", "", false}, {"as", "b", true}, LINEAGE_LATER},
        {"others joined after a recovery", {"a", "b", true}, {"as", "b", true}, LINEAGE_LATER},
        {"recovered from before the sender joined", {"a", "b", true}, {"abs", "", false}, LINEAGE_REPLACED},
        {"each side added its own member", {"ab", "", false}, {"as", "", false}, LINEAGE_UNRELATED},
        {"a removal that the sender lacks", {"a", "b", false}, {"abs", "", false}, LINEAGE_UNRELATED},
        {"two recoveries", {"a", "b", true}, {"bs", "a", true}, LINEAGE_UNRELATED},
        {"no member in common", {"a", "", false}, {"s", "", false}, LINEAGE_UNRELATED},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buf message = message_of(rows[i].other, 's');
        struct cluster own;
        struct lineage other;

        cr_assert(lineage_decode(buf_bytes(&message), &other), "%s", rows[i].name);
        cr_expect_eq(lineage_compare(cluster_of(rows[i].own, &own), &other), rows[i].order, "%s", rows[i].name);
        buf_deinit(&message);
    }
}
