#include "cmd/orlopctl/restore/undo/deletion.h"

#include <inttypes.h>

#include "base/buf.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "cmd/orlopctl/past/coverage.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/restore/undo/forerunners.h"

enum {
    HOUR_MS = 3600000,
    WHOLE_BACKUP = 0,   /* as a time */
    RELATED_MS = 60000, /* changes that are so close together may have one cause */
    ADMITTED_MS = 2000, /* an object that was admitted before the deletion may be stored so much later */
};

struct position {
    int64_t revision; /* 0: none */
    int64_t unix_ms;
};

struct burst { /* changes with at most RELATED_MS between them */
    struct position first, last;
    uint64_t count;
};

struct search {
    const struct subject *subject;
    struct position began;
    int64_t last_created, began_after; /* the revision of the object's last creation; that before `began` */
    struct buf former;                 /* struct position: earlier values of `began` */
    int64_t first_created;             /* the create revision of the first such object that was seen; 0: none */
    struct position release_update;    /* the last of an encrypted Helm release, */
    struct buf release_key;            /* which has this key */
    bool deleted;                      /* there was a deletion, even if its beginning is not known */
    bool inferred;                     /* `began` comes from the order of the changes */
    struct burst earlier;              /* the deletions of contents that led up to `began` */
    struct burst deletions;
    struct buf removals;     /* struct position: where that of one of the contents began */
    struct burst updates;    /* of the encrypted object, since the last creation */
    struct position suspect; /* the first of these that a deletion followed */
    bool created, was_alive; /* a creation was seen; it preceded `began` */
};

static bool is_related(const struct burst *b, struct position p)
{
    return b->count > 0 && p.unix_ms - b->last.unix_ms <= RELATED_MS;
}

static void add_to_burst(struct burst *b, struct position p)
{
    if (!is_related(b, p))
        *b = (struct burst){.first = p};
    b->last = p;
    b->count++;
}

static void note_creation(struct search *s, struct position p)
{
    if (s->updates.count > 0 && p.unix_ms - s->updates.first.unix_ms <= ADMITTED_MS)
        return;
    s->created = true;
    s->updates = (struct burst){0};
    s->suspect = (struct position){0};
}

static void note_deletion(struct search *s, struct position p)
{
    if (s->suspect.revision == 0 && is_related(&s->updates, p))
        s->suspect = s->updates.first;
}

static void note_beginning(struct search *s, struct position p, bool inferred)
{
    if (s->began.revision != 0)
        buf_append(&s->former, &s->began, sizeof s->began);
    s->began = p;
    s->began_after = s->last_created;
    s->deleted = true;
    s->inferred = inferred;
    s->was_alive = s->created;
    s->earlier = !inferred && is_related(&s->deletions, p) ? s->deletions : (struct burst){0};
}

static void take_own(struct search *s, struct results *l, struct position p)
{
    const struct bytes value = results_value(l->change->after), before = results_value(l->change->before);
    const struct object_meta is = object_meta_of(&l->arena, value), was = object_meta_of(&l->arena, before);

    if (s->first_created == 0)
        s->first_created = results_side(l->change->before).create_revision ?: p.revision;
    if (before.data == NULL) {
        s->last_created = p.revision;
        s->updates = (struct burst){0};
        note_creation(s, p);
    } else if (was.deleting) {
        s->deleted = true;
    } else if (was.readable && (is.deleting || value.data == NULL)) {
        note_beginning(s, p, false);
    } else if (value.data == NULL) {
        note_deletion(s, p);
        note_beginning(s, s->suspect.revision != 0 ? s->suspect : p, true);
    } else {
        add_to_burst(&s->updates, p);
    }
}

static void take_update(struct search *s, struct results *l, const struct object_name *name, struct position p)
{
    if (forerunners_begins_removal(s->subject, l)) {
        add_to_burst(&s->deletions, p);
    } else if (object_is_helm_release(name) && !object_meta_of(&l->arena, results_value(l->change->after)).readable) {
        s->release_update = p;
        buf_clear(&s->release_key);
        buf_append_bytes(&s->release_key, pb_bytes(l->change->key));
    }
}

