"""The handshake as the manual's page WireFormat describes it, with no code from Huddle.

It must produce the vectors on that page and the recorded datagrams, which Huddle's own tests accept.
"""

import ctypes
import ctypes.util
import hashlib
import hmac
import re
import struct
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "Sources/API/Huddle/Huddle.docc/WireFormat.md").read_text()
SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
ALPHABET = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
MODES = {"member": 1, "link": 2, "code": 3}
CODE = "07-4K9QXMC"
NONCE, COOKIE, INVITE = b"\x44" * 16, b"\x55" * 16, b"\x33" * 16


def sodium(function, size, *arguments):
    assert SODIUM.sodium_init() >= 0
    output = ctypes.create_string_buffer(size)
    assert getattr(SODIUM, function)(output, *arguments) == 0
    return output.raw


def length(data):
    return ctypes.c_ulonglong(len(data))


def seal(cipher, key, counter, associated, text):
    nonce = struct.pack("<4xQ", counter)
    return sodium(f"crypto_aead_{cipher}_encrypt", len(text) + 16, None, text, length(text),
                  associated, length(associated), None, nonce, key)


def H(label, data, key=b""):
    return hashlib.blake2b(f"huddle/1 {label}\0".encode() + data, digest_size=32, key=key).digest()


def lv_cat(*parts):
    assert all(len(part) < 128 for part in parts), "longer parts need more than one byte of LEB128"
    return b"".join(bytes([len(part)]) + part for part in parts)


class Noise:
    """The symmetric state of Noise, which is the same on both sides."""

    def __init__(self, prologue):
        self.hash = b"Noise_XXpsk3_25519_ChaChaPoly_BLAKE2b".ljust(64, b"\0")
        self.chain = self.hash
        self.mix_hash(prologue)

    def mix_hash(self, data):
        self.hash = hashlib.blake2b(self.hash + data).digest()

    def derive(self, material):
        key = hmac.digest(self.chain, material, "blake2b")
        outputs = [b""]
        for number in 1, 2, 3:
            outputs.append(hmac.digest(key, outputs[-1] + bytes([number]), "blake2b"))
        return outputs[1:]

    def mix_key(self, material, is_psk=False):
        self.chain, second, third = self.derive(material)
        if is_psk:
            self.mix_hash(second)
        self.key = (third if is_psk else second)[:32]
        self.counter = 0

    def ephemeral(self, public):
        self.mix_hash(public)
        self.mix_key(public)
        return public

    def encrypt(self, text):
        sealed = seal("chacha20poly1305_ietf", self.key, self.counter, self.hash, text)
        self.counter += 1
        self.mix_hash(sealed)
        return sealed


class Side:
    def __init__(self, role, first_byte, index, caps, incarnation):
        self.role, self.index, self.caps, self.incarnation = role, index, caps, incarnation
        seed, self.s, self.e, self.share = (bytes([first_byte + step]) * 32 for step in range(4))
        self.scalar = bytes([first_byte + 4]).ljust(32, b"\0")
        self.signing_key = ctypes.create_string_buffer(64)
        self.node = sodium("crypto_sign_seed_keypair", 32, self.signing_key, seed)
        self.S, self.E = (sodium("crypto_scalarmult_base", 32, key) for key in (self.s, self.e))

    def auth(self, handshake_hash, counter):
        claims = struct.pack("<IIQ", self.caps, counter, self.incarnation)
        text = b"huddle/1 auth\0" + self.role + handshake_hash + self.node + self.S + claims
        signature = sodium("crypto_sign_detached", 64, None, text, length(text), self.signing_key)
        return self.node + claims + signature


def cpace(guest, inviter):
    slot, password = bytes([int(CODE[:2])]), CODE[3:9].encode()
    channel = lv_cat(b"huddle/1 join I", b"huddle/1 join R", slot, INVITE)
    session = hashlib.blake2b(NONCE + COOKIE, digest_size=16).digest()
    digest = hashlib.sha512(lv_cat(b"CPaceRistretto255", password, bytes(102), channel, session)).digest()
    generator = sodium("crypto_core_ristretto255_from_hash", 32, digest)
    for side in guest, inviter:
        side.share = sodium("crypto_scalarmult_ristretto255", 32, side.scalar, generator)
    shared = sodium("crypto_scalarmult_ristretto255", 32, guest.scalar, inviter.share)
    key = hashlib.sha512(lv_cat(b"CPaceRistretto255_ISK", session, shared,
                                guest.share, guest.E, inviter.share, inviter.E)).digest()
    return {"sid": session, "generator": generator, "Ya": guest.share, "Yb": inviter.share, "ISK": key,
            "psk": H("cpace psk", key), "mac1Key": H("mac1 invite", INVITE),
            "bind": H("bind invite", INVITE + slot)}


