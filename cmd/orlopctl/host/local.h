/* local -- orlopctl on a host of a managed cluster (admin/managed/managed_dir.h): its files.
 *
 * Unless a function returns its error, it ends the program on one. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_LOCAL_H
#define ORLOP_CMD_ORLOPCTL_HOST_LOCAL_H

#include <stdio.h>
#include <sys/types.h>

#include "admin/managed/managed_backup.h"
#include "cmd/orlopctl/commands.h"

const char *local_path(struct ctl *c, const char *path); /* below --root */
bool local_exists(const char *path);
char **local_glob(struct ctl *c, const char *pattern); /* below --root, with {a,b}; ends with NULL */
char **local_glob_in(struct arena *a, const char *dir, const char *pattern); /* likewise; it begins with a slash */
bool local_has_match(struct arena *a, const char *dir, const char *pattern);
#define LOCAL_BASE_BACKUPS "*/*/copy-*" /* that pattern, for the directory of a backup */
bool local_is_member(struct ctl *c);
bool local_lacks_cluster(struct ctl *c); /* it is no member, and the command has been given no endpoints */
struct managed *local_load(struct ctl *c);
void local_write(const char *path, const char *text, mode_t mode); /* also creates its directories */
void local_remove(const char *path);                               /* a file or a tree, if it exists; durably */
void local_move(const char *from, const char *to);                 /* durably */
void local_sync_parent(const char *path);
const char *local_time(struct ctl *c, int64_t unix_s);
void local_expect_arguments(struct ctl *c, size_t min, size_t max);

/* Makes this host's cluster the default of the command, and sets c->managed. */
enum local_reach { LOCAL_ALL_MEMBERS, LOCAL_OWN_MEMBER, LOCAL_PEER_PORTS_TOO };
void local_apply_defaults(struct ctl *c, enum local_reach reach);
struct variables local_service_variables(struct ctl *c);               /* those that orlop.service sets */
bool local_binds_all(struct ctl *c, const char *address);              /* a new member there listens on all addresses */
const char *local_own_address(struct ctl *c, const struct managed *m); /* for clients on this host */
/* For orlopctl: the member's address, or loopback if the host has lost that. */
const char *local_dial_address(struct ctl *c, const struct managed *m);
bool local_is_dialled(struct ctl *c); /* the endpoints are those of this host's cluster, by default */
/* For an error: where to run this command to read the other members' local backups. "": there are none. */
const char *local_other_backups(struct ctl *c);
/* If all --endpoints are members of this host's cluster, they are reached without a proxy, and with its certificates. */
void local_recognize_endpoints(struct ctl *c, bool needs_certificates);

#endif
