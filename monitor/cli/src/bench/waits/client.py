"""The librados client of `mon bench waits`. Prints its result in seconds.

fill       writes every object once
snapshot   the median time to create a snapshot
write      writes until standard input closes; the longest time between two acknowledgements
"""
import select
import statistics
import sys
import time

import rados

OBJECTS = 200


def timed(call):
    start = time.monotonic()
    call()
    return time.monotonic() - start


def write(number):
    return timed(lambda: pool.write_full(f"o{number % OBJECTS}", b"x" * 512))


cluster = rados.Rados(conffile="ceph.conf", name="client.bench")
cluster.connect()
pool = cluster.open_ioctx("bench")
if sys.argv[1] == "fill":
    print(sum(map(write, range(OBJECTS))))
elif sys.argv[1] == "snapshot":
    print(statistics.median(timed(pool.create_self_managed_snap) for _ in range(10)))
else:
    # Connect to all OSDs first.
    sum(map(write, range(OBJECTS)))
    print("ready", flush=True)
    gaps = [0]
    while not select.select([sys.stdin], [], [], 0)[0]:
        gaps.append(write(len(gaps)))
    print(max(gaps))
