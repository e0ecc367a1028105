/* reply -- reads answers. Nothing is copied out of the message: what the accessors give points into
 * it. */
#include <assert.h>

#include "base/mem.h"
#include "base/os/huge_pages.h"
#include "client/orlop_private.h"
#include "proto/wire_next.h"

enum {
    TXN_DEPTH_MAX = 200,
    ROUNDING = 16, /* of an arena, for each of its pieces */
};

static bool read_into(struct orlop_reply *r, const struct reply_field *fields, struct bytes in);

static struct orlop_bytes borrow(struct bytes b)
{
    return (struct orlop_bytes){b.data, b.len};
}

static bool read_header(struct orlop_reply *r, struct bytes in)
{
    static const uint8_t numbers[] = {0,          ORLOP_CLUSTER_ID, ORLOP_MEMBER_ID, ORLOP_HEADER_REVISION,
                                      ORLOP_TERM, ORLOP_LEADER_ID};
    struct wire_field f;

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number < ARRAY_LEN(numbers))
            r->numbers[numbers[f.number]] = (int64_t)f.value;
    }
    return true;
}

static bool read_kv(struct orlop_kv *kv, struct bytes in)
{
    struct wire_field f;

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        switch (f.number) {
        case 1:
            kv->key = borrow(f.bytes);
            break;
        case 2:
            kv->create_revision = (int64_t)f.value;
            break;
        case 3:
            kv->mod_revision = (int64_t)f.value;
            break;
        case 4:
            kv->version = (int64_t)f.value;
            break;
        case 5:
            kv->value = borrow(f.bytes);
            break;
        case 6:
            kv->lease = (int64_t)f.value;
            break;
        }
    }
    return true;
}

static bool read_event(struct orlop_event *e, struct bytes in)
{
    struct wire_field f;

    e->type = ORLOP_PUT;
    e->kv = (struct orlop_kv){0};
    e->prev = (struct orlop_kv){0};
    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number == 1)
            e->type = f.value == 1 ? ORLOP_DELETE : ORLOP_PUT;
        else if ((f.number == 2 && !read_kv(&e->kv, f.bytes)) || (f.number == 3 && !read_kv(&e->prev, f.bytes)))
            return false;
    }
    return true;
}

static bool read_lease(struct orlop_kv *kv, struct bytes in)
{
    struct wire_field f;

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number == 1)
            kv->lease = (int64_t)f.value;
    }
    return true;
}

/* Of a transaction. It lives in the arena of the whole reply. */
static bool read_answer(struct orlop_reply *r, const struct orlop_reply *parent, struct bytes in)
{
    struct wire_field f;

    r->arena = parent->arena;
    r->text = "";
    r->depth = parent->depth + 1;
    if (r->depth > TXN_DEPTH_MAX)
        return false;
    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number > 0 && f.number < REPLY_TXN_ANSWERS && !read_into(r, reply_txn_answers[f.number], f.bytes))
            return false;
    }
    return true;
}

/* C strings: what is in the message does not end with NUL. */
static const char *text_of(struct orlop_reply *r, struct bytes b)
{
    char *s = arena_alloc(r->arena, b.len + 1);

    if (b.len > 0)
        memcpy(s, b.data, b.len);
    s[b.len] = 0;
    return s;
}

static bool read_member(struct orlop_reply *r, struct orlop_member *m, struct bytes in)
{
    struct wire_field f;
    const char **urls[2];
    size_t counts[2] = {0};

    for (struct bytes left = in; left.len > 0;) {
        if (!wire_next(&left, &f))
            return false;
        if (f.number == 3 || f.number == 4)
            counts[f.number - 3]++;
    }
    for (int i = 0; i < 2; i++)
        urls[i] = arena_zalloc(r->arena, (counts[i] + 1) * sizeof(char *));
    m->name = "";
    m->peer_urls = urls[0];
    m->client_urls = urls[1];
    while (in.len > 0 && wire_next(&in, &f)) {
        if (f.number == 1)
            m->id = f.value;
        else if (f.number == 2)
            m->name = text_of(r, f.bytes);
        else if (f.number == 3 || f.number == 4)
            *urls[f.number - 3]++ = text_of(r, f.bytes);
        else if (f.number == 5)
            m->is_learner = f.value != 0;
    }
    return true;
}

