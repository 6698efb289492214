"""Mounts a file system through libcephfs, and answers each line on standard input with one of its own."""
import os
import select
import sys
import time

import cephfs

fs = cephfs.LibCephFS(conffile=sys.argv[1], auth_id="admin")
fs.mount()


def put(path, text):
    """Safe on the OSDs when this returns."""
    file = fs.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o644)
    fs.write(file, text.encode(), 0)
    fs.fsync(file, 0)
    fs.close(file)


def get(path):
    file = fs.open(path, os.O_RDONLY, 0)
    text = fs.read(file, 0, 1 << 16).decode()
    fs.close(file)
    return text


def mkdir(path):
    fs.mkdir(path, 0o755)


def pin(folder, rank):
    fs.setxattr(folder, "ceph.dir.pin", rank.encode(), 0)


def content(number):
    return f"file {number} " * 100


def fill(folder):
    """Writes files until the next line comes, and one more. Answers after the first, too."""
    count, longest, goes_on = 0, 0, True
    while goes_on:
        goes_on = not select.select([sys.stdin], [], [], 0.1)[0]
        begun = time.monotonic()
        put(f"{folder}/{count}", content(count))
        longest = max(longest, time.monotonic() - begun)
        if count == 0:
            print(flush=True)
        count += 1
    sys.stdin.readline()
    return f"{count} {longest * 1000:.0f}"


def differing(folder, count):
    return " ".join(str(number) for number in range(int(count)) if get(f"{folder}/{number}") != content(number))


verbs = {verb.__name__: verb for verb in (put, get, mkdir, pin, fill, differing)}
for line in sys.stdin:
    verb, *words = line.rstrip("\n").split(" ", 2)
    print(verbs[verb](*words) or "", flush=True)
fs.unmount()
fs.shutdown()
