/* The image mode. Images of running members are taken at random moments. Later one is restored over its member, or
 * started beside it as a clone, often on the other side of a partition. In some runs the images have the member's memory
 * (cluster_sim_memory.c), and in some, several are restored at once. All the usual checks hold, and:
 *
 *   I1  a restored sole voter retires once a later member reaches it
 *   I2  until then it follows nobody, and nobody compares data with it
 *   I3  no other member ever retires
 *   I4  no process at its peer URL is refused as a copy
 *   I5  nobody is elected without an entry that a reachable voter has just said it has applied
 *   I6  a restored sole voter with learners gives them an election timeout before it leads
 *   I7  a member that is not ready gives no digests to the consistency check
 *   I8  a process that has lost entries is admitted neither by a non-voter, nor by one of two voters during a change
 *
 * The exceptions are those of docs/concepts/data-loss.md:
 *
 *   E1  the image has every write that some member knew its original to have, and is a clone or has forgotten a vote of
 *       that member's term: the run ends when that member admits it
 *   E2  the image has every write that a pulse names: the run ends when it claims the witness
 *   E3  some writes are on one disk only: that disk is not rolled back. If only non-voters keep them, nobody need lead
 *   E4  a quorum is cloned: a sole voter is not
 *   E5  members that all lack a committed entry hold an election, while no voter that has it is reachable (I5), and
 *       fencing cannot prevent it: the run ends. A first member's image goes on as `forked` for I1 and I2, outside the model
 *   E6  a leader that has woken up reaches a member of its old term that has applied no more, or it stops or is elected
 *       before its entries were compared; or several restored voters have forgotten an election, and its term is won
 *       again: two histories may share that term, and the run ends
 *   E7  after a cluster has shrunk to one voter, that voter's images are quorums too: the run ends, so it is made rare */
#include "tests/sim/cluster_sim_image.h"

#include "base/min.h"
#include "tests/lib/fake/disk_memory.h"

enum {
    TAKE_US = 1500000,
    USE_US = 2000000,
    LOOK_US = 200000,
    APART_US = 5000000,
    RETIRE_US = 10000000,
    TOGETHER_US = 300000
};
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
    o->images_have_memory = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 && s->image_use != SEEDS_CLONES;
    o->several_images = tape_draw(&s->tape, TAPE_OPTIONS, 4) == 3 && s->image_use != SEEDS_CLONES;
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

/* The original went on with a member that `m` cannot ask, because it was just removed, or was added with the witness's vote. */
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
    if (is_noticed && !original_has_hidden_partner(m, process))
        cs_cover(s, CS_COVER_IMAGE_FENCED);
    else if (cs_host_of(process)->is_restored && node_term(m->node) > cs_host_of(process)->forgotten_term)
        s->images->is_unfenced = true;
    else
        end_with_exception(s, is_noticed ? CS_COVER_IMAGE_OLD_MAJORITY : CS_COVER_IMAGE_UNNOTICED);
}

static struct log_position last_committed(const struct cs *s)
{
    const uint64_t count = s->model.commit_count;

    return (struct log_position){count == 0 ? 0 : s->model.commits[count - 1].term, count};
}

/* Of a new leader, before the entries of its own term. */
static struct log_position elected_end(const struct cs_member *m)
{
    const struct raft *r = node_raft(m->node);

    return (struct log_position){raft_term_at(r, r->term_start - 1), r->term_start - 1};
}

static bool has_uncompared_entries(const struct cs_member *m)
{
    return cs_host_of(m)->woken_term != 0 && m->written_term <= cs_host_of(m)->woken_term;
}

static void check_election(const struct cs_member *m, struct log_position end)
{
    enum { ELECTION_US = CS_ELECTION_MS * 950 }; /* by the fastest clock */
    struct cs *s = m->sim;
    const struct cs_host *h = cs_host_of(m);

    CS_CHECK(s, "I5 floor", !log_position_is_before(end, h->floor) || s->now_us > h->floor_us + 5 * ELECTION_US,
             "%s is elected with index %" PRIu64 ", beside a voter that has applied %" PRIu64, m->name, end.index,
             h->floor.index);
    CS_CHECK(s, "I6 listens",
             !h->is_restored || !node_is_alone(m->node) || node_cluster(m->node)->member_count < 2 ||
                 s->now_us >= m->started_us + ELECTION_US,
             "%s leads before its learners can have reached it", m->name);
}

static bool repeats_forgotten_term(const struct cs_member *m)
{
    const struct cs *s = m->sim;
    const uint64_t term = node_term(m->node);
    size_t forgetful = 0;

    if (!s->images->is_unfenced || term >= s->term_cap || s->terms[term].leader == 0)
        return false;
    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++)
        forgetful += cs_host_of(o)->is_restored && cs_host_of(o)->forgotten_term >= term;
    return forgetful > 1;
}

