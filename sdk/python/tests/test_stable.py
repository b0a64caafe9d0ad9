"""Which gids a handler may use before its commit."""

import base64
import random
import uuid

import pytest

from assent._stable import unstable_part

GID = "3f2b8c1e-9a4d-4e7b-8c5a-1d2e3f4a5b6c"
USER = "0a1b2c3d-1111-4222-8333-a4b5c6d7e8f9"


def passes(key):
    return unstable_part(key, GID, [GID, "01", f'{{"id":17,"user":"{USER}"}}']) is None


@pytest.mark.parametrize(
    "key",
    [
        *("v2-payout-17", "payoutV12-17", "order17", "payoutEUR-17", "payout-17-3"),
        *(f"{GID}-0", f"{GID}-01-99", f"user{USER}-5"),
        *("payToMyId-17", "sendSMSAndPDFToCRM-17", "iOSPush17", "planB", "toPDF-toCSV"),
        *("PO-00000017", f"pay-{uuid.UUID(USER).hex}", "p2p-transfer", "B2B-alice"),
        *("fee0017", f"{GID}-fee10", f"{GID}-leg1of2", f"{GID}-feed02"),
    ],
)
def test_a_stable_gid_passes(key):
    assert passes(key)


@pytest.mark.parametrize(
    "key",
    ["pay-4", "inv42", "v123-17", "pay-170", "pay-17-991", f"{GID}-991", "pay-17-1798768800.5"],
)
def test_a_time_or_the_id_of_a_new_row_fails(key):
    assert not passes(key)


@pytest.mark.parametrize("suffix", ["a1bc2f", "e47bdc", "01JM4X7KQ2ZB8R5TNW3HVC6DYF"])
def test_the_digits_of_a_random_suffix_are_no_loop_index(suffix):
    assert not passes(f"{GID}-{suffix}")


@pytest.mark.parametrize("prefix", ["pay", GID])
def test_random_text_fails(prefix):
    source = random.Random(1)
    values = [source.randbytes(16) for _ in range(1000)]
    for form in (str, lambda one: one.hex):
        assert not any(passes(f"{prefix}-{form(uuid.UUID(bytes=one))}") for one in values)
    tokens = [base64.urlsafe_b64encode(one).decode().rstrip("=") for one in values]
    assert sum(passes(f"{prefix}-{token}") for token in tokens) <= 30
