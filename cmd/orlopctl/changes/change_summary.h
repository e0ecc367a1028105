/* change_summary -- what the dashboard keeps of one write: its object, its author, and the fields that differ.
 *
 * It reads values only through readable_shown(), so it has no value of a Secret. */
#ifndef ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_SUMMARY_H
#define ORLOP_CMD_ORLOPCTL_CHANGES_CHANGE_SUMMARY_H

#include "proto/call_frame.h"

/* Appends them as the members of a JSON object. False: the write is routine (routine.h), and nothing was appended.
 * `prefix_len` gets the length of the cluster's prefix in the key; 0: the key is no Kubernetes object's. */
bool change_summary_write(struct buf *out, const Orloputl__Change *change, size_t *prefix_len);

#endif
