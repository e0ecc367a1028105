/* in_place -- orlop is started where etcd was: the member becomes one of orlop and keeps its
 * directory.
 *
 *   <data-dir>/member        etcd's, until the new one is complete; then orlop's
 *              orlop.part/   where that grows
 *              member.etcd   what etcd left, untouched, until somebody deletes it
 *
 * Whoever is killed finds etcd's member or orlop's, never both under one name and never a part: the
 * next start begins again, or goes on. What cannot be imported here is left to data_dir_open(),
 * which refuses it and names `orloputl import`: a raft log in a directory of its own, and a
 * `member` on another disk than the data directory. */
#ifndef ORLOP_SERVER_UTL_IN_PLACE_H
#define ORLOP_SERVER_UTL_IN_PLACE_H

#include <stdatomic.h>

#include "base/err.h"
#include "base/logger.h"
#include "server/config/config.h"

/* OK: also when there is nothing to do. ERR_STOPPED: *signal is not 0 any more, and what was begun is
 * removed; NULL: nobody stops it. On any other error `report` says what and what to do. */
MUST_CHECK err_t import_in_place(const struct config *c, struct logger *logger, char *report, size_t report_size,
                                 const atomic_int *signal);

#endif
