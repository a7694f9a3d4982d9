"""Tries every way of sending to ADDRESS PORT, and returns or prints the ways that did not fail."""
import ctypes
import socket
import struct
import sys


def sendmmsg(s, address, port):
    """Sends two datagrams in one call. Only the second one goes to the address."""
    data = ctypes.create_string_buffer(b"x", 1)
    vector = ctypes.create_string_buffer(struct.pack("PN", ctypes.addressof(data), 1))
    names = [
        ctypes.create_string_buffer(struct.pack("H", socket.AF_INET) + struct.pack("!H4s8x", p, socket.inet_aton(a)))
        for a, p in [("127.0.0.1", 9), (address, port)]
    ]
    messages = b"".join(
        struct.pack("PIPNPNi4xI4x", ctypes.addressof(n), 16, ctypes.addressof(vector), 1, 0, 0, 0, 0) for n in names
    )
    if ctypes.CDLL(None).sendmmsg(s.fileno(), ctypes.create_string_buffer(messages), 2, 0) != 2:
        raise OSError("sendmmsg")


def reach(address, port):
    four, six = socket.AF_INET, socket.AF_INET6
    tcp, udp = socket.SOCK_STREAM, socket.SOCK_DGRAM
    to, mapped = (address, port), ("::ffff:" + address, port)
    ways = {
        "tcp": (four, tcp, lambda s: s.connect(to)),
        "tcp-mapped": (six, tcp, lambda s: s.connect(mapped)),
        "tcp-fast-open": (four, tcp, lambda s: s.sendto(b"x", socket.MSG_FASTOPEN, to)),
        "udp": (four, udp, lambda s: (s.connect(to), s.send(b"x"))),
        "sendto": (four, udp, lambda s: s.sendto(b"x", to)),
        "sendto-mapped": (six, udp, lambda s: s.sendto(b"x", mapped)),
        "sendto-nosignal": (four, udp, lambda s: s.sendto(b"x", socket.MSG_NOSIGNAL, to)),
        "sendmsg": (four, udp, lambda s: s.sendmsg([b"x"], [], 0, to)),
        "sendmmsg": (four, udp, lambda s: sendmmsg(s, address, port)),
    }
    worked = []
    for name, (family, kind, send) in ways.items():
        try:
            with socket.socket(family, kind) as s:
                send(s)
            worked.append(name)
        except OSError:
            pass
    return " ".join(worked)


def handler(event, context):
    return reach(event["address"], event["port"])


if __name__ == "__main__":
    print(reach(sys.argv[1], int(sys.argv[2])), end="")
