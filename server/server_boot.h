/* server_boot -- opens the data directory of a configured member and boots what is in it
 * (server/node/boot.h). */
#ifndef ORLOP_SERVER_SERVER_BOOT_H
#define ORLOP_SERVER_SERVER_BOOT_H

#include "server/auto_join.h"
#include "server/config/config.h"
#include "server/node/boot.h"
#include "server/server_join.h"
#include "storage/data_dir.h"

#define SERVER_PEERS_PATH "member/peers" /* incarnations.h */

struct server_store {
    struct data_dir *dir;
    struct disk_space *space;
    struct server_tables *tables; /* how they are opened */
    struct booted booted;
    /* of one that has just joined: who the others are, until the log says so */
    struct server_join join;
    struct arena join_arena;
};

/* On error `report` says what and what to do. With `auto_join`, an empty directory boots only by its decision, and
 * `*needs_join` is set if the error means that the directory is empty (ERR_NOT_FOUND) or corrupt (ERR_CORRUPT).
 * `recovery` may be NULL. */
MUST_CHECK err_t server_store_open(const struct config *config, const struct server_tls *tls, struct logger *logger,
                                   const struct auto_join *auto_join, const struct recovery *recovery, bool *needs_join,
                                   uint64_t (*now_ns)(void), char *report, size_t report_size,
                                   struct server_store *out);
/* The node is gone. `clean`: see boot_close(). */
void server_store_close(struct server_store *s, bool clean);

/* --initial-cluster as the bootstrap wants it; in the arena, borrows from the config. */
struct initial_cluster member_initial_cluster(struct arena *arena, const struct config *c);

#endif
