/* version -- the versions this program speaks for. Every place that names one takes it from
 * here. */
#ifndef ORLOP_BASE_VERSION_H
#define ORLOP_BASE_VERSION_H

#include <stdbool.h>

#define ETCD_VERSION       "3.7.5" /* the etcd we are compatible with: --version, Status, /version */
#define ETCD_VERSION_SHORT "3.7"
#define ORLOP_VERSION      "0.15.0"
/* 2027-01-05, before this release was made. A wall clock that shows an earlier time is not set. */
#define ORLOP_RELEASE_UNIX_S 1799107200
/* The container image. kubeadm reads the tag as an etcd version. Its last number is ORLOP_VERSION with two digits each
 * for the minor and the patch number. */
#define ORLOP_IMAGE_REPOSITORY "localhost/orlop"
#define ORLOP_IMAGE_TAG        ETCD_VERSION "-orlop.1500"

/* 3 and 7 of "3.7.5"; what follows the minor version is not looked at. False: it is no version. */
bool version_parse(const char *text, unsigned *major, unsigned *minor);

#endif
