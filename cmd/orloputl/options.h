/* options -- what a command is to do, from its flags or from a request of orlopctl (call.c).
 *
 * A request has an empty command line, so code that serves both takes its values from here. It asks the line only whether a
 * flag was given, and for the flags that all commands have. */
#ifndef ORLOP_CMD_ORLOPUTL_OPTIONS_H
#define ORLOP_CMD_ORLOPUTL_OPTIONS_H

#include "base/cli/line.h"
#include "proto/call_frame.h"

struct options {
    const char *argument;                                           /* NULL: none */
    const char *data_dir, *wal_dir, *from_wal_dir;                  /* "": none */
    const char *root;                                               /* NULL: none */
    const char *name, *initial_cluster, *cluster_token, *peer_urls; /* of a new cluster; NULL: as in the server */
    const char *storage_format;
    Orloputl__Keys keys;
    Orloputl__Users users;
    int64_t bump;
    bool has_bump; /* it is not the command's default */
    bool skips_hash_check, drops_leases, drops_v2_data, sets_aside;
    bool writes_directory, disables_auth, salvages;
    bool ends_log; /* see DAMAGED_END_LOG */
    bool is_confirmed, ignores_backup;
};

struct options options_of_line(const struct line *l);
Orloputl__Backup options_backup_of_line(const struct line *l);
struct options options_of_request(struct arena *a, const Orloputl__Request *q);

#endif
