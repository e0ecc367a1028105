/* temp_dir -- a directory for one test. Both functions abort the test if they fail. */
#ifndef ORLOP_TESTS_TEMP_DIR_H
#define ORLOP_TESTS_TEMP_DIR_H

/* Replaces the XXXXXX at the end of `path` and creates that directory. Returns `path`. */
char *temp_dir_make(char *path);

/* Removes the directory and everything in it. Symbolic links are not followed. */
void temp_dir_remove(const char *path);

#endif
