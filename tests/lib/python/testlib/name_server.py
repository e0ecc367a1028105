"""A name server on 127.0.0.1:53 of the caller's own network namespace: python3 dns.py FILE, with lines of NAME TYPE VALUE.

Types: `A 127.0.0.1`; `SRV 0 0 2380 host`; `RAW hex`, sent instead of any answer; `SILENT`; `RCODE 5`, an error.
A name that is not there does not exist."""
import re
import socket
import struct
import sys

CODES = {"A": 1, "SRV": 33}


def encode(name: str) -> bytes:
    return b"".join(bytes([len(part)]) + part.encode() for part in name.rstrip(".").split(".") if part) + b"\0"


def question(packet: bytes) -> tuple[str, int, bytes]:
    """Its name and type, and all of it as it came."""
    at, parts = 12, []
    while packet[at]:
        parts.append(packet[at + 1:at + 1 + packet[at]].decode())
        at += 1 + packet[at]
    return ".".join(parts).lower(), struct.unpack(">H", packet[at + 1:at + 3])[0], packet[12:at + 5]


def data(kind: str, words: list[str]) -> bytes:
    if kind == "A":
        return socket.inet_aton(words[0])
    return struct.pack(">HHH", *map(int, words[:3])) + encode(words[3])


def answer(packet: bytes, rows: list[list[str]]) -> bytes | None:
    name, code, asked = question(packet)
    mine = [row for row in rows if row[0].lower() == name]
    if any(row[1] == "SILENT" for row in mine):
        return None
    for row in mine:
        if row[1] == "RAW":
            return packet[:2] + bytes.fromhex(row[2])
        if row[1] == "RCODE":
            return packet[:2] + struct.pack(">HHHHH", 0x8180 | int(row[2]), 1, 0, 0, 0) + asked
    found = [data(row[1], row[2:]) for row in mine if CODES[row[1]] == code]
    head = packet[:2] + struct.pack(">HHHHH", 0x8180 if mine else 0x8183, 1, len(found), 0, 0)
    return head + asked + b"".join(b"\xc0\x0c" + struct.pack(">HHIH", code, 1, 1, len(d)) + d for d in found)


def main() -> None:
    with open(sys.argv[1]) as f:
        rows = [re.split(r"\s+", line.strip()) for line in f if line.strip()]
    s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    s.bind(("127.0.0.1", 53))
    print("ready", flush=True)
    while True:
        packet, sender = s.recvfrom(4096)
        reply = answer(packet, rows)
        if reply is not None:
            s.sendto(reply, sender)


main()
