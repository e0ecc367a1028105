/* formats -- which values of --write-out each command prints.
 *
 * The commands of etcdctl treat the flag as etcdctl does. Any other command has only text, unless formats.c lists it. */
#ifndef ORLOP_CMD_ORLOPCTL_FORMATS_H
#define ORLOP_CMD_ORLOPCTL_FORMATS_H

#include "cmd/orlopctl/ctl.h"

/* The format of the command line. Ends the program if the command does not print it. A variable is meant for all
 * commands, so those that have only text ignore it. */
enum ctl_format formats_read(const struct line *l);
bool formats_has_only_text(const struct line *l);

#endif
