/* site_mark -- the file in which a managed member's data says whose it is.
 *
 * Another cluster's server may have had the same name and address, and a restore changes the cluster ID. The cluster token
 * is unique and stays, so the member stores its hash at every start: "1 SHA-256" and a newline, where 1 is the format. Data
 * that only releases before 0.13.0 have run has no mark. */
#ifndef ORLOP_ADMIN_MANAGED_SITE_MARK_H
#define ORLOP_ADMIN_MANAGED_SITE_MARK_H

#include "base/arena.h"

#define SITE_MARK_NAME "orlop.starts-site" /* in `member`; older releases accept names with this prefix */

enum site_mark { SITE_MARK_NONE, SITE_MARK_OURS, SITE_MARK_FOREIGN };

const char *site_mark_text(struct arena *a, const char *cluster_token);
/* `member` is the directory with the file. An unreadable or damaged one is none. */
enum site_mark site_mark_read(struct arena *a, const char *member, const char *cluster_token);

#endif