static bool add_member(struct orlop_reply *r, struct bytes in)
{
    struct orlop_member m = {0};

    if (!read_member(r, &m, in))
        return false;
    for (size_t i = 0; i < r->member_count; i++)
        if (r->members[i].id == m.id)
            return true; /* the answer to an addition names it twice: first alone, then among all */
    r->members[r->member_count++] = m;
    return true;
}

static bool read_alarm(struct orlop_alarm *alarm, struct bytes in)
{
    struct wire_field f;

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number == 1)
            alarm->member_id = f.value;
        else if (f.number == 2)
            alarm->type = (enum orlop_alarm_type)f.value;
    }
    return true;
}

static bool read_permission(struct orlop_permission *p, struct bytes in)
{
    struct wire_field f;

    while (in.len > 0) {
        if (!wire_next(&in, &f))
            return false;
        if (f.number == 1)
            p->right = (enum orlop_right)f.value;
        else if (f.number == 2)
            p->key = borrow(f.bytes);
        else if (f.number == 3)
            p->end = borrow(f.bytes);
    }
    return true;
}

static const struct reply_field *find(const struct reply_field *fields, uint64_t number)
{
    while (fields->number != 0 && fields->number != number)
        fields++;
    return fields;
}

/* Its items are zeroed one by one, just before they are read. */
static void *long_array(struct orlop_reply *r, size_t bytes)
{
    return huge_pages_advise(arena_alloc(r->arena, bytes), bytes);
}

static struct orlop_kv *add_kv(struct orlop_reply *r)
{
    r->kvs[r->kv_count] = (struct orlop_kv){0};
    return &r->kvs[r->kv_count++];
}

/* Events are checked now, and listed by orlop_events(). Their array can be several times as large as the message, and a
 * watch that catches up has megabytes of unread responses. */
static bool check_event(struct orlop_reply *r, const struct wire_field *f)
{
    struct orlop_event e;

    if (!read_event(&e, f->bytes))
        return false;
    r->event_field = f->number;
    r->event_count++;
    if (e.type == ORLOP_PUT)
        r->last_put = e.kv;
    return true;
}

static void list_events(struct orlop_reply *r)
{
    struct orlop_event *next = r->events = long_array(r, r->event_count * sizeof *r->events);
    struct wire_field f;

    for (struct bytes in = r->message; in.len > 0 && wire_next(&in, &f);)
        if (f.number == r->event_field)
            read_event(next++, f.bytes);
    assert(next == r->events + r->event_count);
}

/* Makes room for everything that may be there many times. */
static bool make_room(struct orlop_reply *r, const struct reply_field *fields, struct bytes in)
{
    size_t counts[M_NUMBER + 1] = {0}, kvs;
    struct wire_field f;

    while (in.len > 0) {
        const struct reply_field *field;
        if (!wire_next(&in, &f))
            return false;
        field = find(fields, f.number);
        counts[field->meaning] += field->number != 0;
    }
    kvs = counts[M_KV] + counts[M_KEY] + counts[M_LEASE];
    r->kvs = kvs > 1 ? long_array(r, kvs * sizeof *r->kvs) : &r->one;
    if (counts[M_ANSWER] > 0)
        r->answers = arena_zalloc(r->arena, counts[M_ANSWER] * sizeof *r->answers);
    if (counts[M_MEMBER] > 0)
        r->members = arena_zalloc(r->arena, counts[M_MEMBER] * sizeof *r->members);
    if (counts[M_ALARM] > 0)
        r->alarms = arena_zalloc(r->arena, counts[M_ALARM] * sizeof *r->alarms);
    if (counts[M_NAME] > 0)
        r->names = arena_zalloc(r->arena, counts[M_NAME] * sizeof *r->names);
    if (counts[M_PERMISSION] > 0)
        r->permissions = arena_zalloc(r->arena, counts[M_PERMISSION] * sizeof *r->permissions);
    return true;
}

