/* The image mode. Images of running members are taken at random moments. Later one is restored over its member, or
 * started beside it as a clone, often on the other side of a partition. One image is in use at a time. All the usual
 * checks hold, and:
 *
 *   I1  a restored sole voter retires once a later member reaches it
 *   I2  until then it follows nobody, and nobody compares data with it
 *   I3  no other member ever retires
 *   I4  no process at its peer URL is refused as a copy
 *
 * The exceptions are those of docs/concepts/data-loss.md:
 *
 *   E1  the image has every write that some member knew its original to have: the run ends when that member admits it
 *   E2  the image has every write that a pulse names: the run ends when it claims the witness
 *   E3  some writes are on one disk only: that disk is not rolled back. If only non-voters keep them, nobody need lead
 *   E4  a quorum is cloned: a sole voter is not
 *   E5  a restored sole voter serves until a later member has reached it: it is `forked`, and the model ignores it
 *   E6  a sole voter's image already lists a learner: none is taken between the first `member add` and the second voter
 *   E7  after a cluster has shrunk to one voter, that voter's images are quorums too: the run ends, so it is made rare
 *   E8  the original went on with a member that a voter cannot ask, because it was just removed, or was added with the
 *       witness's vote: the run ends when that voter admits the image */
#include "tests/sim/cluster_sim_image.h"

#include "tests/lib/fake/disk_memory.h"

enum { TAKE_US = 1500000, USE_US = 2000000, LOOK_US = 200000, APART_US = 5000000, RETIRE_US = 10000000 };
enum step { TAKE, CHOOSE, USE, MEND, LOOK };

static uint32_t draw(struct cs *s, uint32_t bound)
{
    return tape_draw(&s->tape, TAPE_FAULT, bound);
}

static struct cs_event *later(struct cs *s, enum step step, uint64_t delay_us)
{
    struct cs_event *e = cs_schedule(s, CS_IMAGE, 1000 + delay_us, NULL);

    e->number = step;
    return e;
}

void cs_image_options(struct cs *s)
{
    static const uint8_t counts[] = {3, 3, 3, 1, 1, 1, 2, 4, 5};
    struct cs_options *o = &s->options;

    s->images = mem_zalloc(sizeof *s->images);
    o->members = counts[tape_draw(&s->tape, TAPE_OPTIONS, ARRAY_LEN(counts))];
    if (s->has_witness && o->members != 1)
        o->members = 2;
    o->replaces_voters = (o->members == 2 || o->members == 3) && tape_draw(&s->tape, TAPE_OPTIONS, 3) == 2;
    o->unchecked_changes |= o->replaces_voters;
    if (o->members == 1 || o->replaces_voters)
        o->conf_ms = (uint32_t)tape_between(&s->tape, TAPE_OPTIONS, 300, 1500);
    /* These lose a second copy of the data, or have checks that expect one process for each member. */
    o->loss_ms = o->rot_ms = o->auto_join_ms = o->format_held = o->quota_bytes = 0;
    o->auto_restore = o->stays_small = false;
    o->think_ms += 300;
    later(s, TAKE, 0);
    later(s, CHOOSE, USE_US);
    later(s, LOOK, 0);
}

void cs_image_close(struct cs *s)
{
    for (size_t i = 0; s->images != NULL && i < CS_IMAGES_MAX; i++)
        if (s->images->images[i].of != NULL)
            disk_destroy(s->images->images[i].disk);
    mem_free(s->images);
}

/* --- the exceptions --- */

static void end_with_exception(struct cs *s, enum cs_cover which)
{
    if (!s->finished)
        cs_cover(s, which);
    s->finished = true;
}

static bool has_voter(const struct cs_member *m, const struct cs_member *other)
{
    const struct member_info *row = m->up ? cluster_info_member(node_cluster(m->node), other->id) : NULL;

    return row != NULL && !row->is_learner;
}

