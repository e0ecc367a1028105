/* table -- rows of texts as etcdctl and etcdutl print them. */
#ifndef ORLOP_BASE_CLI_TABLE_H
#define ORLOP_BASE_CLI_TABLE_H

#include <stddef.h>
#include <stdint.h>

/* `titles` and each row hold `columns` texts, 24 at most. */
void print_table(const char *const *titles, size_t columns, const char *const *cells, size_t rows);
/* the same in the simple format: with commas */
void print_rows(size_t columns, const char *const *cells, size_t rows);

#endif
