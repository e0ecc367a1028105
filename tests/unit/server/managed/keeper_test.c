/* Keepers on a simulated network, which delays requests and responses at random. */
#include "server/managed/keeper.h"

#include <criterion/criterion.h>

#include "admin/managed/issued.h"
#include "base/prng.h"
#include "server/auth/auth_change.h"
#include "server/managed/certificate_copies.h"
#include "tests/unit/support/leak_check.h"

enum { HOSTS_MAX = 5, STEP_MS = 100, ELECTION_MS = 1000 };

static struct host {
    struct managed managed; /* its directory */
    char *url;
    struct keeper *keeper; /* NULL: it is off */
    uint64_t boot_ms, serve_ms, leaderless_ms;
    bool leads, cannot_store, has_one_copy;
    bool is_older; /* its messages are those of 0.13.0 */
    const char *check_problem;
    enum keeper_order end;
    unsigned restarts;
    struct request {
        enum { NONE, SENT, ANSWERED } stage;
        const char *body; /* NULL while it is sent: a guest's */
    } requests[HOSTS_MAX];
} hosts[HOSTS_MAX];

static struct arena arena;
static struct member_info rows[HOSTS_MAX];
static struct cluster_info cluster;
static struct auth_state *store;
static struct prng dice;
static struct role_changes proposed;
static uint64_t now_ms, agreed_unix_ms;
static size_t host_count;

#define EACH_HOST(h) for (struct host *h = hosts; h < hosts + host_count; h++)

static void ask(void *ctx, const char *url, const char *body)
{
    EACH_HOST(to)
        if (strcmp(to->url, url) == 0)
            ((struct host *)ctx)->requests[to - hosts] =
                (struct request){SENT, body == NULL ? NULL : text_printf(&arena, "%s", body)};
}

static bool is_connected(void *ctx, uint64_t member_id)
{
    (void)ctx;
    return hosts[member_id - 1].keeper != NULL;
}

static void change_role(struct role_change change)
{
    Internalpb__AuthNames request = INTERNALPB__AUTH_NAMES__INIT;
    struct auth_state *next;

    request.name = pb_binary(change.name);
    cr_assert_eq((change.deletes ? auth_change_role_delete : auth_change_role_add)(store, &request, &next), STATUS_OK);
    auth_state_unref(store);
    store = next;
}

static void store_role(const char *name)
{
    change_role((struct role_change){bytes_str(name), false});
}

static void change_roles(void *ctx, const struct role_changes *changes)
{
    cr_assert(((const struct host *)ctx)->leads);
    proposed = *changes;
    for (size_t i = 0; i < proposed.count; i++)
        proposed.items[i].name = arena_copy(&arena, proposed.items[i].name);
}

static void switch_off(struct host *h)
{
    if (h->keeper != NULL) {
        const struct shared_state stored = keeper_state(h->keeper, &arena);

        h->managed.shared = shared_copy(&arena, &stored);
        keeper_free(h->keeper);
    }
    h->keeper = NULL;
    h->boot_ms = UINT64_MAX;
    memset(h->requests, 0, sizeof h->requests);
}

static void boot(struct host *h)
{
    h->keeper = keeper_new(
        &(struct keeper_options){&h->managed, now_ms, ELECTION_MS, false, ask, is_connected, change_roles, h});
    h->serve_ms = now_ms + prng_next(&dice) % 6000;
}

static void clear(void)
{
    EACH_HOST(h)
        switch_off(h);
    arena_deinit(&arena);
    arena = (struct arena){0};
    auth_state_unref(store);
    store = NULL;
}

static void finish(void)
{
    clear();
    leak_check();
}

TestSuite(keeper, .fini = finish);

static struct keeper_facts facts_of(const struct host *h)
{
    const bool serves =
        h->keeper != NULL && keeper_is_vetted(h->keeper) && now_ms >= h->serve_ms && h->leaderless_ms == 0;

    return (struct keeper_facts){.now_ms = now_ms,
                                 .cluster = &cluster,
                                 .auth = store,
                                 .cluster_id = 7,
                                 .member_id = (uint64_t)(h - hosts) + 1,
                                 .leaderless_ms = h->leaderless_ms,
                                 .agreed_unix_ms = agreed_unix_ms,
                                 .serves = serves,
                                 .leads = serves && h->leads,
                                 .cannot_store = h->cannot_store,
                                 .has_one_copy = h->has_one_copy};
}

