"""The bytes that a put writes, counted at a loop device that only the server uses."""
from lib.device import own_device
from lib.report import beside_etcd
from lib.servers import Run, await_rest

KEYS = 100000
# Each load spans several memtable flushes, because the first one also writes what the load before it has left.
PUTS = {"a put of 256 bytes, 1 client": f"--conns 1 --clients 1 --total {KEYS // 2}",
        "a put of 256 bytes, 100 clients": f"--conns 10 --clients 100 --total {KEYS} --seed 2",
        "a put of 4 KiB, 100 clients": f"--conns 10 --clients 100 --value 4096 --total {KEYS // 5} --seed 3"}


def measure(kind: str) -> dict[str, float]:
    figures = {}
    with own_device() as device, Run(kind, parent=device.directory) as s:
        s.load(f"fill --varied --conns 10 --clients 1000 --keys {KEYS}", 0)
        await_rest(s)
        for name, arguments in PUTS.items():
            before = device.written()
            ops = s.load(f"put --uniform --varied --keys {KEYS} {arguments}", 0)["ops"]
            await_rest(s)
            figures[name] = (device.written() - before) / ops
    return figures


def writes(rounds: int) -> list[str]:
    return beside_etcd("bytes written to the device", measure, rounds)
