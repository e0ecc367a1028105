/* view -- human-readable keys and values, used only if standard output is a terminal.
 *
 * A single key is shown in full; with several, each value gets one line. Binary data is quoted, so stored escape
 * sequences cannot control the terminal. A Kubernetes object is shown as in object_view.h. Long output goes
 * through $PAGER, or less. */
#ifndef ORLOP_CMD_ORLOPCTL_PRINT_VIEW_H
#define ORLOP_CMD_ORLOPCTL_PRINT_VIEW_H

#include "cmd/orlopctl/ctl.h"

bool view_is_wanted(const struct ctl *c);
/* Prints the start of a line that is too long, and its total size. */
void view_cut(struct buf *out, struct bytes line, size_t columns, size_t bytes);
void view_keys(Mvccpb__KeyValue *const *kvs, size_t count, bool with_values);

struct view { /* the same, key by key */
    bool is_single, with_values, has_overflowed;
    size_t rows, columns;
    struct buf text;
};
void view_begin(struct view *v, size_t count, bool with_values);
void view_add(struct view *v, const Mvccpb__KeyValue *kv);
void view_end(struct view *v);

#endif
