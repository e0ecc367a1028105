/* config_help -- what the program says about itself instead of running. */
#include "server/config/config_private.h"

#include "base/version.h"

const char *config_usage(void)
{
    return "Usage: orlop [flags]            start a server\n"
           "       orlop --config-file FILE start a server with settings from a YAML or JSON file\n"
           "       orlop gateway --help     run a TCP proxy in front of a cluster\n"
           "       orlop --help             list the common flags; --help-all lists all flags\n"
           "       orlop --version\n";
}

static const char *const headings[] = {
    [SECTION_MEMBER] = "Member",       [SECTION_CLUSTER] = "Cluster", [SECTION_SECURITY] = "Security",
    [SECTION_OPERATION] = "Operation", [SECTION_UNSAFE] = "Unsafe",   [SECTION_OLD] = "Accepted for compatibility",
};

static void describe_briefly(struct buf *b, const struct config_flag *f)
{
    buf_printf(b, "  --%-28s %s", f->name, f->help);
    if (*f->initial != '\0' && f->type != TYPE_BOOL)
        buf_printf(b, " [%s]", f->initial);
    buf_append_byte(b, '\n');
}

static void describe_fully(struct buf *b, const struct config_flag *f)
{
    buf_printf(b, "  --%s '%s'\n    %s\n", f->name, f->initial, f->help);
    if (f->effect == EFFECT_NONE)
        buf_printf(b, "    No effect: %s.\n", f->why);
}

void config_show_help(struct config *c, bool all, struct config_exit *exit)
{
    struct buf b = {0};

    buf_append_str(&b, config_usage());
    buf_append_str(&b, "Every flag is also an environment variable: --data-dir is ETCD_DATA_DIR.\n");
    for (enum config_section s = SECTION_MEMBER; s <= SECTION_OLD; s++) {
        if (s == SECTION_OLD && !all)
            continue;
        buf_printf(&b, "\n%s:\n", headings[s]);
        for (size_t i = 0; i < config_table_count; i++) {
            const struct config_flag *f = &config_table[i];

            if (f->section == s && all)
                describe_fully(&b, f);
            else if (f->section == s && f->common)
                describe_briefly(&b, f);
        }
    }
    buf_append_byte(&b, 0);
    *exit = (struct config_exit){.status = 0, .out = config_printf(c, "%s", (const char *)b.data)};
    buf_deinit(&b);
}

static const char *architecture(void)
{
#if defined(__x86_64__)
    return "amd64";
#elif defined(__aarch64__)
    return "arm64";
#else
    return "arm";
#endif
}

void config_show_version(struct config *c, struct config_exit *exit)
{
    exit->status = 0;
    exit->out = config_printf(c, "etcd Version: %s\nGit SHA: orlop-%s\nCompiler: %s\nOS/Arch: linux/%s\n", ETCD_VERSION,
                              ORLOP_VERSION, __VERSION__, architecture());
}