static void take_removal(struct search *s, struct bytes key, struct position p)
{
    struct burst *b = &s->deletions;

    add_to_burst(b, p);
    if (!bytes_eq(key, buf_bytes(&s->release_key)))
        return;
    buf_clear(&s->release_key);
    if (s->release_update.revision < b->first.revision && b->first.unix_ms - s->release_update.unix_ms <= RELATED_MS)
        b->first = s->release_update;
}

static struct position position_of(const struct results *l)
{
    return (struct position){l->change->revision, (int64_t)l->change->unix_ms};
}

static void take_change(struct search *s, struct results *l)
{
    const struct position p = position_of(l);
    const struct bytes key = pb_bytes(l->change->key);
    const struct object_name name = object_name_of(s->subject->prefix, key);
    bool comes_and_goes;

    if (bytes_eq(key, s->subject->key))
        take_own(s, l, p);
    if (!subject_contains(s->subject, &name) || object_is(&name, "events"))
        return;
    if (forerunners_begins_removal(s->subject, l))
        buf_append(&s->removals, &p, sizeof p);
    comes_and_goes = object_is(&name, "pods", "replicasets", "jobs", "leases", "endpointslices", "services/endpoints");
    if (l->change->before == NULL) {
        note_creation(s, p);
        s->deletions.count = comes_and_goes ? s->deletions.count : 0;
    } else if (l->change->after == NULL) {
        note_deletion(s, p);
        if (!comes_and_goes)
            take_removal(s, key, p);
    } else if (!comes_and_goes) {
        take_update(s, l, &name, p);
    }
}

/* The subject's own key and those of its contents all have a slash and its first word. */
static void open_log(struct results *l, struct past *past, const struct subject *subject, uint64_t since_ms)
{
    const struct bytes name = object_name_of(subject->prefix, subject->key).name;
    const char *word = ctl_text(past->c, "%.*s", (int)name.len, (const char *)name.data);
    const Orloputl__Keys keys = {
        .prefix = ctl_text(past->c, "%.*s", (int)subject->prefix.len, (const char *)subject->prefix.data),
        .contains = ctl_text(past->c, "/%.*s", (int)strcspn(word, "."), word)};

    past_read_changes(past, keys, (Orloputl__Period){.since_unix_ms = since_ms}, l);
}

static struct search search_since(struct past *past, const struct subject *subject, uint64_t since_ms)
{
    struct search s = {.subject = subject};
    struct results l;

    open_log(&l, past, subject, since_ms);
    while (results_next_change(&l) != NULL)
        take_change(&s, &l);
    results_close(&l);
    buf_deinit(&s.release_key);
    return s;
}

static void search_deinit(struct search *s)
{
    buf_deinit(&s->former);
    buf_deinit(&s->removals);
}

static bool is_just_before(struct position p, struct position began)
{
    return p.revision < began.revision && began.unix_ms - p.unix_ms <= FORERUNNERS_MS;
}

/* The objects of an earlier namespace of that name went with its deletion, which is not the one to undo. */
static bool may_be_forerunner(const struct search *s, struct position p)
{
    return p.revision > s->began_after && is_just_before(p, s->began);
}

/* The search keeps no values, because it may go through weeks of changes. So that minute is read again, if it matters. */
static void add_forerunners(struct past *past, const struct search *s)
{
    const struct position *removals = (const void *)s->removals.data;
    struct forerunners found = {.arena = &past->c->arena, .subject = s->subject};
    bool has_any = false;
    struct results l;

    for (size_t i = 0; i < s->removals.len / sizeof *removals; i++)
        has_any |= may_be_forerunner(s, removals[i]);
    if (!has_any)
        return;
    open_log(&l, past, s->subject, (uint64_t)(s->began.unix_ms - FORERUNNERS_MS));
    while (results_next_change(&l) != NULL)
        if (may_be_forerunner(s, position_of(&l)))
            forerunners_take(&found, &l);
    results_close(&l);
    forerunners_end(&found, past);
}

/* NULL: the deletions that led up to it took no more than that minute. */
static const char *longer_burst_advice(struct ctl *c, const struct search *s)
{
    const struct position first = s->earlier.first;

    if (s->earlier.count == 0 || first.revision >= s->began.revision || is_just_before(first, s->began))
        return NULL;
    return ctl_text(c,
                    "Other objects of %s were deleted more than a minute before it, and stay deleted. To restore those "
                    "too, pass --rev %" PRId64 ".",
                    s->subject->text, first.revision - 1);
}