static struct shared_state state_of(const struct host *h)
{
    const struct shared_state s = h->keeper == NULL ? h->managed.shared : keeper_state(h->keeper, &arena);

    return shared_copy(&arena, &s);
}

static const char *value_of(const struct host *h, const char *key)
{
    const struct shared_state s = state_of(h);

    return shared_get(&s, key);
}

static struct managed_message respond(const struct host *to, const struct managed_message *request)
{
    const struct keeper_facts f = facts_of(to);

    return keeper_response(to->keeper, &f, request, keeper_asked(to->keeper, &f, request));
}

/* NULL: the connection, or TLS, is refused. */
static const char *deliver(const struct host *from, const struct host *to, const char *body)
{
    const struct shared_state state = state_of(to);
    struct managed_message message;

    if (to->keeper != NULL && body == NULL)
        return succession_proofs(&state, to->url);
    if (to->keeper == NULL || !shared_agree(&state, &from->managed.shared, SHARED_PEER_CA_KEY))
        return NULL;
    cr_assert_null(managed_message_decode(&arena, bytes_str(body), &message));
    message.knows_horizon = !from->is_older;
    message = respond(to, &message);
    body = managed_message_encode(&arena, &message);
    if (to->is_older)
        strstr((char *)(uintptr_t)body, "\"horizon\"")[1] = '-';
    return body;
}

static void advance_request(struct host *from, const struct host *to)
{
    struct request *r = &from->requests[to - hosts];

    if (r->stage == SENT) {
        *r = (struct request){ANSWERED, deliver(from, to, r->body)};
    } else if (r->stage == ANSWERED) {
        r->stage = NONE;
        keeper_answered(from->keeper, now_ms, to->url, r->body == NULL ? 0 : 200, bytes_str(r->body ?: ""));
    }
}

static void step(struct host *h)
{
    const struct keeper_facts f = facts_of(h);

    EACH_HOST(to)
        if (prng_next(&dice) % 3 != 0)
            advance_request(h, to);
    keeper_stored(h->keeper, keeper_generation(h->keeper), NULL);
    h->end = keeper_step(h->keeper, &f);
    while (proposed.count > 0)
        change_role(proposed.items[--proposed.count]);
    if (h->end == KEEPER_CHECK)
        keeper_checked(h->keeper, now_ms, h->check_problem);
    if (h->end >= KEEPER_RESTART)
        switch_off(h);
    if (h->end == KEEPER_RESTART) {
        h->restarts++;
        h->boot_ms = now_ms + prng_next(&dice) % 5000;
    }
}

/* Returns the fewest members that served at any moment. */
static size_t run(uint64_t ms)
{
    size_t fewest = host_count;

    for (const uint64_t until_ms = now_ms + ms; now_ms < until_ms; now_ms += STEP_MS) {
        size_t serving = 0;

        EACH_HOST(h) {
            if (h->keeper == NULL && now_ms >= h->boot_ms)
                boot(h);
            if (h->keeper != NULL)
                step(h);
        }
        EACH_HOST(h)
            serving += facts_of(h).serves;
        fewest = serving < fewest ? serving : fewest;
    }
    return fewest;
}

/* The first one leads. */
static void found(size_t count, uint64_t seed)
{
    struct shared_state s = shared_new(&arena);

    clear();
    prng_init(&dice, seed);
    now_ms = 1000;
    agreed_unix_ms = 0;
    store = auth_state_new();
    host_count = count;
    cluster = (struct cluster_info){.members = rows, .member_count = count};
    shared_set(&s, SHARED_ID, "first");
    shared_set(&s, SHARED_PEER_CA_KEY, "ca");
    shared_set(&s, SHARED_BACKUP_KEYS, "<first>\n");
    for (size_t i = 0; i < count; i++) {
        char *name = text_printf(&arena, "%c", (int)('a' + i));

        hosts[i] = (struct host){.managed = {.arena = &arena, .name = name, .address = name, .shared = s},
                                 .url = text_printf(&arena, "https://%s:2380", name),
                                 .leads = i == 0};
        rows[i] = (struct member_info){.id = i + 1, .name = name, .peer_urls = &hosts[i].url, .peer_url_count = 1};
    }
    run(10000);
}

