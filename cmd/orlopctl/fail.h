/* fail -- errors that bring their own advice. It is implemented in ctl.c. */
#ifndef ORLOP_CMD_ORLOPCTL_FAIL_H
#define ORLOP_CMD_ORLOPCTL_FAIL_H

#include "cmd/orlopctl/ctl.h"

/* As ctl_fail(), but without the general advice for an error of the cluster that `text` may quote. */
_Noreturn void ctl_fail_explained(enum ctl_exit code, const char *text);
/* Returns `why`, the error of a call. ctl_fail() then advises on it, wherever its message quotes it. */
const char *ctl_note_error(const char *why);

#endif
