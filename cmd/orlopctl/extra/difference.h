/* difference -- the differences between two states of a range.
 *
 * Both states are read page by page in key order and merged, so memory does not grow with the number of keys. */
#ifndef ORLOP_CMD_ORLOPCTL_EXTRA_DIFFERENCE_H
#define ORLOP_CMD_ORLOPCTL_EXTRA_DIFFERENCE_H

#include "cmd/orlopctl/pieces.h"

struct difference {
    struct pieces before, after;
    const struct orlop_kv *a, *b; /* the next ones; NULL: there are none */
    bool used_a, used_b;          /* already returned */
};

/* Takes both, which are open. */
void difference_open(struct difference *d, struct pieces before, struct pieces after);
/* The next key that changed between the two states; a side is NULL if the key did not exist. Valid until the next
 * call. False: there are no more. */
bool difference_next(struct difference *d, const struct orlop_kv **before, const struct orlop_kv **after);
void difference_close(struct difference *d);

/* --- printing. A terminal changes only the colours and the width. */
enum mark { ADDED, REMOVED, CHANGED };
void print_coloured(const struct ctl *c, enum mark mark, const char *text);
void print_short(struct orlop_bytes b); /* unchanged if it is one line of text, otherwise quoted */
/* The same for a value, but a Kubernetes object is only named. On a terminal, the line is cut to the width that is left after
 * `used` columns, the key and a tab. */
void print_value(const struct ctl *c, const struct orlop_kv *kv, size_t used);
/* Ends the line that names a key, and lists the fields in which the values differ. False: nothing was printed, because
 * a value has none. */
bool difference_print_fields(const struct orlop_kv *before, const struct orlop_kv *after);
void difference_print(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after);
/* The same for a change that is still to be made. It names no field manager. */
void difference_print_planned(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after);
struct difference_fate {
    const char *name, *note; /* the note may be NULL */
};
/* Likewise, but JSON also gets the members "fate" and "note". */
void difference_print_fated(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after,
                            struct difference_fate fate);

#endif
