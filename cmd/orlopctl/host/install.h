/* install -- the programs, their manual, the user and the unit on this host, from the packages or from loose files.
 *
 * `source` is the directory to install from. NULL means that of this program. */
#ifndef ORLOP_CMD_ORLOPCTL_HOST_INSTALL_H
#define ORLOP_CMD_ORLOPCTL_HOST_INSTALL_H

#include <stdbool.h>

struct ctl;
struct setup;

struct install_survey {
    enum { INSTALL_NOTHING, INSTALL_FIRST, INSTALL_SAME, INSTALL_OTHER, INSTALL_HIDES_PACKAGES } change;
    const char *dir;                    /* of the loose programs */
    const char *release, *next_release; /* of those, and of the programs that the member will run */
    bool restarts;                      /* the member runs another program now */
};
struct install_survey install_survey(struct setup *s, const char *source); /* also sets s->needs_restart */

const char *install_dir(struct ctl *c);       /* where the service's programs are, or will be */
const char *install_loose_dir(struct ctl *c); /* where orlopctl has installed loose programs; NULL: nowhere */
bool install_has_packages(void);
bool install_is_hidden_by_packages(struct ctl *c, const char *source);
void install_defer_to_newer(struct ctl *c); /* becomes the installed orlopctl, if that is of a later release */

/* These take effect at the commit. */
void install_loose(struct setup *s, const char *source);
void install_remove_loose(struct setup *s);
void install_switch_to_packages(struct setup *s);

/* Between those and the commit: the program that the member will run. */
const char *install_next_server(const struct setup *s);

#endif