static struct managed_message change_at(const struct host *h, const char *key, const char *value)
{
    struct managed_message m = {.state = state_of(h), .name = h->managed.name, .url = h->url, .changes_settings = true};

    m.base = settings_serial(&m.state);
    shared_set(&m.state, key, value);
    settings_stamp(&m.state, 1, 0);
    return m;
}

static void set(const struct host *h, const char *key, const char *value)
{
    const struct managed_message m = change_at(h, key, value);

    keeper_merge(h->keeper, &m.state);
}

/* --- settings --- */

Test(keeper, restarts_keep_a_quorum_however_long_they_take)
{
    for (uint64_t seed = 1; seed <= 9; seed++) {
        found(3 + seed % 3, seed);
        set(&hosts[seed % host_count], SHARED_WITNESS, "file:///one");
        cr_assert_gt(run(prng_next(&dice) % 15000), host_count / 2, "seed %d", (int)seed);
        EACH_HOST(h) {
            if (h->keeper != NULL && *value_of(h, SHARED_WITNESS) != '\0') {
                set(h, SHARED_WITNESS, "file:///two");
                break;
            }
        }
        cr_assert_gt(run(90000), host_count / 2, "seed %d", (int)seed);
        EACH_HOST(h)
            cr_assert_str_eq(h->managed.shared.witness, "file:///two", "seed %d", (int)seed);
    }
}

Test(keeper, a_restart_waits_for_a_member_that_is_down)
{
    for (size_t count = 2; count <= 3; count++) {
        found(count, 1);
        switch_off(&hosts[1]);
        set(&hosts[0], SHARED_WITNESS, "file:///one");
        cr_assert_eq(run(60000), count - 1);
        boot(&hosts[1]);
        run(60000);
        EACH_HOST(h)
            cr_assert_eq(h->restarts, 1);
    }
}

Test(keeper, nobody_restarts_while_one_member_has_the_only_copy)
{
    found(2, 1);
    hosts[1].has_one_copy = true;
    set(&hosts[0], SHARED_WITNESS, "file:///one");
    cr_assert_eq(run(60000), 2);
}

Test(keeper, a_restart_does_not_count_on_a_member_whose_disk_hangs)
{
    found(3, 1);
    hosts[2].cannot_store = true;
    set(&hosts[0], SHARED_WITNESS, "file:///one");
    cr_assert_eq(run(60000), 3);
    hosts[2].cannot_store = false;
    run(60000);
    EACH_HOST(h)
        cr_assert_eq(h->restarts, 1);
}

Test(keeper, a_failed_check_stops_the_restarts_until_it_passes)
{
    found(3, 1);
    hosts[0].check_problem = "invalid flag";
    set(&hosts[2], SHARED_WITNESS, "file:///one");
    cr_assert_eq(run(60000), 3);
    hosts[0].check_problem = NULL;
    cr_assert_eq(run(60000), 2);
    cr_assert_eq(hosts[2].restarts, 1);
}

Test(keeper, a_member_without_a_quorum_restarts_alone)
{
    found(2, 1);
    switch_off(&hosts[1]);
    hosts[0].leaderless_ms = 2 * (uint64_t)ELECTION_MS;
    set(&hosts[0], SHARED_WITNESS, "file:///one");
    run(5000);
    cr_assert_eq(hosts[0].restarts, 0, "an election may be under way");
    hosts[0].leaderless_ms = 60000;
    run(5000);
    cr_assert_eq(hosts[0].restarts, 1);
}

Test(keeper, the_leader_takes_one_of_two_changes_at_once)
{
    struct managed_message one, other;

    found(3, 1);
    one = change_at(&hosts[1], SHARED_BACKUP_DELAY, "1s");
    other = change_at(&hosts[2], SHARED_BACKUP_DELAY, "2s");
    cr_assert_eq(respond(&hosts[1], &one).verdict, MANAGED_CONFLICT);
    cr_assert_eq(respond(&hosts[0], &one).verdict, MANAGED_MERGED);
    cr_assert_eq(respond(&hosts[0], &other).verdict, MANAGED_CONFLICT);
    cr_assert_eq(run(5000), 3);
    cr_assert_str_eq(value_of(&hosts[2], SHARED_BACKUP_DELAY), "1s");
}

