"""`mon scrub`, which fails with EBUSY while the previous scrub runs."""
import errno

from common import becomes_true, command

codes = set()


def start(user, words):
    """Returns the reply once an earlier scrub has ended. EBUSY remains if none was started, or if it never ends."""
    reply = {}

    def is_final():
        reply.update(command(user, words))
        codes.add(reply["code"])
        return reply["code"] != -errno.EBUSY or 0 not in codes

    becomes_true(is_final)
    return reply
