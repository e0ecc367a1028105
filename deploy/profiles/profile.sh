# shellcheck shell=bash disable=SC2034 # the variables are for the scripts that source this file
# The profiles that guide GCC's optimisation of the static and bundled builds. ./train renews them.
#
# A profile belongs to one architecture and one version of Debian's compiler. It is an archive of GCC's counters, with the
# directories orlop/ and rocksdb/. Each file has the relative path of its object, because GCC looks for it there.
# A build without a profile is an ordinary one, and GCC ignores the counters of a function that has changed.

# Threads update the counters at the same time, and still run when they are written.
TRAINING_FLAGS='-fprofile-generate -fprofile-update=atomic'
# GCC optimises for size what ran less than a 10,000th as often as the busiest loop. With loops over bytes, that is too much.
PROFILE_FLAGS='-fprofile-use -fprofile-correction --param=hot-bb-count-fraction=200000 -Wno-missing-profile -Wno-coverage-mismatch'

# profile_file ARCH COMPILER: it may not exist.
profile_file() { echo "$ROOT/deploy/profiles/$1-gcc-$("$2" -dumpfullversion).tar.gz"; }

# profile_hash FILE: empty if there is no such profile.
profile_hash() { [ ! -f "$1" ] || sha256sum <"$1" | cut -c1-16; }

# profile_cflags FILE: for our own code. What the training has not run stays optimised for speed, and not for size.
# GCC reads --NAME as -fNAME. ccache caches nothing if it sees a -fprofile option that it does not know.
profile_cflags() { [ ! -f "$1" ] || echo "$PROFILE_FLAGS --profile-partial-training"; }

# unpack_profile FILE orlop|rocksdb BUILD_DIRECTORY
unpack_profile() {
    [ ! -f "$1" ] || tar -xzf "$1" -C "$3" --strip-components=1 --no-same-owner "$2" ||
        die "cannot unpack $1, see above: restore it with git, or delete it to build without a profile"
}
