#include "server/witness/pulses.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/min.h"
#include "server/witness/object.h"

enum {
    FIRST_NAME = 0, /* as a slot */
    PER_SLOT = 8,
    SLOTS_KEPT = 2,
    REPEATS_MAX = 32,
};

static uint64_t slot_of(const struct pulse_source *s)
{
    return s->serial / PER_SLOT;
}

static struct witness_name name_of(const struct pulse_source *s, uint64_t slot)
{
    struct witness_name name;

    if (slot == FIRST_NAME)
        snprintf(name.text, sizeof name.text, "witness/pulse/%016" PRIx64 "-%016" PRIx64, s->cluster_id, s->member_id);
    else
        snprintf(name.text, sizeof name.text, "witness/pulse-%016" PRIx64 "-%016" PRIx64 "/%016" PRIx64, s->cluster_id,
                 s->member_id, ~slot);
    return name;
}

static struct witness_fields fields_of(struct pulse_source *s)
{
    return (struct witness_fields){
        {{"term", &s->pulse.term}, {"index", &s->pulse.index}, {"beat", &s->pulse.beat}, {"serial", &s->serial}}, 3};
}

/* --- reading --- */

/* A corrupt pulse counts as none: ERR_NOT_FOUND. */
static err_t get(struct backup_target *t, uint64_t slot, struct pulse_source *s)
{
    struct pulse_source read = {.cluster_id = s->cluster_id, .member_id = s->member_id};
    const err_t err = witness_object_get(t, name_of(s, slot), fields_of(&read));

    if (err == ERR_CORRUPT || (err == OK && slot != FIRST_NAME && slot != slot_of(&read)))
        return ERR_NOT_FOUND;
    if (err == OK)
        *s = read;
    return err;
}

static void take_slot(void *ctx, const char *name)
{
    const char *digits = strrchr(name, '/') + 1;
    char *end;
    const uint64_t slot = ~(uint64_t)strtoull(digits, &end, 16);

    if (*end == '\0' && slot <= UINT32_MAX)
        *(uint64_t *)ctx = max_u64(*(uint64_t *)ctx, slot);
}

/* *out FIRST_NAME: there is none. */
static err_t find_newest_slot(struct backup_target *t, const struct pulse_source *s, uint64_t *out)
{
    struct witness_name prefix = name_of(s, 1);

    strrchr(prefix.text, '/')[1] = '\0';
    *out = FIRST_NAME;
    t->lists_first_only = true;
    return t->ops->list(t, prefix.text, take_slot, out);
}

/* The first name is not written again while slots are used, so it may have been lost since. */
static err_t find(struct backup_target *t, struct pulse_source *s)
{
    struct pulse_source found = {.cluster_id = s->cluster_id, .member_id = s->member_id};
    uint64_t slot = FIRST_NAME;
    err_t err = get(t, FIRST_NAME, &found);

    if (found.serial != 0 || (err == ERR_NOT_FOUND && t->versioned))
        err = find_newest_slot(t, s, &slot);
    if (err == OK && slot != FIRST_NAME)
        err = get(t, slot, &found);
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *s = found;
    return OK;
}

/* ERR_NOT_FOUND: the pulses are not in the known slot or the next one. A member also leaves a slot when it restarts. */
static err_t follow(struct backup_target *t, struct pulse_source *s)
{
    const uint64_t slot = slot_of(s);
    err_t err = get(t, slot + 1, s);

    if (err != OK)
        return err == ERR_NOT_FOUND ? get(t, slot, s) : err;
    err = get(t, slot + 2, s);
    return err == OK ? ERR_NOT_FOUND : err == ERR_NOT_FOUND ? OK : err;
}

/* A pulse that stands still may have returned to the first name, as after a downgrade. Rarely, its slot is an old one
 * whose removal has failed. */
static err_t read_pulse(struct backup_target *t, struct pulse_source *s)
{
    struct pulse_source before = *s;
    const err_t err = slot_of(s) == FIRST_NAME || s->repeats >= REPEATS_MAX ? ERR_NOT_FOUND : follow(t, s);

    if (err != OK || s->serial != before.serial)
        return err == ERR_NOT_FOUND ? find(t, s) : err;
    s->repeats = before.repeats + 1;
    if (get(t, FIRST_NAME, &before) == OK && before.serial == 0)
        *s = before;
    return OK;
}

/* --- writing --- */

/* Begins after the slots of earlier runs, and directs readers there. */
static err_t enter_slots(struct backup_target *t, struct pulse_source *s)
{
    struct pulse_source first = *s;
    uint64_t slot;
    err_t err = find_newest_slot(t, s, &slot);

    s->serial = (slot + 1) * PER_SLOT;
    if (err == OK)
        err = witness_object_put(t, name_of(s, slot_of(s)), fields_of(s), false);
    if (err == OK && (get(t, FIRST_NAME, &first) != OK || first.serial == 0))
        err = witness_object_put(t, name_of(s, FIRST_NAME), fields_of(s), false);
    return err;
}

/* A machine that was resumed from a snapshot remembers a slot that its later life has left. */
static bool knows_next_slot(struct backup_target *t, struct pulse_source s)
{
    const uint64_t slot = slot_of(&s);

    if (slot == FIRST_NAME || (s.serial + 1) % PER_SLOT != 0)
        return slot != FIRST_NAME;
    return get(t, slot - 1, &s) == OK && get(t, slot + 1, &s) == ERR_NOT_FOUND;
}

static err_t write_pulse(struct backup_target *t, struct pulse_source *s, struct witness_pulse pulse, bool in_slots)
{
    struct pulse_source next = {
        .cluster_id = s->cluster_id, .member_id = s->member_id, .pulse = pulse, .serial = in_slots ? s->serial + 1 : 0};
    const err_t err = in_slots && !knows_next_slot(t, *s)
                          ? enter_slots(t, &next)
                          : witness_object_put(t, name_of(&next, slot_of(&next)), fields_of(&next), false);

    if (err != OK)
        return err;
    *s = next;
    if (s->serial % PER_SLOT == 0 && slot_of(s) > SLOTS_KEPT) {
        const struct witness_name old = name_of(s, slot_of(s) - SLOTS_KEPT);

        (void)t->ops->remove(t, old.text);
    }
    return OK;
}

err_t pulses_exchange(struct pulses *p, struct backup_target *t, uint64_t cluster_id, const struct witness_call *call,
                      struct witness_pulse out[2])
{
    struct pulse_source *own = &p->voters[0], *other = &p->voters[1];
    err_t err;

    for (size_t i = 0; i < 2; i++)
        if (p->voters[i].cluster_id != cluster_id || p->voters[i].member_id != call->voters[i])
            p->voters[i] = (struct pulse_source){.cluster_id = cluster_id, .member_id = call->voters[i]};
    err =
        call->pulse.term == 0 ? read_pulse(t, own) : write_pulse(t, own, call->pulse, t->versioned || own->serial != 0);
    if (err == OK)
        err = read_pulse(t, other);
    out[0] = own->pulse;
    out[1] = other->pulse;
    return err;
}
