"""For each line of input, writes objects to pools, reads them back, and prints "ok" or the error."""
import json
import os
import sys

import rados

monitors, name, keyring = sys.argv[1:]
cluster = rados.Rados(name=name, conf={"mon_host": monitors, "keyring": keyring})
cluster.connect()


def write(pools, keys, size, prefix):
    cluster.wait_for_latest_osdmap()
    data = os.urandom(size)
    for pool in pools:
        with cluster.open_ioctx2(pool) as io:
            # The locator selects the PG, so that each client and purpose has its own objects.
            writes = []
            for key in keys:
                io.set_locator_key(key)
                writes.append(io.aio_write_full(name + prefix + key, data))
            for completion in writes:
                completion.wait_for_complete()
            for key, completion in zip(keys, writes):
                if completion.get_return_value() < 0:
                    return f"a write to pool {pool} returns {completion.get_return_value()}"
                io.set_locator_key(key)
                if io.read(name + prefix + key, size) != data:
                    return f"pool {pool} returns other data"
    return "ok"


for line in sys.stdin:
    try:
        print(write(**json.loads(line)), flush=True)
    except rados.Error as error:
        print(error, flush=True)
