/* leak_check -- makes a leak fail the test.
 *
 * Criterion prints a leak found at exit and passes the test all the same. Use leak_check as `.fini`
 * of every suite. */
#ifndef ORLOP_TESTS_LEAK_CHECK_H
#define ORLOP_TESTS_LEAK_CHECK_H

void leak_check(void);

#endif
