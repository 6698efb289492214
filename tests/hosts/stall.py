"""stall.py NAME: creates and syncs CephFS files until /shared/writing is removed. Prints the longest wait."""
import os
import sys
import time

import cephfs

fs = cephfs.LibCephFS(conffile="")
fs.mount()
waits = []


def write():
    began = time.monotonic()
    file = fs.open(f"/{sys.argv[1]}-{len(waits)}", "w", 0o644)
    fs.write(file, b"data", 0)
    fs.fsync(file, 0)
    fs.close(file)
    waits.append(time.monotonic() - began)


write()
open("/shared/writing", "w").close()
while os.path.exists("/shared/writing"):
    write()
    time.sleep(0.1)
write()
# A new mount has nothing in its cache.
fs.shutdown()
fs = cephfs.LibCephFS(conffile="")
fs.mount()
assert all(fs.read(fs.open(f"/{sys.argv[1]}-{number}", "r"), 0, 8) == b"data" for number in range(len(waits)))
print(f"== CephFS waited for at most {max(waits[1:]):.1f} s")
fs.shutdown()
