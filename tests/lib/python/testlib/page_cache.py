"""Makes a member read its data from disk."""
import contextlib
import glob
import os
import resource


def evict_sst_files(data_dir: str) -> bool:
    """Drops the SST files from the kernel's page cache. False: this file system has no disk below it."""
    files = []
    for name in glob.glob(f"{data_dir}/member/kv/*.sst"):
        with contextlib.suppress(FileNotFoundError):  # compacted meanwhile
            files.append(os.open(name, os.O_RDONLY))
    before = resource.getrusage(resource.RUSAGE_THREAD).ru_inblock
    for fd in files:
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.pread(fd, 1, 0)
        os.close(fd)
    return resource.getrusage(resource.RUSAGE_THREAD).ru_inblock > before
