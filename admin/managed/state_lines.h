/* state_lines -- reads a recovery or provision file whose lines a mail program or a password manager has joined or wrapped.
 *
 * Without its white space, the text still has every character. An entry begins where one of the known keys is followed
 * by a version, and its value runs to the next entry. That is a guess, which the checksum confirms or rejects. */
#ifndef ORLOP_ADMIN_MANAGED_STATE_LINES_H
#define ORLOP_ADMIN_MANAGED_STATE_LINES_H

#include "admin/managed/shared_state.h"

/* As shared_decode(). */
const char *state_lines_decode(struct arena *a, const char *text, struct shared_state *out);

#endif
