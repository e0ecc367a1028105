"""orlopctl restore."""
from testlib import Member, expect_equal, test


@test
def restore_takes_away_a_lease_that_was_attached_later():
    member = Member().start()
    then = member.put("k", "permanent")
    lease = member.ctl("lease", "grant", 600).split()[1]
    member.ctl("put", "k", "--ignore-value", f"--lease={lease}")
    member.ctl("restore", "k", f"--rev={then}", "--yes")
    member.ctl("lease", "revoke", lease)
    expect_equal(member.contents(), {"k": "permanent"}, "the keys")