def mode_keys(mode, initiator, responder):
    if mode == "code":
        return cpace(initiator, responder)
    if mode == "link":
        secret = b"\x66" * 32
        return {"psk": H("link psk", b"", secret), "mac1Key": H("mac1 link", b"", secret),
                "bind": H("bind link", secret)}
    secret, context = b"\x11" * 32, b"\x22" * 32 + struct.pack("<I", 1)
    return {"psk": H("mesh psk", context, secret), "mac1Key": H("mac1", context, secret),
            "bind": H("bind member", context + H("gen", secret)[:8])}


def handshake(mode):
    i, r = Side(b"I", 0x40, 0x01020304, 1, 5), Side(b"R", 0x50, 0x05060708, 3, 6)
    values = mode_keys(mode, i, r)
    counter = 1 if mode == "member" else 0

    def datagram(kind, sender, receiver, body):
        start = struct.pack("<BBBxII4x", kind, 18, MODES[mode], sender, receiver) + body
        return start + hashlib.blake2b(start, digest_size=16, key=values["mac1Key"]).digest()

    noise = Noise(b"huddle/1" + bytes([18, MODES[mode]]) + NONCE + COOKIE + values["bind"])
    message = noise.ephemeral(i.E) + noise.encrypt(i.share + bytes(48))
    values["HS1"] = datagram(3, i.index, 0, NONCE + COOKIE + message)

    message = noise.ephemeral(r.E)
    noise.mix_key(sodium("crypto_scalarmult", 32, r.e, i.E))
    message += noise.encrypt(r.S)
    noise.mix_key(sodium("crypto_scalarmult", 32, r.s, i.E))
    message += noise.encrypt(r.share + struct.pack("<I4x", r.caps))
    values["HS2"] = datagram(4, r.index, i.index, message)

    message = noise.encrypt(i.S)
    noise.mix_key(sodium("crypto_scalarmult", 32, i.s, r.E))
    noise.mix_key(values["psk"], is_psk=True)
    values["hI"] = noise.hash
    message += noise.encrypt(i.auth(noise.hash, counter))
    values["HS3"] = datagram(5, i.index, r.index, message)
    values["h"] = noise.hash

    context = struct.pack("<BBII", 2, 1, i.caps, r.caps) + noise.hash
    values["trafficKeyR"] = H("traffic", context, noise.derive(b"")[1][:32])
    header = struct.pack("<B3xIQ", 0x10, i.index, 0)
    frames = (b"\x01" + r.auth(noise.hash, counter)).ljust(128, b"\0")
    values["DATA"] = header + seal("aes256gcm", values["trafficKeyR"], 0, header, frames)
    return values


@pytest.mark.parametrize("mode", MODES)
def test_the_description_gives_the_implementations_datagrams(mode):
    values = handshake(mode)
    lines = (ROOT / f"Tests/CrossCheck/Handshakes/{mode}.txt").read_text().splitlines()
    assert [f"{name} {values[name].hex()}" for name in ("HS1", "HS2", "HS3", "DATA")] == lines


def test_the_vectors_on_the_page_follow_from_the_description():
    vectors = re.findall(r"^(member|link|code)\.(\w+) = (.*)$", PAGE, re.MULTILINE)
    assert len(vectors) >= 20
    for mode, name, text in vectors:
        assert handshake(mode)[name].hex() == text, f"{mode}.{name}"


def test_the_check_symbol_of_the_example_code():
    assert f"`{ALPHABET}`" in PAGE and f"`{CODE}`" in PAGE
    *values, check = map(ALPHABET.index, CODE.replace("-", ""))
    total = 0
    for value in reversed(values):
        total = (total ^ value) << 1
        if total & 0x20:
            total ^= 0x25
    assert total == check