/* --- leaving --- */

static void remove_third(void)
{
    static uint8_t barred[] = "c";

    switch_off(&hosts[2]);
    cluster.member_count = 2;
    cluster.barred_names = (struct buf){.data = barred, .len = sizeof barred};
    run(5000);
}

Test(keeper, a_server_that_has_left_gets_nothing_and_changes_nothing)
{
    struct managed_message unnamed;

    found(3, 1);
    remove_third();
    set(&hosts[0], SHARED_K3S_TOKEN, "secret");
    boot(&hosts[2]);
    set(&hosts[2], SHARED_BACKUP_DELAY, "8s");
    set(&hosts[2], SHARED_BACKUP_DELAY, "9s");
    run(70000);
    cr_assert_str_eq(value_of(&hosts[2], SHARED_K3S_TOKEN), "");
    cr_assert_str_eq(value_of(&hosts[1], SHARED_BACKUP_DELAY), "");
    unnamed = (struct managed_message){.state = state_of(&hosts[2]), .name = "", .url = ""};
    cr_assert_null(respond(&hosts[1], &unnamed).state.entries);
    cr_assert_str_eq(value_of(&hosts[1], SHARED_BACKUP_DELAY), "");
}

Test(keeper, a_copy_of_a_member_changes_nothing)
{
    for (int has_leader = 0; has_leader <= 1; has_leader++) {
        struct managed_message copy;

        found(3, 1);
        hosts[0].leaderless_ms = !has_leader;
        copy = change_at(&hosts[1], SHARED_BACKUP_DELAY, "9s");
        copy.url = "https://copy:2380";
        server_set_url(&copy.state, "b", copy.url);
        shared_set(&copy.state, SHARED_MEMBERS, "a=https://a:2380,b=https://copy:2380");
        cr_assert_eq(respond(&hosts[0], &copy).verdict, MANAGED_LEFT);
        copy.changes_settings = false;
        respond(&hosts[0], &copy);
        cr_assert_str_empty(value_of(&hosts[0], SHARED_BACKUP_DELAY));
        cr_assert_str_eq(value_of(&hosts[0], SHARED_MEMBERS), value_of(&hosts[2], SHARED_MEMBERS));
        cr_assert_str_eq(value_of(&hosts[0], SHARED_SERVER "b"), has_leader ? hosts[1].url : copy.url);
        succession_begin(&copy.state);
        cr_assert(!has_leader || respond(&hosts[0], &copy).verdict == MANAGED_FOREIGN);
    }
}

/* --- succession --- */

static void recover_on(struct host *h, bool with_new_keys)
{
    struct shared_state *s = &h->managed.shared;

    switch_off(h);
    if (*s->predecessors == '\0') /* a repeated recovery reads the same backup */
        shared_set(s, SHARED_PREDECESSORS, s->members);
    shared_set(s, SHARED_MEMBERS, text_printf(&arena, "%s=%s", h->managed.name, h->url));
    succession_begin(s);
    if (with_new_keys) {
        succession_drop_ca(s);
        shared_set(s, SHARED_PEER_CA_KEY, "new ca");
    }
    h->leads = false;
    boot(h);
    h->serve_ms = UINT64_MAX;
}

static void expect_end_before_serving(struct host *h, enum keeper_order end)
{
    boot(h);
    for (int i = 0; i < 100 && h->keeper != NULL; i++) {
        cr_assert_not(keeper_is_vetted(h->keeper));
        run(STEP_MS);
    }
    cr_assert_eq(h->end, end);
}

Test(keeper, an_old_member_follows_its_successor_and_brings_its_keys)
{
    found(3, 1);
    switch_off(&hosts[0]);
    set(&hosts[1], SHARED_BACKUP_KEYS, "<later>\n<first>\n");
    switch_off(&hosts[1]);
    switch_off(&hosts[2]);
    recover_on(&hosts[0], false);
    recover_on(&hosts[0], false);
    expect_end_before_serving(&hosts[1], KEEPER_FOLLOW);
    cr_assert_str_eq(value_of(&hosts[1], SHARED_ID), value_of(&hosts[0], SHARED_ID));
    cr_assert_str_eq(value_of(&hosts[1], SHARED_BACKUP_KEYS), "<first>\n<later>\n");
}

