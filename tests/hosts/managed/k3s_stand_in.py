"""What k3s does with its files in `cred` and `tls`, and with their copy below /bootstrap."""
import base64
import ctypes
import hashlib
import json
import os

from k3s_files import TOKEN, bootstrap_key
from testlib import expect
from testlib.host import K3S

KEY_FILE = "cred/encryption-config.json"
STORED = {"PasswdFile": "cred/passwd", "ServerCA": "tls/server-ca.crt", "ETCDPeerCAKey": "tls/etcd/peer-ca.key",
          "EncryptionConfig": KEY_FILE}
FIRST = {"PasswdFile": "passwords", "ServerCA": "the CA", "ETCDPeerCAKey": "its key"}
STORED_AT = 1767225600  # the Timestamp of each file


def aes_gcm(password, salt, nonce, data, encrypts):
    """The result, and the tag of an encryption."""
    crypto, size = ctypes.CDLL("libcrypto.so.3"), ctypes.c_int()
    crypto.EVP_CIPHER_CTX_new.restype = crypto.EVP_aes_256_gcm.restype = ctypes.c_void_p
    context, key = ctypes.c_void_p(crypto.EVP_CIPHER_CTX_new()), hashlib.pbkdf2_hmac("sha1", password.encode(), salt.encode(), 4096, 32)
    result, tag, get_tag = ctypes.create_string_buffer(len(data)), ctypes.create_string_buffer(16), 0x10
    crypto.EVP_CipherInit_ex(context, ctypes.c_void_p(crypto.EVP_aes_256_gcm()), None, key, nonce, encrypts)
    crypto.EVP_CipherUpdate(context, result, ctypes.byref(size), data, len(data))
    if encrypts:
        crypto.EVP_CipherFinal_ex(context, tag, ctypes.byref(size))
        crypto.EVP_CIPHER_CTX_ctrl(context, get_tag, len(tag), tag)
    crypto.EVP_CIPHER_CTX_free(context)
    return result.raw, tag.raw


def sealed(files, token=TOKEN):
    salt, nonce = os.urandom(8).hex(), os.urandom(12)
    text = json.dumps({name: {"Timestamp": "2026-01-01T00:00:00Z", "Content": base64.b64encode(content.encode()).decode()}
                       for name, content in files.items()})
    return f"{salt}:{base64.b64encode(nonce + b''.join(aes_gcm(token.split(':')[-1], salt, nonce, text.encode(), True))).decode()}"


def opened(value, token):
    salt, data = value.split(":")[0], base64.b64decode(value.split(":")[1])
    files = json.loads(aes_gcm(token.split(":")[-1], salt, data[:12], data[12:-16], False)[0])
    return {name: base64.b64decode(file["Content"]).decode() for name, file in files.items()}


def store(host, files, token=TOKEN):
    """As a rotation does, which changes the files and the data while k3s runs."""
    for name, content in files.items():
        host.write(f"{K3S}/{STORED[name]}", content)
    host.ctl("put", bootstrap_key(token), sealed(files, token))


def reconcile(host, files):
    """k3s overwrites a file that differs, and exits if that is newer. It leaves all other files alone."""
    for name, content in files.items():
        path = host.root / K3S / STORED[name]
        if path.exists() and path.read_text() == content:
            continue
        expect(not path.exists() or path.stat().st_mtime < STORED_AT + 3, f"{path} newer than datastore")
        host.write(f"{K3S}/{STORED[name]}", content)
        os.utime(path, (STORED_AT, STORED_AT))


def run_k3s(host):
    """A start with both hooks."""
    host.ctl("k3s-prepare")
    token = host.k3s_token()
    reconcile(host, opened(host.value(bootstrap_key(token)), token))
    host.ctl("k3s-prepare", "--started")
