#include "cmd/orlopctl/objects/managers.h"

#include "cmd/orlopctl/objects/compare.h"
#include "cmd/orlopctl/print/print.h"

enum { MANAGERS_MAX = 64 }; /* entries of managedFields that are compared, each with each; objects have a few */

/* --- the parts of an object ------------------------------------------------------------------- */

enum part { PART_NONE, PART_STATUS, PART_METADATA, PART_CONTENT }; /* a later one matters more */

static bool has_text(const struct tree *object, const char *name, const char *text)
{
    return bytes_eq(tree_text(object, name), bytes_str(text));
}

/* A path of compare.h is in this member of the object, or is that member. */
static bool is_below(struct bytes path, struct bytes member)
{
    return bytes_start_with(path, member) && (path.len == member.len || strchr(".[ ", path.data[member.len]) != NULL);
}

struct changed {
    enum part part; /* the one that matters most */
    bool has_generation;
};

static void note_change(void *ctx, struct bytes path, const struct tree *, const struct tree *)
{
    struct changed *changed = ctx;
    const enum part part = is_below(path, BYTES_LIT("status"))     ? PART_STATUS
                           : is_below(path, BYTES_LIT("metadata")) ? PART_METADATA
                                                                   : PART_CONTENT;

    if (bytes_eq(path, BYTES_LIT("metadata.generation")))
        changed->has_generation = true;
    else if (part > changed->part)
        changed->part = part;
}

static bool has_status_subresource(const struct readable *r)
{
    const struct tree *entry = r->managers == NULL ? NULL : r->managers->first;

    while (entry != NULL && !has_text(entry, "subresource", "status"))
        entry = entry->next;
    return entry != NULL;
}

/* Without the subresource `status`, every write of the status raises the generation. With it, a new generation that
 * nothing else explains means that the content was changed, and changed back. A Deployment's annotations raise it too. */
static enum part changed_part(const struct readable *a, const struct readable *b)
{
    struct changed changed = {0};

    compare_trees(a->tree, b->tree, note_change, &changed);
    if (changed.part > PART_STATUS || !changed.has_generation)
        return changed.part;
    return has_status_subresource(a) || has_status_subresource(b) ? PART_CONTENT : changed.part;
}

bool managers_only_status_differs(const struct readable *a, const struct readable *b)
{
    return changed_part(a, b) == PART_STATUS;
}

/* Of the parts in which the entry has fields, the one that matters most. An entry without fields may have written any. */
static enum part owned_part(const struct tree *entry)
{
    const struct tree *fields = tree_get(entry, "fieldsV1");
    const bool has_status = tree_get(fields, "f:status") != NULL, has_metadata = tree_get(fields, "f:metadata") != NULL;

    if (has_text(entry, "subresource", "status"))
        return PART_STATUS;
    if ((!has_status && !has_metadata) || tree_count(fields) > (size_t)has_status + has_metadata)
        return PART_CONTENT;
    return has_metadata ? PART_METADATA : PART_STATUS;
}

/* --- the entries that have changed ------------------------------------------------------------ */

static void note_gain(void *ctx, struct bytes path, const struct tree *before, const struct tree *after)
{
    (void)path;
    *(bool *)ctx |= after != NULL && (before == NULL || after->first != NULL); /* or an empty set has got members */
}

static bool has_gained_fields(const struct tree *earlier, const struct tree *later)
{
    bool has_gained = false;

    compare_trees(tree_get(earlier, "fieldsV1"), tree_get(later, "fieldsV1"), note_gain, &has_gained);
    return has_gained;
}

