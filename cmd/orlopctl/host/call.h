/* call -- the typed call of orloputl (proto/orloputl.proto). It blocks, and fails before any change if orloputl is of
 * another release. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_CALL_H
#define ORLOP_CMD_ORLOPCTL_HOST_CALL_H

#include "admin/managed/orloputl.h"
#include "proto/call_frame.h"

/* For an operation with any number of results, which are written to this file or pipe. */
[[nodiscard]] enum orloputl_code call_into(struct orloputl *u, Orloputl__Request q, int results_fd);
/* For one with a single result, or with none if `out` is NULL. */
[[nodiscard]] enum orloputl_code call_for(struct orloputl *u, Orloputl__Request q, Orloputl__Result *out);

#endif
