# The release NAME-restore works on the StatefulSet NAME, and takes the image and all other settings from it.

# An ID from the list of the backup. Without one, the chart only lists the backup.
history: ""
# An earlier point than the end of that history: a time such as 2026-01-31T12:00:00Z, or a revision.
time: ""
revision: ""
extraArgs: []  # for `orloputl backup restore`
