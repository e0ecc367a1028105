/* config_private -- the table of flags and what the files of config share. */
#ifndef ORLOP_SERVER_CONFIG_CONFIG_PRIVATE_H
#define ORLOP_SERVER_CONFIG_CONFIG_PRIVATE_H

#include "base/buf.h"
#include "base/url.h"
#include "base/value.h"
#include "server/config/config.h"

enum config_type {
    TYPE_BOOL,
    TYPE_UINT,     /* uint64_t */
    TYPE_UINT32,   /* uint32_t */
    TYPE_INT,      /* int64_t */
    TYPE_SIZE,     /* int64_t bytes; "512MiB" */
    TYPE_DURATION, /* int64_t nanoseconds; "1m30s", in the file an integer. See also `is_own` */
    TYPE_STR,      /* const char * */
    /* const char *, one of `choices`; checked only on the command line, as etcd does */
    TYPE_CHOICE,
    TYPE_URLS,    /* struct config_list, sorted, each once */
    TYPE_ORIGINS, /* URLs, or "*" alone */
    TYPE_SET,     /* struct config_list of words, sorted, each once */
    TYPE_WORDS,   /* struct config_list of words, in order; in the file a list */
    TYPE_GATES,   /* config.gates and config.feature_gates */
    TYPE_IGNORED  /* takes anything and keeps nothing, as etcd does for flags of long ago */
};

/* What a row promises beyond its value. */
enum config_effect {
    EFFECT_FULL,
    /* accepted; `why` goes into a warning when it is set to something else than the default */
    EFFECT_NONE,
};

/* Of a number of etcd's that people tend to write with a unit. The refusal converts it. */
enum config_unit { UNIT_NONE, UNIT_BYTES, UNIT_MILLISECONDS, UNIT_SECONDS };

enum config_section {
    SECTION_MEMBER,
    SECTION_CLUSTER,
    SECTION_SECURITY,
    SECTION_OPERATION,
    SECTION_UNSAFE,
    SECTION_OLD
};

struct config_flag {
    const char *name;
    enum config_type type;
    size_t offset;       /* into struct config */
    const char *initial; /* default as text, parsed like a flag; "" = empty */
    enum config_section section;
    bool common; /* shown by --help */
    const char *help;
    const char *key; /* in the file: NULL = the flag's name, "" = none, "map.key" */
    enum config_effect effect;
    const char *why;
    const char *choices; /* TYPE_CHOICE: "a|b" */
    bool adds;           /* TYPE_WORDS: each use adds to the list, and blanks around a word are dropped */
    bool repeats;        /* TYPE_CHOICE: etcd's refusal names the value twice */
    bool is_own;         /* TYPE_DURATION: etcd lacks the flag, so it takes days, and text in the file too */
    enum config_unit unit;
    const char *warning; /* etcd's own words, logged whenever the flag is given */
};

extern const struct config_flag config_table[];
extern const size_t config_table_count;

const struct config_flag *config_table_find(struct bytes name); /* NULL: no such flag */
static inline size_t config_table_index(const struct config_flag *f)
{
    return (size_t)(f - config_table);
}

/* --- old names (config_old.c) --- */

struct config_old {
    const struct config_flag *flag;
    enum config_gate gate; /* GATE_COUNT: none; else the value is true or false for this one */
};
/* "experimental-..." as a flag of today; false: there is none. */
bool config_old_find(struct bytes name, struct config_old *out);
/* Whether its new name has said something already. */
bool config_old_is_given(const struct config *c, const struct config_old *old);
const char *config_old_value(struct config *c, const struct config_old *old, const char *value); /* what it gets */
/* Says the name to use; `as`: the old one as it was written. */
void config_old_warn(struct config *c, const struct config_old *old, const char *as);

/* --- values (config_value.c) --- */

/* Stores `text` as the flag's value. On failure returns why, in Go's words; the config is
 * unchanged. NULL: good. */
const char *config_value_set(struct config *c, const struct config_flag *f, const char *text);
/* "; write 8589934592" for "8GiB": `text` in etcd's syntax, as a flag or in the file. "": it cannot be converted. */
const char *config_value_advice(struct config *c, const struct config_flag *f, const char *text, bool in_file);
const char *config_value_period_advice(struct config *c, const char *text); /* likewise: "; write 168h" for "7d" */
/* A list from borrowed words: copies, and when `set` sorts and drops repetitions. */
struct config_list config_value_list(struct config *c, const char *const *words, size_t count, bool set);

/* --- URLs (config_url.c) --- */

/* Checks one URL and gives its normal form (in the arena). Returns why not, or NULL. */
const char *config_url_parse(struct config *c, struct bytes text, const char **out);
/* "host:port" of a normal URL, without user, query and fragment. */
struct bytes config_url_authority(const char *url);
/* The host alone, without brackets. */
struct bytes config_url_host(const char *url);
struct bytes config_url_port(const char *url);
/* Can a socket be bound there: an IP address or localhost, a port that is a number of 16 bits? */
const char *config_url_check_listen(struct config *c, const char *url);

/* --- the rest --- */

/* An error of one value: remembers it as the reason to stop. Returns false. */
bool config_refuse(struct config *c, struct config_exit *exit, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
const char *config_printf(struct config *c, const char *format, ...)
    __attribute__((format(printf, 2, 3), returns_nonnull, nonnull(2)));
void config_note(struct config *c, enum log_level level, const char *msg, const char *key, const char *value,
                 const char *key2, const char *value2);

bool config_file_read(struct config *c, const char *path, struct config_exit *exit);
/* The same from memory; what the fuzzer calls. */
bool config_file_parse(struct config *c, struct bytes text, struct config_exit *exit);
bool config_check(struct config *c, struct config_exit *exit);
uint64_t config_default_io_threads(unsigned cores);
bool config_check_cluster(struct config *c, struct config_exit *exit);
void config_show_help(struct config *c, bool all, struct config_exit *exit);
void config_show_version(struct config *c, struct config_exit *exit);
const char *config_usage(void);
const char *config_duration_text(struct config *c, int64_t ns);

/* A config with every default, for the fuzzer and tests. */
struct config *config_new(void);

#endif