Test(keeper, an_old_member_stops_without_following_after_new_keys_or_its_removal)
{
    for (int with_new_keys = 0; with_new_keys <= 1; with_new_keys++) {
        found(3, 1);
        if (!with_new_keys)
            remove_third();
        EACH_HOST(h)
            switch_off(h);
        recover_on(&hosts[0], with_new_keys);
        expect_end_before_serving(&hosts[2], KEEPER_DISMISS);
        cr_assert_str_eq(value_of(&hosts[2], SHARED_ID), "first");
    }
}

Test(keeper, a_successor_at_another_url_retires_nobody)
{
    found(3, 1);
    remove_third();
    recover_on(&hosts[2], false);
    cr_assert_eq(run(70000), 2);
    cr_assert_str_eq(value_of(&hosts[0], SHARED_ID), "first");
}

Test(keeper, neither_of_two_recoveries_wins)
{
    found(2, 1);
    recover_on(&hosts[0], false);
    recover_on(&hosts[1], false);
    hosts[0].serve_ms = hosts[1].serve_ms = 0;
    run(5000);
    cr_assert_eq(run(70000), 2);
    cr_assert_not(keeper_may_join(hosts[0].keeper));
}

Test(keeper, nobody_joins_beside_a_member_that_stops_or_a_stranger_without_a_leader)
{
    struct keeper_facts f;

    found(2, 1);
    recover_on(&hosts[0], false);
    recover_on(&hosts[1], false);
    hosts[1].leaderless_ms = 1;
    run(10000);
    cr_assert_not(keeper_may_join(hosts[0].keeper));
    switch_off(&hosts[0]);
    boot(&hosts[0]);
    f = facts_of(&hosts[0]);
    for (int status = 503; status >= 0; status -= 503, f.now_ms += 5000) {
        keeper_step(hosts[0].keeper, &f);
        keeper_answered(hosts[0].keeper, f.now_ms + 4000, hosts[1].url, status, (struct bytes){0});
        keeper_step(hosts[0].keeper, &f);
        cr_assert_eq(keeper_may_join(hosts[0].keeper), status == 0);
    }
}

Test(keeper, a_proof_of_new_keys_holds_only_at_its_own_url)
{
    struct shared_state old, next;

    found(1, 1);
    old = state_of(&hosts[0]);
    recover_on(&hosts[0], true);
    next = state_of(&hosts[0]);
    cr_assert(succession_is_proven(&old, "https://a:2380", succession_proofs(&next, "https://a:2380")));
    cr_assert_not(succession_is_proven(&old, "https://b:2380", succession_proofs(&next, "https://a:2380")));
    cr_assert_not(succession_is_proven(&next, "https://a:2380", succession_proofs(&next, "https://a:2380")));
}

Test(keeper, a_sole_voter_waits_to_be_dialled)
{
    struct managed_message call = {.name = "later", .url = "https://later:2380", .serves = true};

    found(1, 1);
    switch_off(&hosts[0]);
    boot(&hosts[0]);
    run(ELECTION_MS - STEP_MS);
    cr_assert_not(keeper_is_vetted(hosts[0].keeper));
    call.state = state_of(&hosts[0]);
    succession_begin(&call.state);
    respond(&hosts[0], &call);
    run(STEP_MS);
    cr_assert_eq(hosts[0].end, KEEPER_FOLLOW);
}

/* As `restore --whole-cluster` does, if it is killed after its first request. */
Test(keeper, a_restore_reaches_every_member_from_the_first_that_accepts_it)
{
    for (size_t first = 0; first < 3; first++) {
        struct managed_message call = {.name = "command", .url = "https://command:2380"};

        found(3, 1);
        call.state = state_of(&hosts[0]);
        succession_begin(&call.state);
        respond(&hosts[first], &call);
        run(STEP_MS);
        cr_assert_eq(hosts[first].end, KEEPER_FOLLOW);
        boot(&hosts[first]);
        while (!keeper_is_vetted(hosts[first].keeper))
            run(STEP_MS);
        EACH_HOST(h)
            cr_assert_str_eq(value_of(h, SHARED_ID), call.state.id);
    }
}

