/* checks -- whether this host can run a member. They change nothing, and end the program on an obstacle. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_CHECKS_H
#define ORLOP_CMD_ORLOPCTL_HOST_CHECKS_H

#include "cmd/orlopctl/host/setup.h"

struct check_options {
    const char *client_dir;  /* another directory that the command writes to; "": none */
    const char *import_file; /* the database that it imports; NULL: none */
    const char *source;      /* of `init --from`, which may be in the data directory; NULL: none */
    const char *port_holder; /* a unit that has the member's ports until the command stops it; NULL: none */
    bool owns_data;          /* the data directory is known to be this cluster's */
    bool restores;
};
void checks_before_changes(struct setup *s, const struct check_options *o);
void check_ports(struct setup *s);
void check_space_after_import(const struct setup *s, const char *dir); /* into `dir`, before the commit */
const char *check_other_store(const struct setup *s); /* its data directory; NULL: none has been written to */
void persistence_check(struct setup *s, const char *client_dir);

#endif