static bool read_field(struct orlop_reply *r, const struct reply_field *field, const struct wire_field *f)
{
    switch ((enum meaning)field->meaning) {
    case M_HEADER:
        return read_header(r, f->bytes);
    case M_KV:
        return read_kv(add_kv(r), f->bytes);
    case M_KEY:
        add_kv(r)->key = borrow(f->bytes);
        return true;
    case M_LEASE:
        return read_lease(add_kv(r), f->bytes);
    case M_EVENT:
        return check_event(r, f);
    case M_ANSWER:
        return read_answer(&r->answers[r->answer_count++], r, f->bytes);
    case M_MEMBER:
        return add_member(r, f->bytes);
    case M_ALARM:
        return read_alarm(&r->alarms[r->alarm_count++], f->bytes);
    case M_NAME:
        r->names[r->name_count++] = text_of(r, f->bytes);
        return true;
    case M_PERMISSION:
        return read_permission(&r->permissions[r->permission_count++], f->bytes);
    case M_CHUNK:
        r->chunk = f->bytes;
        return true;
    case M_COUNT:
        r->count = (int64_t)f->value;
        return true;
    case M_MORE:
        r->more = f->value != 0;
        return true;
    case M_SUCCEEDED:
        r->succeeded = f->value != 0;
        return true;
    case M_NUMBER:
        r->numbers[field->which] = (int64_t)f->value;
        return true;
    }
    return true;
}

static bool read_into(struct orlop_reply *r, const struct reply_field *fields, struct bytes in)
{
    struct wire_field f;

    r->message = in;
    /* a second answer in the place of one */
    r->kv_count = r->event_count = r->answer_count = r->member_count = 0;
    r->alarm_count = r->name_count = r->permission_count = 0;
    if (!make_room(r, fields, in))
        return false;
    while (in.len > 0) {
        const struct reply_field *field;
        if (!wire_next(&in, &f))
            return false;
        field = find(fields, f.number);
        if (field->number != 0 && !read_field(r, field, &f))
            return false;
    }
    return true;
}

struct orlop_reply *reply_empty(size_t room)
{
    struct arena arena = {0};
    struct orlop_reply *r;

    arena_reserve(&arena, sizeof *r + room + 2 * ROUNDING);
    r = arena_zalloc(&arena, sizeof *r);
    r->own_arena = arena;
    r->arena = &r->own_arena;
    r->text = "";
    r->kvs = &r->one;
    list_init(&r->link);
    return r;
}

struct orlop_reply *reply_in(const struct reply_field *fields, struct bytes message, struct buf holder)
{
    struct orlop_reply *r = reply_empty(holder.data == NULL ? message.len : 0);

    r->received = holder;
    if (!read_into(r, fields, holder.data == NULL ? arena_copy(r->arena, message) : message)) {
        orlop_reply_free(r);
        return reply_error(ORLOP_INTERNAL, BYTES_LIT("the response is not a valid protobuf message"));
    }
    return r;
}

struct orlop_reply *reply_new(const struct reply_field *fields, struct bytes message)
{
    return reply_in(fields, message, (struct buf){0});
}

void reply_set_pairs(struct orlop_reply *r, const struct transport_pairs *p)
{
    r->numbers[ORLOP_CLUSTER_ID] = (int64_t)p->header.cluster_id;
    r->numbers[ORLOP_MEMBER_ID] = (int64_t)p->header.member_id;
    r->numbers[ORLOP_HEADER_REVISION] = p->header.revision;
    r->numbers[ORLOP_TERM] = (int64_t)p->header.raft_term;
    r->numbers[ORLOP_LEADER_ID] = (int64_t)p->header.leader_id;
    r->count = p->count;
    r->more = p->more;
    r->kv_count = p->kv_count;
    if (p->kv_count > 1)
        r->kvs = p->kvs;
    else if (p->kv_count == 1)
        r->one = p->kvs[0];
    r->unencoded = true;
}

void reply_append(struct orlop_reply *r, struct orlop_reply *rest)
{
    struct orlop_kv *kvs = arena_alloc(r->arena, (r->kv_count + rest->kv_count) * sizeof *kvs);

    memcpy(kvs, r->kvs, r->kv_count * sizeof *kvs);
    memcpy(kvs + r->kv_count, rest->kvs, rest->kv_count * sizeof *kvs);
    r->kvs = kvs;
    r->kv_count += rest->kv_count;
    r->more = rest->more;
    r->unencoded = true;
    assert(r->received.data == NULL);
    r->received = rest->received;
    arena_join(r->arena, rest->arena);
}

