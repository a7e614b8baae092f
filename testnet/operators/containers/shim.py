"""Installed as `kubectl`. Sends its arguments to the test, and executes the command line that comes back."""

import json
import os
import socket
import sys

with socket.socket(socket.AF_UNIX) as connection:
    connection.connect(sys.argv[0] + ".socket")
    connection.sendall(json.dumps(sys.argv[1:]).encode() + b"\n")
    command = json.loads(connection.makefile().readline())
os.execvp(command[0], command)