Test(keeper, the_leader_copies_revocations_into_the_store)
{
    struct shared_state s;

    found(3, 1);
    s = state_of(&hosts[2]);
    shared_set(&s, SHARED_REVOKED "0A", "revoked");
    shared_set(&s, SHARED_REVOKED "0b", "revoked");
    keeper_merge(hosts[2].keeper, &s);
    run(5000);
    cr_expect_eq(store->roles.count, 2);
    cr_expect_not_null(auth_state_role(store, BYTES_LIT("orlop-revoked:0A")));
}

Test(keeper, a_member_writes_the_revocations_of_its_data_before_it_serves)
{
    struct host *h = &hosts[0];
    struct keeper_facts f;

    found(1, 1);
    switch_off(h);
    shared_set(&h->managed.shared, SHARED_REVOKED "01", "revoked");
    shared_set(&h->managed.shared, SHARED_REVOKED "01", ""); /* as new keys do */
    store_role("orlop-revoked:01");
    store_role("orlop-revoked:02");
    store_role("orlop-revoked:no serial");
    boot(h);
    now_ms += ELECTION_MS;
    f = facts_of(h);
    keeper_stored(h->keeper, keeper_generation(h->keeper), NULL);
    (void)keeper_step(h->keeper, &f);
    cr_expect_not(keeper_is_vetted(h->keeper));
    run(STEP_MS);
    cr_expect(keeper_is_vetted(h->keeper));
    cr_expect_str_eq(value_of(h, SHARED_REVOKED "01"), "");
    cr_expect_str_eq(value_of(h, SHARED_REVOKED "02"), "revoked");
    cr_expect_str_eq(value_of(h, SHARED_REVOKED "no serial"), "");
}

static void copy_to_store(const struct shared_state *s)
{
    for (certificate_copies_changes(s, store, &proposed); proposed.count > 0;
         certificate_copies_changes(s, store, &proposed))
        while (proposed.count > 0)
            change_role(proposed.items[--proposed.count]);
}

static struct shared_state with_store(const struct shared_state *s)
{
    const struct shared_state taken = certificate_copies_take(s, store);
    struct shared_state merged = shared_copy(&arena, s);

    shared_merge(&merged, &taken);
    shared_check(&merged);
    return merged;
}

Test(keeper, issued_certificates_return_from_the_store_with_their_marks)
{
    struct shared_state s = shared_new(&arena), old, taken;

    store = auth_state_new();
    shared_set(&s, SHARED_ISSUED "01", "9 first");
    old = shared_copy(&arena, &s);
    copy_to_store(&s);
    shared_set(&s, SHARED_ISSUED "01", "9,user first");
    shared_set(&s, SHARED_ISSUED "02", "9,confined second");
    shared_set(&s, SHARED_ISSUED "03", "9 third");
    copy_to_store(&s);
    store_role("orlop-issued:04:other-ca:9:fourth");
    store_role("orlop-issued:05");
    store_role(text_printf(&arena, "orlop-issued:06:%s:9:no name", issued_role_tag(&s)));
    store_role("orlop-issued:before:99:forged");
    taken = with_store(&old);
    cr_expect_str_eq(shared_digest(&taken, ""), shared_digest(&s, ""));
    store->enabled = true;
    taken = with_store(&old);
    cr_expect_str_eq(shared_get(&taken, SHARED_ISSUED "03"), "9,user third");
}

static void add_entries(struct shared_state *s, const char *prefix, size_t count, const char *value)
{
    struct shared_entry *entries = arena_alloc(&arena, count * sizeof *entries);

    for (size_t i = 0; i < count; i++)
        entries[i] =
            (struct shared_entry){.key = text_printf(&arena, "%s%032zx", prefix, i), .value = value, .version = 1};
    shared_merge_entries(s, entries, count);
}