void cs_image_leads(struct cs_member *m)
{
    struct cs *s = m->sim;

    if (s->images == NULL)
        return;
    check_election(m, elected_end(m));
    if (node_term(m->node) >= s->images->elected_term) {
        s->images->elected_term = node_term(m->node);
        s->images->elected_end = elected_end(m);
    }
    if (s->images->is_unfenced && log_position_is_before(elected_end(m), last_committed(s)))
        end_with_exception(s, CS_COVER_IMAGE_OLD_MAJORITY);
    else if (has_uncompared_entries(m) || repeats_forgotten_term(m))
        end_with_exception(s, CS_COVER_IMAGE_TERM_SHARED);
}

/* The model may hear of a commit only after the election that has passed over it. */
void cs_image_commits(struct cs *s, const struct raft_entry *e)
{
    if (s->images != NULL && s->images->is_unfenced && e->term < s->images->elected_term &&
        log_position_is_before(s->images->elected_end, (struct log_position){e->term, e->index}))
        end_with_exception(s, CS_COVER_IMAGE_OLD_MAJORITY);
}

void cs_image_meets_woken(const struct cs_member *m, struct cs_member *woken)
{
    const struct cs_host *h = cs_host_of(woken);
    struct raft_status st;

    cs_image_admitted(m, woken, false);
    node_raft_status(woken->node, &st);
    if (st.role == RAFT_LEADER && st.term == h->woken_term && node_term(m->node) <= st.term &&
        h->floor.index <= st.commit)
        end_with_exception(m->sim, CS_COVER_IMAGE_TERM_SHARED);
}

void cs_image_closes(struct cs_member *m)
{
    if (m->sim->images != NULL && has_uncompared_entries(m))
        end_with_exception(m->sim, CS_COVER_IMAGE_TERM_SHARED);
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
    bool any_rolled_back = false;

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!m->up || m->leaves || m->forked || node_is_learner(m->node))
            continue;
        if (!log_position_is_before(cs_admission_describe(m).last, last_committed(s)))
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

/* Two voters that must confirm each other were both put back to a time before they had met. */
static bool awaits_restored_stranger(const struct cs_member *m)
{
    const struct cs *s = m->sim;

    for (const struct cs_member *o = s->members; o < s->members + s->member_count; o++)
        if (o != m && o->up && cs_host_of(o)->is_restored && !cs_net_dials(m, o) && !cs_net_dials(o, m))
            for (const struct cs_member *asker = s->members; asker < s->members + s->member_count; asker++)
                if (awaits_confirmation(asker, o->id) && awaits_confirmation(asker, m->id))
                    return true;
    return false;
}

/* All members that joined after the image was taken have been removed, so the image is the cluster now. */
static bool only_fork_remains(const struct cs *s)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (!m->forked && !m->gone && m->cluster != NULL)
            return false;
    return s->members[0].forked;
}

/* A forked member is lost to its cluster, which then needs a recovery unless it has three voters. Nor can it confirm
 * that the copy of another voter is gone. */
bool cs_image_cannot_heal(struct cs *s)
{
    if (s->images == NULL)
        return false;
    if (voters_lack_writes(s) || only_fork_remains(s))
        return true;
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        size_t voters = 0, lost = 0;

        if (m->up && cs_host_of(m)->is_restored && cs_leader(s) == NULL && awaits_restored_stranger(m))
            return true;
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

static bool can_be_copied(const struct cs_member *m)
{
    return m->up && !m->closing && !m->gone && !m->outdated;
}

static bool is_sole_voter(const struct cs_member *m)
{
    return m->sim->options.members == 1 && m->place == 0 &&
           (node_is_alone(m->node) || node_cluster(m->node)->member_count == 0);
}

static void take_of(struct cs_member *m, struct cs_image *image)
{
    struct cs *s = m->sim;

    if (image->of != NULL)
        disk_destroy(image->disk);
    *image = (struct cs_image){.of = m,
                               .files = cs_host_of(m)->files,
                               .last = cs_admission_describe(m).last,
                               .voted_term = m->voted_term,
                               .is_sole_voter = is_sole_voter(m),
                               .forks = is_sole_voter(m) && s->member_count == 1};
    if (s->options.images_have_memory && cs_memory_take(m, &image->memory))
        CS_TRACE(s, "image: the next has its memory");
    image->disk = disk_memory_copy(m->disk);
    CS_TRACE(s, "image: taken of %s at index %" PRIu64, m->name, image->last.index);
}

/* A sole voter's images stay in the first two slots, so that they are still there when the cluster has grown. */
static void take(struct cs *s)
{
    struct cs_member *m = s->options.images_have_memory && draw(s, 2) == 1 ? cs_leader(s) : member_to_copy(s);
    const uint32_t kept = s->options.members == 1 ? 2 : 0;

    if (m == NULL || !can_be_copied(m))
        return;
    take_of(m, &s->images->images[is_sole_voter(m) ? s->member_count > 1 : kept + draw(s, CS_IMAGES_MAX - kept)]);
}

static void install(struct cs_member *m, const struct cs_image *image)
{
    disk_destroy(m->disk);
    m->disk = m->tables.disk = disk_memory_copy(image->disk);
    m->written_index = m->written_term = m->conf_index = m->voted_term = m->voted_for = 0;
    m->outdated = m->from_image = true;
    m->forked = image->forks;
    cs_host_of(m)->files = image->files;
    CS_TRACE(m->sim, "image: %s gets that of %s at index %" PRIu64, m->name, image->of->name, image->last.index);
    cs_schedule(m->sim, CS_START, draw(m->sim, image->memory.run != 0 ? APART_US : TOGETHER_US), m);
}

static bool any_is_outdated(const struct cs *s)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->outdated && !m->gone)
            return true;
    return false;
}

