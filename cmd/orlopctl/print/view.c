#include "cmd/orlopctl/print/view.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/cli/table.h"
#include "base/cli/terminal.h"
#include "base/cli/width.h"
#include "base/encoding/size.h"
#include "cmd/orlopctl/print/object_view.h"
#include "cmd/orlopctl/print/print.h"

enum {
    PAGED_BYTES_MAX = 64 << 20, /* longer output is not held in memory for the pager */
    LINE_MIN = 20,              /* columns for a value, however narrow the screen is */
    BYTES_A_COLUMN = 8          /* bytes examined per column; combining marks take bytes but no column */
};

bool view_is_wanted(const struct ctl *c)
{
    return c->format == CTL_SIMPLE && !c->hex && terminal_draws(STDOUT_FILENO);
}

static void append_text(struct buf *out, struct bytes value)
{
    if (printable_is(value, "\n\t"))
        buf_append_bytes(out, value);
    else
        quote_append(out, value);
}

static void append_whole(struct buf *out, struct bytes key, struct bytes value)
{
    if (!object_view_whole(out, key, value))
        append_text(out, value);
}

void view_cut(struct buf *out, struct bytes line, size_t columns, size_t bytes)
{
    char size[SIZE_TEXT_BYTES];

    size_text(bytes, size);
    columns = columns > LINE_MIN + SIZE_TEXT_BYTES ? columns - SIZE_TEXT_BYTES : LINE_MIN;
    buf_append(out, line.data, width_fit(line, columns));
    buf_printf(out, "… (%s)", size);
}

/* Prints the first line as far as it fits, and the total size if anything was cut. */
static void append_short(struct buf *out, struct bytes key, struct bytes value, size_t columns)
{
    size_t len = value.len < BYTES_A_COLUMN * columns ? value.len : BYTES_A_COLUMN * columns;
    struct buf all = {0};
    const uint8_t *end;

    while (len < value.len && value.data[len] >> 6 == 2) /* not inside a character */
        len--;
    if (object_view_title(&all, key, value))
        len = value.len;
    else
        append_text(&all, bytes_of(value.data, len));
    end = memchr(all.data, '\n', all.len);
    if (end == NULL && len == value.len && width_of(buf_bytes(&all)) <= columns)
        buf_append_bytes(out, buf_bytes(&all));
    else
        view_cut(out, bytes_of(all.data, end == NULL ? all.len : (size_t)(end - all.data)), columns, value.len);
    buf_deinit(&all);
}

/* False: there is no pager, or it is disabled. */
static bool page(struct bytes text)
{
    FILE *out = popen("pager=${PAGER-less}; [ -n \"$pager\" ] && command -v ${pager%% *} >/dev/null 2>&1 || exit 126\n"
                      "export LESS=${LESS-FRX}; exec $pager",
                      "we");
    int status;

    if (out == NULL)
        return false;
    signal(SIGINT, SIG_IGN);  /* the pager handles it */
    signal(SIGPIPE, SIG_IGN); /* the user may quit the pager early */
    fwrite(text.data, 1, text.len, out);
    status = pclose(out);
    return !WIFEXITED(status) || WEXITSTATUS(status) != 126;
}

static size_t lines_of(struct bytes text, size_t columns)
{
    size_t lines = 0, begin = 0;

    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\n') {
            lines += 1 + width_of(bytes_of(text.data + begin, i - begin)) / columns;
            begin = i + 1;
        }
    }
    return lines;
}

static void write_out(struct view *v)
{
    if (v->text.len > 0)
        fwrite(v->text.data, 1, v->text.len, stdout);
    buf_clear(&v->text);
}

void view_begin(struct view *v, size_t count, bool with_values)
{
    *v = (struct view){.is_single = count == 1, .with_values = with_values};
    v->rows = terminal_rows(STDOUT_FILENO);
    v->columns = terminal_columns(STDOUT_FILENO);
}

void view_add(struct view *v, const Mvccpb__KeyValue *kv)
{
    append_text(&v->text, pb_bytes(kv->key));
    buf_append_byte(&v->text, '\n');
    if (v->with_values && (v->is_single || v->columns == SIZE_MAX))
        append_whole(&v->text, pb_bytes(kv->key), pb_bytes(kv->value));
    else if (v->with_values)
        append_short(&v->text, pb_bytes(kv->key), pb_bytes(kv->value), v->columns);
    buf_append_byte(&v->text, '\n');
    if (v->text.len > PAGED_BYTES_MAX) {
        write_out(v);
        v->has_overflowed = true;
    }
}

void view_end(struct view *v)
{
    const struct bytes text = buf_bytes(&v->text);

    if (v->has_overflowed || lines_of(text, v->columns) < v->rows || !ctl_is_typed() || !page(text))
        write_out(v);
    buf_deinit(&v->text);
}

void view_keys(Mvccpb__KeyValue *const *kvs, size_t count, bool with_values)
{
    struct view v;

    view_begin(&v, count, with_values);
    for (size_t i = 0; i < count; i++)
        view_add(&v, kvs[i]);
    view_end(&v);
}
