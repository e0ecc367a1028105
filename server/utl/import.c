#include <inttypes.h>

#include "server/utl/etcd_member.h"
#include "server/utl/stored_member.h"

err_t utl_import(struct utl *u)
{
    const struct etcd_member_options o = {.from = u->line.args[0],
                                          .from_wal_dir = line_text(&u->line, "from-wal-dir"),
                                          .data_dir = line_text(&u->line, "data-dir"),
                                          .wal_dir = line_text(&u->line, "wal-dir"),
                                          .drop_v2_data = line_has(&u->line, "drop-v2-data")};
    struct etcd_member_result r;
    err_t err;

    if (!line_has(&u->line, "data-dir"))
        return utl_misused(u, "import requires --data-dir, the directory to create");
    err = utl_assume_owner(u, o.data_dir);
    if (err == OK)
        err = etcd_member_import(u, &o, &r);
    if (err != OK)
        return err;
    printf("Imported %s to %s: member %" PRIx64 " of cluster %" PRIx64 ", revision %" PRId64 "\n", o.from, o.data_dir,
           r.member_id, r.cluster_id, r.revision);
    if (r.dropped_v2_data)
        puts("The data of the v2 API was not imported (--drop-v2-data).");
    printf("Start orlop with etcd's flags, but with --data-dir set to the new directory%s.\n"
           "The new files must belong to the user that runs orlop.\n"
           "Do not start etcd on the old directory again: two members would have the same ID.\n",
           o.wal_dir[0] != '\0'        ? " and --wal-dir to the new WAL"
           : o.from_wal_dir[0] != '\0' ? " and without --wal-dir"
                                       : "");
    return OK;
}