static void tell(const struct search *s)
{
    char when[MOMENT_TEXT_BYTES];

    moment_text((uint64_t)s->began.unix_ms, when);
    fprintf(stderr, "The deletion of %s began at %s, with revision %" PRId64 ".\n", s->subject->text, when,
            s->began.revision);
    if (s->inferred)
        fprintf(stderr, "Its object is encrypted, so that was inferred from the order of the changes. `orloputl backup "
                        "log` shows them, and --rev selects another state.\n");
}

static void tell_former(const struct search *s, int64_t before)
{
    const struct position *former = (const void *)s->former.data;
    char when[MOMENT_TEXT_BYTES];

    for (size_t i = s->former.len / sizeof *former; i-- > 0;) {
        moment_text((uint64_t)former[i].unix_ms, when);
        if (former[i].revision < before)
            fprintf(stderr, "An earlier deletion began at %s. To undo that one, pass --rev %" PRId64 ".\n", when,
                    former[i].revision - 1);
    }
}

/* Ends the program, unless this host's earlier local backup has the deletion. */
static void search_elsewhere(struct past *past, struct search *s, struct point_places host, const char *others)
{
    struct ctl *c = past->c;
    const char *earlier = host.earlier;
    const struct subject *subject = s->subject;
    const bool was_deleted = s->deleted;

    if (text_after(past->source.place, "s3:") != NULL && !line_given(&c->line, "bucket-as-of"))
        others = ctl_text(
            c, "%s. If objects were deleted from a versioned bucket, pass --bucket-as-of with a time just before that",
            others);
    if (host.first != NULL)
        others = ctl_text(c, "%s%s", others, local_other_backups(c));
    if (earlier != NULL)
        past->source = point_at_place(c, earlier, past->source.running.cluster);
    if (earlier != NULL && coverage_first_revision(past) != 0) {
        fprintf(stderr, "Searching this host's earlier backup in %s.\n", earlier);
        search_deinit(s);
        *s = search_since(past, subject, WHOLE_BACKUP);
    }
    if (s->began.revision == 0 && (was_deleted || s->deleted))
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the deletion of %s began at a time that the backup does not have; "
                 "see `orloputl backup list`, and pass --rev or --time if it has an earlier state%s",
                 subject->text, others);
    if (s->began.revision == 0)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the backup has no deletion of %s. Check the name, or pass --rev or "
                 "--time to restore the objects that it had then%s",
                 subject->text, others);
}

static const char *find(struct past *past, const struct subject *subject, struct point_places host)
{
    /* Most deletions are recent, and a search replays all that follows its start. */
    const struct {
        uint64_t since_ms;
        const char *name;
    } periods[] = {{clock_unix_ms() - 24 * HOUR_MS, "the last day"}, {WHOLE_BACKUP, "the whole backup"}};
    struct ctl *c = past->c;
    const struct coverage coverage = coverage_require(past);
    struct search s = search_since(past, subject, clock_unix_ms() - HOUR_MS);
    size_t searched = 0;
    const char *advice;
    int64_t began;

    for (; searched < ARRAY_LEN(periods) && (s.began.revision == 0 || (s.inferred && !s.was_alive)); searched++) {
        fprintf(stderr, "Searching %s for the deletion of %s.\n", periods[searched].name, subject->text);
        search_deinit(&s);
        s = search_since(past, subject, periods[searched].since_ms);
    }
    if (s.began.revision == 0)
        search_elsewhere(past, &s, host, coverage.others);
    tell(&s);
    add_forerunners(past, &s);
    advice = longer_burst_advice(c, &s);
    began = s.began.revision;
    if (searched < ARRAY_LEN(periods) && s.first_created > coverage.first_revision) {
        fprintf(stderr,
                "Searching the whole backup for other deletions. To skip that, give --rev the value %" PRId64 ".\n",
                began - 1);
        search_deinit(&s);
        s = search_since(past, subject, WHOLE_BACKUP);
    }
    tell_former(&s, began);
    search_deinit(&s);
    past->revision = began - 1;
    return advice;
}

const char *deletion_find(struct past *past, const struct subject *subject)
{
    struct ctl *c = past->c;
    const struct point_places host = past_uses_host(c) ? point_places(c, c->managed) : (struct point_places){0};

    past->source = point_at_place(c, host.first ?: backup_flags_target(c), past_cluster_id(c));
    return find(past, subject, host);
}
