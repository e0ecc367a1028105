# Use the script ../restore, which installs this chart and removes it again.
# The release NAME-restore works on the StatefulSet NAME, and takes the image and all other settings from it.

# list, test (a restore into a scratch volume) or restore. Default: restore if history is set, otherwise list.
action: ""
# An ID from the list of the backup. Default: the one that `orloputl backup restore` chooses.
history: ""
# An earlier point than the end of that history: a time such as 2026-01-31T12:00:00Z, or a revision.
time: ""
revision: ""
# then: also restore users, roles and quota rules. now: keep the newest, even if authentication was switched off since.
users: ""
extraArgs: []  # for `orloputl backup restore`