static bool original_has_hidden_partner(const struct cs_member *m, const struct cs_member *process)
{
    struct cs *s = m->sim;
    const struct cs_member *original = cs_member_by_id(s, process->id);
    const struct admission_process own = cs_admission_describe(m);
    const bool is_clone = original != process;

    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++) {
        const bool is_ahead = o->written_index > own.last.index || o->voted_term > own.last.term;

        if (has_voter(m, o))
            continue;
        if (own.voters.count % 2 == 0 && cluster_info_was_removed(node_cluster(m->node), o->id) &&
            (is_ahead || (is_clone && has_voter(original, o))))
            return true;
        if (own.voters.count == 2 && s->has_witness && !is_clone && is_ahead)
            return true;
    }
    return false;
}

void cs_image_admitted(const struct cs_member *m, struct cs_member *process, bool is_noticed)
{
    struct cs *s = m->sim;

    if (!process->outdated || process->forked)
        return;
    CS_TRACE(s, "image: %s admits %s", m->name, process->name);
    cs_member_by_id(s, process->id)->outdated = true; /* its clone may now store what it lacks */
    if (!is_noticed)
        end_with_exception(s, CS_COVER_IMAGE_UNNOTICED);
    else if (original_has_hidden_partner(m, process))
        end_with_exception(s, CS_COVER_IMAGE_MISSED_CHANGE);
    else
        cs_cover(s, CS_COVER_IMAGE_FENCED);
}

void cs_image_claims(struct cs_member *m)
{
    const struct witness_model *w = &m->sim->witness;

    for (size_t i = 0; i < w->pulse_count; i++)
        if (w->pulses[i].pulse.index > cs_admission_describe(m).last.index)
            return;
    end_with_exception(m->sim, CS_COVER_IMAGE_AFTER_PULSE);
}

void cs_image_applied(struct cs *s, const struct applied_run *run)
{
    if (s->images == NULL || !run->conf_changed || run->applied_index <= s->images->conf_index)
        return;
    if (run->conf.voter_count == 1 && s->images->voter_count > 1)
        end_with_exception(s, CS_COVER_IMAGE_SHRUNK);
    s->images->conf_index = run->applied_index;
    s->images->voter_count = run->conf.voter_count;
}

static bool has_only_copy(const struct cs_member *m)
{
    const struct cs *s = m->sim;
    const struct model_witness *w = witness_model_find(&s->witness, m->witness);

    if (w != NULL && w->newest.owner == m->id && w->newest.index == WITNESS_CLAIMED)
        return true;
    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++)
        if (o != m && !o->gone && o->written_index >= s->model.commit_count)
            return false;
    return true;
}

static bool voters_lack_writes(const struct cs *s)
{
    const uint64_t count = s->model.commit_count;
    const struct log_position committed = {count == 0 ? 0 : s->model.commits[count - 1].term, count};
    bool any_rolled_back = false;

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!m->up || m->leaves || m->forked || node_is_learner(m->node))
            continue;
        if (!cs_is_before(cs_admission_describe(m).last, committed))
            return false;
        any_rolled_back |= m->outdated;
    }
    return any_rolled_back;
}

static bool awaits_confirmation(const struct cs_member *m, uint64_t voter)
{
    for (size_t i = 0; m->up && i < CS_MEMBERS_MAX; i++)
        if (admission_awaits(&cs_host_of(m)->peers[i], node_raft(m->node), voter))
            return true;
    return false;
}

/* Only the disk that was rolled back knew whether the change was committed. */
static bool awaits_lost_change(const struct cs_member *m)
{
    for (size_t i = 0; m->up && i < CS_MEMBERS_MAX; i++) {
        const struct admission *a = &cs_host_of(m)->peers[i];

        if (m->sim->members[i].outdated && a->current.run != 0 && !a->admitted)
            return cs_leader(m->sim) == NULL && raft_voters_change_after(node_raft(m->node), a->current.applied.index);
    }
    return false;
}

/* A forked member is lost to its cluster, which then needs a recovery unless it has three voters. Nor can it confirm
 * that the copy of another voter is gone. */
