/* config_old -- accepts the names that etcd 3.5 and 3.6 use for some flags of 3.7.
 *
 * They begin with "experimental-". etcd 3.7 has them without that prefix, or as feature gates, and rejects the old
 * names. orlop accepts them, so that a member can migrate with its existing command line. If both names are given, the
 * new one wins. */
#include "server/config/config_private.h"

#include <ctype.h>

/* Compares an old flag's name with a feature gate's, ignoring dashes and the gate's capitals. */
static bool is_gate(struct bytes old, const char *gate)
{
    size_t i = 0;

    for (; *gate != '\0'; gate++, i++) {
        while (i < old.len && old.data[i] == '-')
            i++;
        if (i == old.len || tolower((unsigned char)*gate) != old.data[i])
            return false;
    }
    return i == old.len;
}

/* Reduces "enable-lease-checkpoint" to lease-checkpoint, and "compact-hash-check-enabled" to compact-hash-check. */
static struct bytes subject_of(struct bytes name)
{
    static const struct bytes before = BYTES_LIT("enable-"), after = BYTES_LIT("-enabled");

    if (bytes_start_with(name, before))
        return bytes_of(name.data + before.len, name.len - before.len);
    if (name.len > after.len && memcmp(name.data + name.len - after.len, after.data, after.len) == 0)
        name.len -= after.len;
    return name;
}

static enum config_gate find_gate(struct bytes name)
{
    struct bytes subject = subject_of(name);
    enum config_gate g = 0;

    while (g < GATE_COUNT && !is_gate(subject, config_gate_name(g)))
        g++;
    return g;
}

bool config_old_find(struct bytes name, struct config_old *out)
{
    static const struct bytes begin = BYTES_LIT("experimental-");

    if (!bytes_start_with(name, begin))
        return false;
    name = bytes_of(name.data + begin.len, name.len - begin.len);
    *out = (struct config_old){config_table_find(name), GATE_COUNT};
    if (out->flag != NULL)
        return true;
    *out = (struct config_old){config_table_find(BYTES_LIT("feature-gates")), find_gate(name)};
    return out->gate < GATE_COUNT;
}

bool config_old_is_given(const struct config *c, const struct config_old *old)
{
    return old->gate < GATE_COUNT ? config_gate_given(c, old->gate) : c->given[config_table_index(old->flag)];
}

const char *config_old_value(struct config *c, const struct config_old *old, const char *value)
{
    return old->gate < GATE_COUNT ? config_printf(c, "%s=%s", config_gate_name(old->gate), value) : value;
}

void config_old_warn(struct config *c, const struct config_old *old, const char *as)
{
    bool gate = old->gate < GATE_COUNT;

    config_note(c, LOG_WARN, "this setting was renamed in etcd 3.7", "old", config_printf(c, "%s", as), "new",
                config_printf(c, "%s%s%s", old->flag->name, gate ? "=" : "", gate ? config_gate_name(old->gate) : ""));
}
