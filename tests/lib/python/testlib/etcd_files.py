"""Turns the files of a stopped etcd 3.7 into what etcd 3.5 leaves (docs/etcd/etcd-files.md)."""
import json
import struct
from pathlib import Path

from .runner import expect
from .wait import until

ENTRY, STATE, CRC = 2, 3, 4


def crc32c(data, crc=0):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def _varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + _varint(n >> 7)


def _read_varint(data, at):
    value = shift = 0
    while data[at] & 128:
        value, shift, at = value | (data[at] & 127) << shift, shift + 7, at + 1
    return value | data[at] << shift, at + 1


def encode(fields):
    """A protobuf message from {number: int or bytes}."""
    return b"".join(_varint(n << 3) + _varint(v) if isinstance(v, int) else _varint(n << 3 | 2) + _varint(len(v)) + v
                    for n, v in fields.items())


def decode(data):
    fields, at = {}, 0
    while at < len(data):
        tag, at = _read_varint(data, at)
        value, at = _read_varint(data, at)
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        fields[tag >> 3] = value
    return fields


def database(member):
    return Path(member.data_dir, "member/snap/db")


def replace_in_database(member, old, new):
    """bbolt has no checksums on data pages. Padding with spaces keeps JSON valid."""
    content = database(member).read_bytes()
    expect(old in content and len(new) <= len(old), f"cannot replace {old!r} by {new!r} in the database")
    database(member).write_bytes(content.replace(old, new.ljust(len(old))))


def wait_for_storage_version(member):
    until(lambda: member.status().get("storageVersion") == "3.7.0", "etcd to set its storage version")


def label_as_3_5(member):
    replace_in_database(member, b"storageVersion3.7.0", b"storageVersion3.5.0")


def append_v2_put(member, path):
    """Appends a committed request of the v2 API to the WAL."""
    segment = max(Path(member.data_dir, "member/wal").glob("*.wal"))
    with open(segment, "r+b") as file:
        content, at, last = file.read(1 << 20), 0, {}
        while length := struct.unpack_from("<Q", content, at)[0] & (1 << 56) - 1:
            record = decode(content[at + 8:at + 8 + length])
            last[record[1]], crc = record.get(3, b""), record.get(2, 0)
            at += 8 + length + -length % 8
        state, index = decode(last[STATE]), decode(last[ENTRY])[3] + 1
        entry = encode({1: 0, 2: state[1], 3: index, 4: encode({1: 1, 2: b"PUT", 3: path.encode(), 4: b"value"})})
        file.seek(at)
        for kind, data in (ENTRY, entry), (STATE, encode({**state, 3: index})):
            crc = crc32c(data, crc)
            record = encode({1: kind, 2: crc, 3: data})
            padding = -len(record) % 8
            file.write(struct.pack("<Q", len(record) | ((0x80 | padding) << 56 if padding else 0)) + record + bytes(padding))


def snap_file(member):
    return max(Path(member.data_dir, "member/snap").glob("*.snap"))


def add_v2_key_to_snap_file(member, name):
    snapshot = decode(decode(snap_file(member).read_bytes())[2])
    store = json.loads(snapshot[1])
    store["Root"]["Children"]["1"]["Children"] = {name: {"Path": f"/1/{name}", "Value": "value", "Children": None}}
    data = encode({**snapshot, 1: json.dumps(store).encode()})
    snap_file(member).write_bytes(encode({1: crc32c(data), 2: data}))