/* Nobody fences a sole voter, and voters that were rolled back themselves confirm anything. */
static void restore(struct cs *s, const struct cs_image *image)
{
    struct cs_member *m = image->of;
    struct cs_host *h = cs_host_of(m);
    const uint64_t voted_term = max_u64(m->voted_term, h->forgotten_term);

    if (m->up)
        cs_member_crash(m, true);
    cs_cover(s, CS_COVER_IMAGE_RESTORED);
    if (any_is_outdated(s))
        cs_cover(s, CS_COVER_IMAGE_SEVERAL);
    if (image->is_sole_voter && !image->forks)
        cs_cover(s, CS_COVER_IMAGE_WITH_LEARNERS);
    if (image->memory.run != 0)
        cs_cover(s, CS_COVER_IMAGE_WITH_MEMORY);
    s->images->is_unfenced |= any_is_outdated(s) || (image->is_sole_voter && !image->forks);
    h->is_restored = true;
    h->forgotten_term = voted_term > image->voted_term ? voted_term : h->forgotten_term;
    h->memory = image->memory;
    install(m, image);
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

static void cut_power(struct cs *s, uint32_t off_us_max)
{
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++) {
        if (!m->up || m->gone)
            continue;
        cs_member_crash(m, true);
        cs_schedule(s, CS_START, draw(s, off_us_max), m);
    }
}

static bool is_known_as_old(const struct cs *s, const struct cs_image *image)
{
    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m != image->of && m->id != 0 && !m->gone &&
            !log_position_is_before(image->last, cs_host_of(m)->files.records[image->of->place].stored))
            return false;
    return true;
}

/* Mostly one that the others can tell from a restart, because only that one is fenced. */
static bool is_usable(struct cs *s, const struct cs_image *image)
{
    const bool several = s->options.several_images;

    for (const struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->forked || (m->outdated && !m->gone && !(several && cs_host_of(m)->is_restored)))
            return false;
    if (image->of == NULL || image->of->gone || image->of->outdated || (image->is_sole_voter && any_is_outdated(s)))
        return false;
    return several || is_known_as_old(s, image) || draw(s, 8) == 7;
}

static void restore_more(struct cs *s)
{
    for (const struct cs_image *image = s->images->images; image < s->images->images + CS_IMAGES_MAX; image++)
        if (draw(s, 3) == 2 && is_usable(s, image) && !has_only_copy(image->of))
            restore(s, image);
}

/* `side`: the members that were cut off from the original, and that the new process reaches; 0: no partition. */
static void use(struct cs *s, const struct cs_image *image, uint32_t side)
{
    const bool may_clone = !image->is_sole_voter && image->memory.run == 0 && !s->options.several_images;
    const bool clones = s->image_use == SEEDS_CLONES || (s->image_use == SEEDS_IMAGES && may_clone && draw(s, 2) == 1);
    struct cs_member *m = image->of;

    if (!is_usable(s, image) || (clones ? image->is_sole_voter || s->member_count == CS_MEMBERS_MAX : has_only_copy(m)))
        return;
    if (clones) {
        m = new_clone(s, m);
        cs_cover(s, CS_COVER_IMAGE_CLONED);
        install(m, image);
    } else {
        restore(s, image);
    }
    if (s->options.several_images)
        restore_more(s);
    if (s->options.several_images && draw(s, 2) == 1) { /* all return together */
        cut_power(s, TOGETHER_US);
        split(s, 0);
    } else if (side != 0) {
        split(s, side | 1u << m->place);
    } else if (draw(s, 2) == 1) {
        cut_power(s, APART_US);
    }
}

static void choose(struct cs *s)
{
    const uint32_t slot = draw(s, CS_IMAGES_MAX);
    struct cs_image *image = &s->images->images[slot];
    struct cs_event *e;

    if (!is_usable(s, image)) {
        later(s, CHOOSE, draw(s, USE_US));
        return;
    }
    /* The members that are cut off now cannot tell this one from a restart. */
    if (s->options.several_images && !image->is_sole_voter && can_be_copied(image->of) && draw(s, 2) == 1)
        take_of(image->of, image);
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
        m->outdated = cs_host_of(m)->is_restored = false;
}

static void look(struct cs *s)
{
    if (s->images->clone != NULL && (s->healing || s->images->clone->gone || draw(s, 50) == 1))
        delete_clone(s);
    for (struct cs_member *m = s->members; m < s->members + s->member_count; m++)
        if (m->up && m->outdated)
            look_at(m);
    s->images->is_unfenced &= any_is_outdated(s);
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
