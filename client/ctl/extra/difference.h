/* difference -- what differs between two states of a range.
 *
 * Both come in the order of their keys and are read side by side, page by page: memory does not
 * grow with the number of keys. */
#ifndef ORLOP_CLIENT_CTL_DIFFERENCE_H
#define ORLOP_CLIENT_CTL_DIFFERENCE_H

#include "client/ctl/pieces.h"

struct difference {
    struct pieces before, after;
    const struct orlop_kv *a, *b; /* the next ones; NULL: there are none */
    bool used_a, used_b;          /* they are behind us */
};

/* Takes the requests. */
void difference_open(struct difference *d, struct orlop_request *before, struct orlop_request *after);
/* The next key that was written between the two: NULL where there was none. They are good until the
 * following call. False: there is no more. */
bool difference_next(struct difference *d, const struct orlop_kv **before, const struct orlop_kv **after);
void difference_close(struct difference *d);

/* --- how they look */
enum mark { ADDED, REMOVED, CHANGED };
void print_coloured(enum mark mark, const char *text);
void print_short(struct orlop_bytes b); /* as it is when it is one line, else quoted */
/* The same, on a terminal only as much as fits behind `used` columns and a tab. */
void print_value(struct orlop_bytes value, size_t used);
Mvccpb__KeyValue pair_message(const struct orlop_kv *kv); /* borrows */
/* Ends the program unless the format is simple, json or jsonl. */
void difference_check_format(const struct ctl *c);
void difference_print(const struct ctl *c, const struct orlop_kv *before, const struct orlop_kv *after);

#endif
