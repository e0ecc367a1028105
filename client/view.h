/* view -- the key-value pairs of a range at one revision, sorted by key.
 *
 *   view --> chunks of up to 64 pairs --> pairs         all reference-counted
 *
 * A view is copy-on-write: changing a shared view creates a copy that shares all chunks except the changed one. So a
 * view that was handed out never changes, costs nothing to hand out, and is cheap to compare with a later one.
 *
 * Any thread may take and release references. Functions that take `struct view **` are for the writing thread. */
#ifndef ORLOP_CLIENT_VIEW_H
#define ORLOP_CLIENT_VIEW_H

#include "client/orlop.h"

struct view;

struct view *view_new(void);
struct view *view_ref(struct view *v);
void view_unref(struct view *v); /* NULL is fine */

void view_put(struct view **v, const struct orlop_kv *kv); /* copies */
void view_delete(struct view **v, struct orlop_bytes key); /* the key need not exist */
void view_set_revision(struct view **v, int64_t revision);

int64_t view_revision(const struct view *v);
size_t view_count(const struct view *v);
const struct orlop_kv *view_find(const struct view *v, struct orlop_bytes key); /* NULL: not found */
void view_list(const struct view *v, struct orlop_kv *out);                     /* writes view_count() pairs */
/* The keys from `first` on that begin with `prefix`, and lie before `end`, unless that is empty. */
struct view_range {
    struct orlop_bytes first, prefix, end;
};
/* Returns the number of those pairs. `out` NULL: only counts. */
size_t view_list_range(const struct view *v, const struct view_range *range, struct orlop_kv *out);
/* The events that turn `from` into `to`, one per key, in key order. Returns their number. `from` NULL: an empty view.
 * `out` NULL: only counts. */
size_t view_compare(const struct view *from, const struct view *to, struct orlop_event *out);

#endif
