/* process_tree -- stops a program together with the processes that it started.
 *
 * They are found through /proc. A process group of their own would take the terminal away from the program. */
#ifndef ORLOP_CMD_ORLOPCTL_PROCESS_TREE_H
#define ORLOP_CMD_ORLOPCTL_PROCESS_TREE_H

#include <stdbool.h>
#include <sys/types.h>

/* Sends SIGTERM to `root` and its descendants, and SIGKILL to those that still run five seconds later. The caller
 * reaps `root`. */
void process_tree_stop(pid_t root);
void process_tree_kill(pid_t root); /* with SIGKILL at once */

struct tree_watch {
    pid_t watchdog;
    int lifeline; /* the watchdog reads the other end */
    int tripwire[2];
};

/* Starts a watchdog process, which kills the tree if this process ends before process_tree_unwatch(), even by SIGKILL.
 * If the watchdog is killed too, the kernel still kills `root`. False: see errno. */
bool process_tree_watch(pid_t root, struct tree_watch *out);
void process_tree_unwatch(const struct tree_watch *w); /* after `root` has ended */

#endif
