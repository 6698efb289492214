"""Sends a command to the daemon's admin socket, and fails unless the reply has a text: COMMAND TEXT."""
import socket
import sys

with socket.socket(socket.AF_UNIX) as daemon:
    daemon.connect("/run/ceph/daemon.asok")
    daemon.sendall(b'{"prefix": "%s", "format": "json"}\0' % sys.argv[1].encode())
    reply = daemon.makefile("rb").read()[4:].decode()
sys.exit(0 if sys.argv[2] in reply else reply)
