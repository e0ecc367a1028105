/* overview -- `orlopctl --help`: the commands, grouped by task. `./dev docs` generates the reference from it. */
#ifndef ORLOP_CMD_ORLOPCTL_OVERVIEW_H
#define ORLOP_CMD_ORLOPCTL_OVERVIEW_H

void overview_print(void);

#endif
