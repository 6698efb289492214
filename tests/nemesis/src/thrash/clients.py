"""Writes and checks RADOS objects and CephFS files until stdin closes, then checks all of them.

Prints `rados` or `cephfs` after each acknowledged write. Exits with 1 at the first error or wrong content.
"""
import os
import random
import sys
import threading
import traceback

import cephfs
import rados

POOL, OBJECTS = sys.argv[1], int(sys.argv[2])
stop = threading.Event()


def content(number):
    return f"write {number}\n".encode() * 100


def expect(name, found, number):
    assert found == content(number), f"{name} holds {found[:20]} instead of write {number}"


def write_objects():
    cluster = rados.Rados(conffile="")
    cluster.connect()
    pool, latest, number = cluster.open_ioctx(POOL), {}, 0
    while not stop.wait(0.05):
        name = f"client.{number % OBJECTS}"
        if name in latest:
            expect(name, pool.read(name, 1 << 16), latest[name])
        pool.write_full(name, content(number))
        latest[name], number = number, number + 1
        os.write(1, b"rados\n")
    for name, number in latest.items():
        expect(name, pool.read(name, 1 << 16), number)


def mount():
    fs = cephfs.LibCephFS(conffile="")
    fs.mount()
    return fs


def check_file(fs, number):
    file = fs.open(f"/{number}", os.O_RDONLY, 0)
    expect(f"/{number}", fs.read(file, 0, 1 << 16), number)
    fs.close(file)


def write_files():
    fs, count = mount(), 0
    while not stop.wait(0.25):
        file = fs.open(f"/{count}", os.O_CREAT | os.O_WRONLY, 0o644)
        fs.write(file, content(count), 0)
        fs.fsync(file, 0)
        fs.close(file)
        count += 1
        os.write(1, b"cephfs\n")
        check_file(fs, random.randrange(count))
    fs.unmount()
    # A new client has nothing cached.
    fs = mount()
    for number in range(count):
        check_file(fs, number)


def fail(error):
    traceback.print_exception(error.exc_value)
    os._exit(1)


threading.excepthook = fail
writers = [threading.Thread(target=writer) for writer in (write_objects, write_files)]
for writer in writers:
    writer.start()
sys.stdin.read()
stop.set()
for writer in writers:
    writer.join()
os._exit(0)