struct orlop_reply *reply_kv(const struct orlop_reply *of, const struct orlop_kv *kv)
{
    struct orlop_reply *r = reply_empty(kv->key.len + kv->value.len);

    memcpy(r->numbers, of->numbers, sizeof r->numbers);
    r->one = *kv;
    r->one.key = borrow(arena_copy(r->arena, bytes_of(kv->key.data, kv->key.len)));
    r->one.value = borrow(arena_copy(r->arena, bytes_of(kv->value.data, kv->value.len)));
    r->count = 1;
    r->kv_count = 1;
    r->unencoded = true;
    return r;
}

struct orlop_reply *reply_view(struct view *before, struct view *view)
{
    struct orlop_reply *r = reply_empty(0);

    r->before = before == NULL ? NULL : view_ref(before);
    reply_set_view(r, view);
    return r;
}

void reply_set_view(struct orlop_reply *r, struct view *view)
{
    view_unref(r->view);
    r->view = view_ref(view);
    r->numbers[ORLOP_HEADER_REVISION] = view_revision(view);
    r->count = (int64_t)view_count(view);
}

void orlop_reply_free(struct orlop_reply *r)
{
    struct arena arena;

    if (r == NULL)
        return;
    view_unref(r->view);
    view_unref(r->before);
    view_unref(r->source);
    buf_deinit(&r->received);
    arena = r->own_arena;
    arena_deinit(&arena);
}

/* The answer to a get, from what was made of it. */
static struct bytes encode(const struct orlop_reply *r, struct arena *arena)
{
    struct wire_header header = {.cluster_id = (uint64_t)r->numbers[ORLOP_CLUSTER_ID],
                                 .member_id = (uint64_t)r->numbers[ORLOP_MEMBER_ID],
                                 .revision = r->numbers[ORLOP_HEADER_REVISION],
                                 .raft_term = (uint64_t)r->numbers[ORLOP_TERM],
                                 .leader_id = (uint64_t)r->numbers[ORLOP_LEADER_ID]};
    struct buf message = {0};
    struct bytes out;

    wire_append_header(&message, WIRE_TAG(1), &header);
    for (const struct orlop_kv *kv = r->kvs; kv < r->kvs + r->kv_count; kv++)
        wire_append_kv(&message, WIRE_TAG(2),
                       &(struct wire_kv){.key = bytes_of(kv->key.data, kv->key.len),
                                         .value = bytes_of(kv->value.data, kv->value.len),
                                         .create_revision = kv->create_revision,
                                         .mod_revision = kv->mod_revision,
                                         .version = kv->version,
                                         .lease = kv->lease});
    wire_append_uint(&message, 3, r->more);
    wire_append_uint(&message, 4, (uint64_t)r->count);
    out = arena_copy(arena, buf_bytes(&message));
    buf_deinit(&message);
    return out;
}

/* --- accessors -------------------------------------------------------------------------------- */

enum orlop_code orlop_code(const struct orlop_reply *r)
{
    return (enum orlop_code)r->code;
}

const char *orlop_text(const struct orlop_reply *r)
{
    return r->text;
}

/* For what is made when somebody asks for it: one thread at a time has the reply. */
static struct orlop_reply *mutable(const struct orlop_reply *r)
{
    return (struct orlop_reply *)(uintptr_t)r;
}
#define MEMORY_OF_REPLY(r)                                                                                             \
    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) =                                     \
        mem_use(mem_origin((r)->arena->blocks))

const struct orlop_kv *orlop_kvs(const struct orlop_reply *reply, size_t *count)
{
    struct orlop_reply *r = mutable(reply);

    if (r->view != NULL && r->kv_count < view_count(r->view)) {
        MEMORY_OF_REPLY(r);
        r->kv_count = view_count(r->view);
        r->kvs = arena_alloc(r->arena, r->kv_count * sizeof *r->kvs);
        view_list(r->view, r->kvs);
    }
    *count = r->kv_count;
    return r->kvs;
}