bool cs_image_cannot_heal(struct cs *s)
{
    if (s->images == NULL)
        return false;
    if (voters_lack_writes(s))
        return true;
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        size_t voters = 0, lost = 0;

        for (size_t i = 0; m->cluster != NULL && !m->gone && !m->forked && i < m->cluster->member_count; i++) {
            const struct member_info *row = &m->cluster->members[i];
            const struct cs_member *voter = cs_member_by_id(s, row->id);

            voters += !row->is_learner;
            lost += !row->is_learner && voter != NULL && voter->forked;
            if (voter != NULL && voter->forked && awaits_confirmation(m, voter->id))
                return true;
        }
        if (voters <= 2 && (lost > 0 || awaits_lost_change(m)))
            return true;
    }
    return false;
}

/* --- a restored sole voter --- */

void cs_image_reached(struct cs_member *m, const struct cs_member *stranger)
{
    struct cs *s = m->sim;
    struct cs_host *h = cs_host_of(m);
    const struct cluster_info *c = node_cluster(stranger->node);

    if (!m->forked || !s->healing || cluster_info_member(c, stranger->id) == NULL)
        return;
    h->reached_us = h->reached_us ?: s->now_us;
    CS_CHECK(s, "I1 retires", s->now_us < h->reached_us + RETIRE_US, "%s goes on beside %s, which joined later",
             m->name, stranger->name);
}

void cs_image_retired(void *ctx, const char *reason)
{
    struct cs_member *m = ctx;
    struct raft_status st;

    node_raft_status(m->node, &st);
    CS_TRACE(m->sim, "image: %s retires", m->name);
    CS_CHECK(m->sim, "I3 retires for cause", m->forked, "%s retires: %s", m->name, reason);
    CS_CHECK(m->sim, "I2 follows nobody", st.leader == m->id, "%s has followed another history", m->name);
    cs_cover(m->sim, CS_COVER_IMAGE_RETIRED);
    m->gone = m->closing = true;
    cs_schedule(m->sim, CS_STOP_REMOVED, 0, m);
}

/* --- images --- */

/* One that is fencing a peer comes first: its image will ask the voters of that time again. */
static struct cs_member *member_to_copy(struct cs *s)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        for (size_t i = 0; s->options.replaces_voters && m->up && !m->outdated && i < s->member_count; i++)
            if (cs_host_of(m)->files.records[i].replacing && !s->members[i].gone)
                return m;
    return &s->members[draw(s, s->member_count)];
}

/* A sole voter's image stays in the first slot, so that it is still there when the cluster has grown. */
static void take(struct cs *s)
{
    struct cs_member *m = member_to_copy(s);
    struct cs_image *image;
    bool is_sole_voter;

    if (!m->up || m->closing || m->gone || m->outdated)
        return;
    is_sole_voter = s->options.members == 1 && m->place == 0 &&
                    (node_is_alone(m->node) || node_cluster(m->node)->member_count == 0);
    if (is_sole_voter && s->member_count > 1)
        return;
    image = &s->images->images[is_sole_voter ? 0 : 1 + draw(s, CS_IMAGES_MAX - 1)];
    if (image->of != NULL)
        disk_destroy(image->disk);
    *image = (struct cs_image){m, disk_memory_copy(m->disk), cs_host_of(m)->files, cs_admission_describe(m).last,
                               is_sole_voter};
    CS_TRACE(s, "image: taken of %s at index %" PRIu64, m->name, image->last.index);
}

static void install(struct cs_member *m, const struct cs_image *image)
{
    disk_destroy(m->disk);
    m->disk = m->tables.disk = disk_memory_copy(image->disk);
    m->written_index = m->conf_index = m->voted_term = m->voted_for = 0;
    m->outdated = m->from_image = true;
    m->forked = image->is_sole_voter;
    cs_host_of(m)->files = image->files;
    CS_TRACE(m->sim, "image: %s gets that of %s at index %" PRIu64, m->name, image->of->name, image->last.index);
    cs_schedule(m->sim, CS_START, draw(m->sim, 300000), m);
}

static struct cs_member *new_clone(struct cs *s, const struct cs_member *original)
{
    struct cs_member *m = &s->members[s->member_count];

    cs_member_init(s, m, s->member_count++);
    m->id = original->id;
    m->incarnation = original->incarnation;
    s->images->clone = m;
    return m;
}

