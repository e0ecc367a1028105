#include "base/cli/table.h"

#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/cli/width.h"
#include "base/encoding/printable.h"
#include "base/err.h"

static void print_rule(const char *left, const char *cross, const char *right, const size_t *widths, size_t columns)
{
    for (size_t i = 0; i < columns; i++) {
        fputs(i == 0 ? left : cross, stdout);
        for (size_t n = 0; n < widths[i] + 2; n++)
            fputs("─", stdout);
    }
    puts(right);
}

/* `centre`: as titles stand; else to the right. */
static void print_row(const char *const *cells, const size_t *widths, size_t columns, bool centre)
{
    for (size_t i = 0; i < columns; i++) {
        size_t room = widths[i] - width_of(bytes_str(cells[i])), left = centre ? room / 2 : room;

        printf("│ %*s%s%*s ", (int)left, "", cells[i], (int)(room - left), "");
    }
    puts("│");
}

/* What is too wide for the terminal: a line for each cell, rows behind each other. */
static void print_records(const char *const *titles, size_t columns, const char *const *cells, size_t rows)
{
    size_t width = 0;

    for (size_t i = 0; i < columns; i++)
        width = width_of(bytes_str(titles[i])) > width ? width_of(bytes_str(titles[i])) : width;
    for (size_t i = 0; i < rows * columns; i++)
        printf("%s%*s  %s\n", i > 0 && i % columns == 0 ? "\n" : "", (int)width, titles[i % columns], cells[i]);
}

static void print_printable(const char *const *titles, size_t columns, const char *const *cells, size_t rows)
{
    size_t widths[24], total = 1;

    for (size_t i = 0; i < columns; i++) {
        widths[i] = width_of(bytes_str(titles[i]));
        for (size_t row = 0; row < rows; row++) {
            size_t width = width_of(bytes_str(cells[row * columns + i]));

            widths[i] = width > widths[i] ? width : widths[i];
        }
        total += widths[i] + 3;
    }
    if (total > terminal_columns(STDOUT_FILENO)) {
        print_records(titles, columns, cells, rows);
        return;
    }
    print_rule("┌", "┬", "┐", widths, columns);
    print_row(titles, widths, columns, true);
    print_rule("├", "┼", "┤", widths, columns);
    for (size_t row = 0; row < rows; row++)
        print_row(cells + row * columns, widths, columns, false);
    print_rule("└", "┴", "┘", widths, columns);
}

void print_table(const char *const *titles, size_t columns, const char *const *cells, size_t rows)
{
    struct arena scratch = {0};
    const char **printable = arena_alloc(&scratch, rows * columns * sizeof *printable);

    for (size_t i = 0; i < rows * columns; i++)
        printable[i] = printable_text(&scratch, bytes_str(cells[i]));
    print_printable(titles, columns, printable, rows);
    arena_deinit(&scratch);
}

void print_rows(size_t columns, const char *const *cells, size_t rows)
{
    for (size_t i = 0; i < rows * columns; i++)
        printf("%s%s", cells[i], (i + 1) % columns == 0 ? "\n" : ", ");
}