const struct orlop_kv *orlop_find(const struct orlop_reply *r, struct orlop_bytes key)
{
    if (r->view != NULL)
        return view_find(r->view, key);
    for (size_t i = 0; i < r->kv_count; i++)
        if (bytes_eq(bytes_of(r->kvs[i].key.data, r->kvs[i].key.len), bytes_of(key.data, key.len)))
            return &r->kvs[i];
    return NULL;
}

/* It reads nothing of `of` that another thread may change. */
static struct orlop_reply *select_range(const struct orlop_reply *of, const struct view_range *range)
{
    struct orlop_allocator before __attribute__((unused, cleanup(mem_use_back))) = mem_use(mem_origin(of->view));
    struct orlop_reply *r = reply_empty(0);

    r->source = view_ref(of->view);
    r->numbers[ORLOP_HEADER_REVISION] = view_revision(r->source);
    r->kv_count = view_list_range(r->source, range, NULL);
    r->count = (int64_t)r->kv_count;
    if (r->kv_count > 1)
        r->kvs = arena_alloc(r->arena, r->kv_count * sizeof *r->kvs);
    view_list_range(r->source, range, r->kvs);
    return r;
}

static struct orlop_reply *no_view(const struct orlop_reply *r)
{
    MEMORY_OF_REPLY(r);

    return reply_error(ORLOP_INVALID_ARGUMENT, BYTES_LIT("only the view of a watch cache has ranges"));
}

struct orlop_reply *orlop_view_prefix(const struct orlop_reply *view, struct orlop_bytes prefix)
{
    return view->view != NULL ? select_range(view, &(struct view_range){prefix, prefix, {0}}) : no_view(view);
}

struct orlop_reply *orlop_view_range(const struct orlop_reply *view, struct orlop_bytes key, struct orlop_bytes end)
{
    const bool is_open = bytes_eq(bytes_of(end.data, end.len), BYTES_LIT("\0"));
    const struct view_range range = {key, {0}, is_open ? (struct orlop_bytes){0} : end};

    return view->view != NULL ? select_range(view, &range) : no_view(view);
}

int64_t orlop_count(const struct orlop_reply *r)
{
    return r->count;
}

bool orlop_more(const struct orlop_reply *r)
{
    return r->more;
}

const struct orlop_event *orlop_events(const struct orlop_reply *reply, size_t *count)
{
    struct orlop_reply *r = mutable(reply);

    if (r->view != r->before && r->events == NULL) {
        MEMORY_OF_REPLY(r);
        r->event_count = view_compare(r->before, r->view, NULL);
        r->events = arena_alloc(r->arena, (r->event_count + 1) * sizeof *r->events);
        view_compare(r->before, r->view, r->events);
    } else if (r->event_count > 0 && r->events == NULL) {
        MEMORY_OF_REPLY(r);
        list_events(r);
    }
    *count = r->event_count;
    return r->events;
}

bool orlop_succeeded(const struct orlop_reply *r)
{
    return r->succeeded;
}

const struct orlop_reply *orlop_answer(const struct orlop_reply *r, size_t i)
{
    return i < r->answer_count ? &r->answers[i] : NULL;
}

int64_t orlop_number(const struct orlop_reply *r, enum orlop_number which)
{
    return (size_t)which < ARRAY_LEN(r->numbers) ? r->numbers[which] : 0;
}

struct orlop_bytes orlop_chunk(const struct orlop_reply *r)
{
    return borrow(r->chunk);
}

const struct orlop_member *orlop_member_list(const struct orlop_reply *r, size_t *count)
{
    *count = r->member_count;
    return r->members;
}

const struct orlop_alarm *orlop_alarm_list(const struct orlop_reply *r, size_t *count)
{
    *count = r->alarm_count;
    return r->alarms;
}

const char *const *orlop_names(const struct orlop_reply *r, size_t *count)
{
    *count = r->name_count;
    return r->names;
}

const struct orlop_permission *orlop_permissions(const struct orlop_reply *r, size_t *count)
{
    *count = r->permission_count;
    return r->permissions;
}

struct orlop_bytes orlop_message(const struct orlop_reply *reply)
{
    struct orlop_reply *r = mutable(reply);

    if (r->unencoded) {
        MEMORY_OF_REPLY(r);
        r->message = encode(r, r->arena);
        r->unencoded = false;
    }
    return borrow(r->message);
}
