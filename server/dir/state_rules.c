#include "server/dir/state.h"

#include <stdio.h>

#include "base/os/shell.h"

/* In a message $D is the data directory, $Q the same as a shell word, $W the WAL directory, $F its flag if it needs
 * one, $X the detail, and $S what the kept data in the detail lacks. The catalogue has the step for damaged
 * files (server/builder/damage.h). */
#define MOVE_MEMBER                                                                                                    \
    ": choose another directory. To use this one, it is enough to move $D/member out of it, and to empty any "         \
    "--wal-dir"
#define NOT_EMPTY "$D already exists and is not empty$X" MOVE_MEMBER
#define IN_USE    ("$D already exists and is not empty" MOVE_MEMBER)
#define NO_MEMBER                                                                                                      \
    ("$D is not a data directory: it has no member, or its first start did not complete. Check the path, with all "    \
     "disks mounted")
#define NO_PAIR "the WAL in $W and the data directory $D do not belong together: "
#define FIND_PAIR                                                                                                      \
    "; pass the directories this member had, with their disks mounted. A new --wal-dir must hold the files of the "    \
    "old WAL directory"
#define WAL_INSIDE                                                                                                     \
    NO_PAIR "$X. This member's WAL is in $D/" DIR_WAL_PATH                                                             \
            ". First move any old files out of $W. Then move the files of " DIR_WAL_PATH                               \
            " there. Or, if you have just restored it, delete $D/member and repeat the restore with$F"
#define CONVERT                                                                                                        \
    "data directory $D holds an etcd database (member/snap/db). Convert it with `orloputl import $Q --data-dir "       \
    "NEW-DIR` (add --from-wal-dir if etcd had --wal-dir), and start orlop on NEW-DIR without etcd's --wal-dir"
#define WRONG_DIRECTORY                                                                                                \
    ("$D is not a data directory: it has no member, but there is $X. Pass the server's --data-dir, or an "             \
     "empty directory")
/* A running etcd holds none of our locks. */
#define STOP_ETCD "$D holds etcd's data: stop etcd, and move it away yourself"

#define CREATES_TO_START [DIR_START] = DIR_CREATE, [DIR_JOIN] = DIR_CREATE
#define KEEPS            [DIR_JOIN] = DIR_KEEP, [DIR_REPLACE] = DIR_KEEP

