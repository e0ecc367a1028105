"""The keys and values of a store."""
import base64
import json
import random
from dataclasses import dataclass

DISTINCT_VALUES = 1000
VALUE_BYTES = {"text": (8, 200), "binary": (16, 4096), "JSON": (100, 2048), "Kubernetes": (300, 4096), "folders": (8, 200)}


def field(number: int, content: bytes) -> bytes:
    """Protobuf's encoding, for up to 16 KiB."""
    size = [len(content)] if len(content) < 128 else [len(content) % 128 + 128, len(content) // 128]
    return bytes([number << 3 | 2, *size]) + content


def config_map(rng: random.Random, size: int) -> bytes:
    """As the API server stores it."""
    metadata = field(1, b"settings") + field(3, b"bench") + field(5, rng.randbytes(18).hex().encode())
    data = b"".join(field(2, field(1, b"option-%03d" % i) + field(2, rng.randbytes(12).hex().encode())) for i in range(size // 42 - 2))
    return b"k8s\0" + field(1, field(1, b"v1") + field(2, b"ConfigMap")) + field(2, field(1, metadata) + data)


@dataclass(frozen=True, order=True)
class Data:
    kind: str  # one of VALUE_BYTES
    value_bytes: int
    size: int  # the number of keys, or of folders with two keys each

    @property
    def prefix(self) -> str:
        return "/registry/configmaps/bench/" if self.kind == "Kubernetes" else "bench/"

    def value(self, rng: random.Random) -> bytes:
        if self.kind == "binary":
            return rng.randbytes(self.value_bytes)
        if self.kind == "Kubernetes":
            return config_map(rng, self.value_bytes)
        if self.kind == "JSON":
            fields = {f"option-{i:03}": rng.randbytes(6).hex() for i in range(self.value_bytes // 30)}
            return json.dumps(fields).encode().ljust(self.value_bytes)
        return rng.randbytes(self.value_bytes).hex().encode()[:self.value_bytes]

    def values(self, version: int = 0) -> list[bytes]:
        """Of equal length. Key number N has value N % DISTINCT_VALUES."""
        rng = random.Random(version)
        return [self.value(rng) for _ in range(DISTINCT_VALUES)]

    def dump(self, version: int = 0) -> bytes:
        """The input of `orlopctl load`, as `dump` writes it."""
        is_text = self.kind not in ("binary", "Kubernetes")
        values = [f'"value":{json.dumps(value.decode())}' if is_text else f'"value_base64":"{base64.b64encode(value).decode()}"'
                  for value in self.values(version)]
        ends = ("/address", "/port") if self.kind == "folders" else ("",)
        return "".join(f'{{"key":"{self.prefix}item-{i:06}{end}",{values[i % DISTINCT_VALUES]}}}\n'
                       for i in range(self.size) for end in ends).encode()