Test(keeper, roles_cannot_flood_the_shared_state_or_push_out_what_matters)
{
    struct shared_state s = shared_new(&arena), taken;
    const char *tag = issued_role_tag(&s);

    store = auth_state_new();
    add_entries(&s, SHARED_REVOKED, UNKNOWN_REVOCATIONS_MAX - 1, "revoked");
    shared_set(&s, SHARED_ISSUED "c", "9 known");
    for (int i = 0; i < 4; i++)
        store_role(text_printf(&arena, "orlop-revoked:%c", 'a' + i));
    taken = with_store(&s);
    cr_expect(*shared_get(&taken, SHARED_REVOKED "a") != '\0' && *shared_get(&taken, SHARED_REVOKED "b") == '\0');
    cr_expect(issued_list(&taken).items[0].is_revoked);

    shared_set(&s, "filler", text_printf(&arena, "%0*d", (int)(ISSUED_BYTES_MAX - issued_state_bytes(&s)), 0));
    for (int i = 0; i < 1500; i++)
        store_role(text_printf(&arena, "orlop-issued:%032x:%s:%d:device", 0x10000 + i, tag, 1000 + i));
    taken = with_store(&s);
    cr_expect_leq(issued_state_bytes(&taken), SHARED_BYTES_MAX);
    cr_expect_null(issued_find(issued_list(&taken), text_printf(&arena, "%032x", 0x10000)));
    cr_expect_not_null(issued_find(issued_list(&taken), text_printf(&arena, "%032x", 0x10000 + 1499)));
}

/* Besides the `old` records: a revoked one that ended with them, one that ended later, and a revocation without one. */
static struct shared_state issue_many(size_t old)
{
    struct shared_state s = state_of(&hosts[1]);

    add_entries(&s, SHARED_ISSUED, old, "1000 old");
    shared_set(&s, SHARED_ISSUED "a", "1000 old");
    shared_set(&s, SHARED_ISSUED "b", "1001 later");
    for (int i = 0; i < 3; i++)
        shared_set(&s, text_printf(&arena, SHARED_REVOKED "%c", 'a' + i), "revoked");
    keeper_merge(hosts[1].keeper, &s);
    return s;
}

static void expect_forgotten(struct shared_state s)
{
    cr_expect_eq(shared_horizon_s(&s), 1001);
    cr_assert_eq(issued_list(&s).count, 1);
    cr_expect(issued_list(&s).items[0].is_revoked);
    cr_expect(*shared_get(&s, SHARED_REVOKED "a") == '\0' && *shared_get(&s, SHARED_REVOKED "c") != '\0');
}

static size_t records_after(uint64_t ms)
{
    struct shared_state s;

    run(ms);
    s = state_of(&hosts[0]);
    return issued_list(&s).count;
}

Test(keeper, old_certificates_are_forgotten_everywhere_and_do_not_return)
{
    const uint64_t due_ms = (1001 + (uint64_t)FORGET_AFTER_S) * 1000;
    struct shared_state empty, old;

    found(2, 1);
    empty = state_of(&hosts[0]);
    agreed_unix_ms = due_ms;
    issue_many(RECORDS_KEPT - 2);
    cr_expect_eq(records_after(1500), RECORDS_KEPT, "they need no room");
    agreed_unix_ms = due_ms - 1;
    old = issue_many(RECORDS_KEPT - 1);
    cr_expect_eq(records_after(1500), RECORDS_KEPT + 1, "they have not expired long enough ago");
    agreed_unix_ms = 0;
    hosts[1].is_older = true;
    switch_off(&hosts[1]);
    boot(&hosts[1]);
    cr_expect_eq(records_after(1500), RECORDS_KEPT + 1, "the clocks do not agree");
    agreed_unix_ms = due_ms;
    cr_expect_eq(records_after(500), RECORDS_KEPT + 1, "a member runs an earlier release");
    hosts[1].is_older = false;
    switch_off(&hosts[1]);
    run(1500);
    boot(&hosts[1]);
    run(4000);
    keeper_merge(hosts[0].keeper, &old);
    EACH_HOST(h)
        expect_forgotten(state_of(h));
    cr_expect_eq(store->roles.count, 4, "the horizon, one record and two revocations");
    expect_forgotten(with_store(&empty));
    expect_forgotten(with_store(&old));
}