/* An intent without an action is refused: with its own message, or else with `why`. */
static const struct {
    enum dir_action actions[DIR_INTENT_COUNT];
    const char *why, *why_for[DIR_INTENT_COUNT];
} rules[DIR_KIND_COUNT] = {
    [DIR_EMPTY] = {{CREATES_TO_START, [DIR_FORM] = DIR_CREATE, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
                   .why = NO_MEMBER},
    [DIR_FOREIGN] =
        {{CREATES_TO_START, [DIR_FORM] = DIR_CREATE},
         NO_MEMBER,
         {[DIR_RESTORE] =
              "the directory of $X already exists and is not empty: choose another directory, or move that out of it",
          [DIR_REPLACE] = WRONG_DIRECTORY}},
    [DIR_UNFINISHED] = {{CREATES_TO_START, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
                        "data directory $D has no data, but it has $X, so no empty cluster is started: a restore or "
                        "an import was interrupted. Run it again. To start empty, delete $X",
                        {[DIR_READ] = "$D has no data yet: a restore or an import was interrupted. Run it again"}},
    [DIR_KEPT] =
        {{CREATES_TO_START, [DIR_RESTORE] = DIR_CREATE, [DIR_REPLACE] = DIR_CREATE},
         "data directory $D has no data in member, but it has $X, so no empty cluster is started. $S, so first "
         "look for a newer member directory or a backup. Stop orlop, delete any empty member directory, and "
         "rename the right data to member. To start empty, move that data out of the directory",
         {[DIR_READ] = NO_MEMBER}},
    [DIR_UNWRITTEN] = {{DIR_USE, DIR_CREATE, DIR_CREATE, DIR_CREATE, DIR_CREATE, DIR_USE}, .why = NULL},
    [DIR_MEMBER] = {{KEEPS, [DIR_START] = DIR_USE, [DIR_READ] = DIR_USE}, .why = NOT_EMPTY},
    [DIR_REMOVED] = {{KEEPS, [DIR_READ] = DIR_USE},
                     "the member in $D $X. Move the directory away, and keep it: it may have writes that the cluster "
                     "lacks. If the other members have no quorum, run `orlopctl recover` there. Then add the member "
                     "again, and start it with the settings that `member add` prints. Only if that cluster is lost for "
                     "good, delete " DIR_REMOVED_PATH " to use this old data",
                     {[DIR_RESTORE] = IN_USE}},
    [DIR_WAL_ONLY] = {{KEEPS},
                      NO_PAIR "$X" FIND_PAIR ". If only member/" DIR_INCARNATION_NAME " is lost, copy it from the WAL",
                      {[DIR_RESTORE] = "$W already exists and is not empty: choose another directory"}},
    [DIR_WAL_MISSING] = {{KEEPS},
                         "the WAL in $W is missing, but this member has run; put its .wal files back",
                         {[DIR_RESTORE] = IN_USE}},
    [DIR_WAL_FOREIGN] = {{KEEPS}, NO_PAIR "$X" FIND_PAIR, {[DIR_RESTORE] = IN_USE}},
    [DIR_WAL_OUTDATED] = {{KEEPS},
                          "the WAL in $W is an outdated copy: it does not list the last start or stop of $D$X. Mount "
                          "the disk of the WAL that was used then, or pass that as --wal-dir",
                          {[DIR_RESTORE] = IN_USE}},
    [DIR_CORRUPT] = {{KEEPS}, "$X", {[DIR_RESTORE] = IN_USE}},
    [DIR_NEWER] = {{[DIR_REPLACE] = DIR_KEEP}, "$X", {[DIR_RESTORE] = IN_USE}},
    [DIR_ETCD] = {{[DIR_START] = DIR_IMPORT, [DIR_READ] = DIR_IMPORT},
                  CONVERT,
                  {[DIR_RESTORE] = IN_USE, [DIR_REPLACE] = STOP_ETCD}},
    [DIR_ETCD_SPLIT] = {{[DIR_READ] = DIR_IMPORT}, CONVERT, {[DIR_RESTORE] = IN_USE, [DIR_REPLACE] = STOP_ETCD}},
    [DIR_ETCD_RAN] = {{[DIR_REPLACE] = DIR_KEEP},
                      "$D/member holds the files of both orlop and etcd. If a restored member was copied over it, move "
                      "$D/member out of the data directory, and restore again. Otherwise etcd has run in orlop's data "
                      "directory, so orlop's database is out of date: convert etcd's data with `orloputl import $Q "
                      "--data-dir NEW-DIR` and start orlop on NEW-DIR. If other members run orlop, remove this member "
                      "and add it again instead",
                      {[DIR_RESTORE] = IN_USE}},
    [DIR_INSIDE_MEMBER] = {{DIR_REFUSE},
                           "$D is not a data directory: it holds the files of a member, such as $X, so no empty "
                           "cluster is started. Name it member, and pass its parent as the data directory",
                           {0}},
};

static const char *what_kept_data_lacks(const struct dir_state *s)
{
    return strstr(s->detail, DIR_KEPT_BY_IMPORT) != NULL ? "A " DIR_KEPT_BY_IMPORT
                                                           " lacks every write since the conversion that kept it"
                                                         : "That data lacks every write since it was set aside";
}

static void expand(const struct dir_state *s, const char *text, char out[DIR_REPORT_MAX])
{
    struct arena arena = {0};
    struct buf b = {0};

    for (; *text != '\0'; text++) {
        if (*text != '$')
            buf_append_byte(&b, (uint8_t)*text);
        else if (*++text == 'Q')
            buf_append_str(&b, shell_word(&arena, s->path));
        else if (*text == 'S')
            buf_append_str(&b, what_kept_data_lacks(s));
        else if (*text == 'F')
            buf_printf(&b, "%s%s", s->wal[0] == '/' ? " --wal-dir " : "",
                       s->wal[0] == '/' ? shell_word(&arena, s->wal) : "");
        else
            buf_append_str(&b, *text == 'D' ? s->path : *text == 'W' ? s->wal : s->detail);
    }
    buf_append_byte(&b, '\0');
    snprintf(out, DIR_REPORT_MAX, "%s", (const char *)b.data);
    buf_deinit(&b);
    arena_deinit(&arena);
}

enum dir_action dir_decide(const struct dir_state *s, enum dir_intent intent, char message[DIR_REPORT_MAX])
{
    const enum dir_action action = rules[s->kind].actions[intent];
    const char *own = rules[s->kind].why_for[intent];
    const char *why = s->has_wal_inside && s->kind == DIR_WAL_FOREIGN ? WAL_INSIDE : rules[s->kind].why;

    expand(s, action != DIR_REFUSE ? "" : own != NULL ? own : why, message);
    return action;
}
