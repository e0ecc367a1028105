/* install -- replaces a member by an empty one, or by one that was built in another data directory (replace.h). */
#ifndef ORLOP_SERVER_DIR_INSTALL_H
#define ORLOP_SERVER_DIR_INSTALL_H

#include "server/dir/data_dir.h"

/* `from` is the absolute path of that directory, which may be on another disk. If it is NULL or has no member, the new
 * member is empty. `keep_as`: see data_dir_replace(). A repetition after a crash changes nothing. The two members may
 * share files, so delete `from` before the new one runs. */
MUST_CHECK err_t dir_install(struct data_dir *m, const char *from, const char *keep_as, char report[DIR_REPORT_MAX]);
/* The same, with the next name PREFIX1, PREFIX2, ... for a member that has data. It logs where that is kept. */
MUST_CHECK err_t dir_retire(struct data_dir *m, const char *from, const char *prefix, struct logger *logger,
                            char report[DIR_REPORT_MAX]);

#endif