/* `with_fields`: the entry that is found must also have all fields of `entry`. */
static bool has_entry(const struct tree *entries, const struct tree *entry, bool with_fields)
{
    static const char *const names[] = {"manager", "operation", "subresource", "time"};
    const size_t count = ARRAY_LEN(names);

    for (const struct tree *other = entries == NULL ? NULL : entries->first; other != NULL; other = other->next) {
        size_t same = 0;

        while (same < count &&
               compare_trees(tree_get(entry, names[same]), tree_get(other, names[same]), NULL, NULL) == 0)
            same++;
        if (same == count && !(with_fields && has_gained_fields(other, entry)))
            return true;
    }
    return false;
}

static struct bytes newest_time(const struct tree *entries)
{
    struct bytes newest = {0};

    for (const struct tree *entry = entries == NULL ? NULL : entries->first; entry != NULL; entry = entry->next) {
        if (bytes_cmp(tree_text(entry, "time"), newest) > 0)
            newest = tree_text(entry, "time");
    }
    return newest;
}

struct writers {
    const struct tree *entries[MANAGERS_MAX];
    size_t count;
};

/* The API server makes these entries: for the oldest managers together, and for fields from before managedFields. */
static bool is_placeholder(const struct tree *entry)
{
    return has_text(entry, "manager", "ancient-changes") || has_text(entry, "manager", "before-first-apply");
}

static struct writers changed_entries(const struct tree *earlier, const struct tree *later, bool with_fields)
{
    struct writers w = {0};

    for (const struct tree *entry = later->first; entry != NULL; entry = entry->next) {
        if (tree_text(entry, "manager").len > 0 && !is_placeholder(entry) && !has_entry(earlier, entry, with_fields))
            w.entries[w.count++] = entry;
    }
    return w;
}

/* A write also changes the entries of the managers from which it takes fields, but only its own entry gets a new time.
 * That time is in seconds, so if no time has changed, the writer is the manager that has gained fields. */
static struct writers writers_of(const struct tree *earlier, const struct tree *later)
{
    struct writers w;

    if (later == NULL || tree_count(later) > MANAGERS_MAX || (earlier != NULL && tree_count(earlier) > MANAGERS_MAX))
        return (struct writers){0};
    w = changed_entries(earlier, later, false);
    return w.count > 0 ? w : changed_entries(earlier, later, true);
}

/* --- who wrote -------------------------------------------------------------------------------- */

static bool includes_manager(const struct writers *w, struct bytes name)
{
    for (size_t i = 0; i < w->count; i++) {
        if (bytes_eq(tree_text(w->entries[i], "manager"), name))
            return true;
    }
    return false;
}

void managers_name(struct buf *out, const struct readable *earlier, const struct readable *later)
{
    const struct tree *entries = earlier == NULL ? NULL : earlier->managers;
    const struct writers all = writers_of(entries, later->managers);
    struct writers named = {0};
    enum part changed;
    bool is_explained = false;

    /* If the times have gone back, a restore has put old entries back. */
    if (all.count == 0 || bytes_cmp(newest_time(later->managers), newest_time(entries)) < 0)
        return;
    changed = earlier == NULL ? PART_NONE : changed_part(earlier, later);
    for (size_t i = 0; i < all.count; i++) {
        const struct bytes name = tree_text(all.entries[i], "manager");
        const enum part owned = owned_part(all.entries[i]);

        is_explained |= owned >= changed;
        if ((owned == PART_STATUS && changed > PART_STATUS) || includes_manager(&named, name))
            continue;
        buf_append_str(out, named.count == 0 ? "" : ", ");
        print_quote_if_needed(out, name);
        named.entries[named.count++] = all.entries[i];
    }
    if (named.count > 0 && !is_explained)
        buf_append_str(out, ", unknown");
}

static bool includes_person(struct writers w)
{
    for (size_t i = 0; i < w.count; i++) {
        if (bytes_start_with(tree_text(w.entries[i], "manager"), BYTES_LIT("kubectl")))
            return true;
    }
    return false;
}

bool managers_include_person(const struct readable *a, const struct readable *b)
{
    return includes_person(writers_of(a->managers, b->managers)) ||
           includes_person(writers_of(b->managers, a->managers));
}