static void delete_clone(struct cs *s)
{
    struct cs_member *m = s->images->clone;

    if (m == NULL)
        return;
    CS_TRACE(s, "image: %s is deleted", m->name);
    if (m->up)
        cs_member_crash(m, true);
    m->gone = m->wiped = true;
    m->outdated = false;
    s->images->clone = NULL;
}

/* `side` has a bit for each place. */
static void split(struct cs *s, uint32_t side)
{
    for (uint32_t i = 0; i < s->member_count; i++)
        for (uint32_t k = 0; k < s->member_count; k++)
            s->cut[i][k] = (side >> i & 1) != (side >> k & 1);
    CS_TRACE(s, "partition: side %x", side);
    cs_net_links(s);
}

static void cut_power(struct cs *s)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!m->up || m->gone)
            continue;
        cs_member_crash(m, true);
        cs_schedule(s, CS_START, draw(s, APART_US), m);
    }
}

static bool is_known_as_old(const struct cs *s, const struct cs_image *image)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m != image->of && m->id != 0 && !m->gone &&
            !cs_is_before(image->last, cs_host_of(m)->files.records[image->of->place].stored))
            return false;
    return true;
}

/* Mostly one that the others can tell from a restart, because E1 ends the run. */
static bool is_usable(struct cs *s, const struct cs_image *image)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->forked || (m->outdated && !m->gone))
            return false;
    return image->of != NULL && !image->of->gone && (is_known_as_old(s, image) || draw(s, 8) == 7);
}

/* `side`: the members that were cut off from the original, and that the new process reaches; 0: no partition. */
static void use(struct cs *s, const struct cs_image *image, uint32_t side)
{
    const bool clones =
        s->image_use == SEEDS_CLONES || (s->image_use == SEEDS_IMAGES && !image->is_sole_voter && draw(s, 2) == 1);
    struct cs_member *m = image->of;

    if (!is_usable(s, image) || (clones ? image->is_sole_voter || s->member_count == CS_MEMBERS_MAX : has_only_copy(m)))
        return;
    if (clones)
        m = new_clone(s, m);
    else if (m->up)
        cs_member_crash(m, true);
    cs_cover(s, clones ? CS_COVER_IMAGE_CLONED : CS_COVER_IMAGE_RESTORED);
    install(m, image);
    if (side != 0)
        split(s, side | 1u << m->place);
    else if (draw(s, 2) == 1)
        cut_power(s);
}

static void choose(struct cs *s)
{
    const uint32_t slot = draw(s, CS_IMAGES_MAX);
    const struct cs_image *image = &s->images->images[slot];
    struct cs_event *e;

    if (!is_usable(s, image)) {
        later(s, CHOOSE, draw(s, USE_US));
        return;
    }
    e = later(s, USE, draw(s, USE_US));
    e->status = (int)slot;
    e->from = draw(s, 1u << s->member_count) & ~(1u << image->of->place);
    split(s, e->from);
}

static void look_at(struct cs_member *m)
{
    struct cs *s = m->sim;
    struct raft_status st;

    node_raft_status(m->node, &st);
    if (!m->forked && s->images->clone == NULL && m->ready && st.applied == s->model.commit_count &&
        st.persisted >= st.applied)
        m->outdated = false;
}

static void look(struct cs *s)
{
    if (s->images->clone != NULL && (s->healing || s->images->clone->gone || draw(s, 50) == 1))
        delete_clone(s);
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->up && m->outdated)
            look_at(m);
    later(s, LOOK, LOOK_US);
}

void cs_image_event(struct cs *s, const struct cs_event *e)
{
    if (s->healing && e->number != LOOK)
        return;
    switch ((enum step)e->number) {
    case TAKE:
        take(s);
        later(s, TAKE, draw(s, s->options.replaces_voters ? TAKE_US : 2 * TAKE_US));
        break;
    case CHOOSE:
        choose(s);
        break;
    case USE:
        use(s, &s->images->images[e->status], e->from);
        later(s, MEND, draw(s, APART_US));
        break;
    case MEND:
        split(s, 0);
        later(s, CHOOSE, draw(s, APART_US));
        break;
    case LOOK:
        look(s);
        break;
    }
}
