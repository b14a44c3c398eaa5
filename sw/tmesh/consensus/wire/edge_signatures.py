"""Unusual Ed25519 signatures, on which libraries are known to disagree.

A signature is a point R and a scalar S below the group's order L (RFC 8032). *Torsion* is an added
point of order 2, 4 or 8, which a check with the factor 8 overlooks.
tests/sw/consensus/wire/edge_cases.py derives the bytes.
"""

#: For each case, the hexadecimal digits of the key, the message, R and S.
_DIGITS = {
    "key of order 8": (
        "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
        "01",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "f1e8828a3024abcaa711e208e4ac38bfe04c4c78b2b0ce374c59d29a24010000",
    ),
    "key with y above p": (
        "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
        "00",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "f1e8828a3024abcaa711e208e4ac38bfe04c4c78b2b0ce374c59d29a24010000",
    ),
    "key with x = -0": (
        "0100000000000000000000000000000000000000000000000000000000000080",
        "00",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "f1e8828a3024abcaa711e208e4ac38bfe04c4c78b2b0ce374c59d29a24010000",
    ),
    "neutral R": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "0100000000000000000000000000000000000000000000000000000000000000",
        "55ea22b3a718156ba9c136d8654f0b6228b788b621b5050abc6ce2c5582e2608",
    ),
    "torsion in key and R that cancels": (
        "c601b79875d8d41ba48ed17ec7b4103a66afc65fbda059ce75909e2c70d7f345",
        "04",
        "f1839c71b0246b4cc68b9bc82a01fce99c1def0ab8935bbef751e31cf85bc846",
        "1fbaecdb57669d402ffd4b1625f53de20b620610d253218cde098159fdfec60d",
    ),
    "torsion in the key": (
        "c601b79875d8d41ba48ed17ec7b4103a66afc65fbda059ce75909e2c70d7f345",
        "00",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "03f62bc64389e2b58106ccc1c7c93460a3c86a2d09689402149c7daf440bd50c",
    ),
    "torsion of order 8 in R": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "f1839c71b0246b4cc68b9bc82a01fce99c1def0ab8935bbef751e31cf85bc846",
        "87168619d917a10fc285329323c6fb570969f6b03e980e8ac6c20a056d4e460b",
    ),
    "torsion of order 4 in R": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "d72aa14acdf7eba73c0191a2d9a15f2b5c713192b28896851de743c52f86b4ad",
        "81f3949476a8b498960422fa9116543c6510c0ebe0a9c053aafb5e74fe96c609",
    ),
    "torsion of order 2 in R": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "5abd359d5c13a72a411bcd3aa3f3c65bcbcc7b973ad39684b60db24895a07d9d",
        "301dc6b4e4bcb0f7770a9c53e186c7b460f0088b5c8e13ba39251f965f3a3f06",
    ),
    "S + L": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "b5ee93716cfac40602358a3575452a46318cd815ddea044e867d77c6232d3f1d",
    ),
    "S with its top bit set": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "9342ca62a3ec58d5bee432c55c0c39a434338468c52c697b49f24db76a5f8262",
        "c81a9e145297b2ae2b989292964b4b31318cd815ddea044e867d77c6232d3f8d",
    ),
    "R with y above p": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
        "2517c2365dbaf8a1f1f32cf322657e4614ffdbe70b94571eec48dc0287b49007",
    ),
    "R with x = -0": (
        "2e53fc2a791e809894bfd4c80f0ced36b73fad1f1c313cea91babf57c70d3f27",
        "00",
        "0100000000000000000000000000000000000000000000000000000000000080",
        "d0f3a275e970de99d463a531976d5909e44fb5946c59e89be4d681414ac6280b",
    ),
}

#: For each case, the key, the message and the signature.
EDGE_SIGNATURES = {
    name: (bytes.fromhex(key), bytes.fromhex(message), bytes.fromhex(r + s))
    for name, (key, message, r, s) in _DIGITS.items()
}
