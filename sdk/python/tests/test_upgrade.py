"""Workflows that released SDKs have begun go on under today's, also after a deploy adds fields."""

import os
import subprocess
import sys
from dataclasses import dataclass, field
from pathlib import Path
from uuid import uuid4

import payroll_program
import pytest
from payroll_program import APPROVAL, declare
from pydantic import BaseModel, Field, create_model
from stage import service, worker_of

from assent import Client, RolledBackError
from assent.workflows import ReplayError
from assent.workflows._fingerprints import Fingerprint, content_of, fingerprint_of

RELEASES = {"rc.5": "22ed6440", "rc.6": "8c9851eb9"}
SDK = Path(__file__).parent.parent


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    found = {"today": SDK / "src"}
    for release, commit in RELEASES.items():
        folder = tmp_path_factory.mktemp(release)
        archive = subprocess.check_output(["git", "archive", commit, "src"], cwd=SDK)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        found[release] = folder / "src"
    return found


@pytest.fixture(scope="module")
def provider():
    with service(lambda _: (200, {"id": "pi_1", "status": "succeeded"})) as url:
        yield url


def begin(source, node, provider, queue, *gids):
    command = [sys.executable, payroll_program.__file__, node.url, provider, queue, *gids]
    subprocess.run(command, env=os.environ | {"PYTHONPATH": str(source)}, check=True, timeout=120)


@pytest.mark.parametrize("has_new_fields", [False, True])
@pytest.mark.parametrize("writer", [*RELEASES, "today"])
def test_running_workflows_end(sources, module_node, provider, gid, writer, has_new_fields):
    paid, denied, effects = f"{gid}-paid", f"{gid}-denied", []
    begin(sources[writer], module_node, provider, gid, paid, denied)
    payout, value = declare(provider, effects, has_new_fields=has_new_fields)
    options = {"url": module_node.url, "queue": gid, "without_receipts": [provider]}

    other_default, _ = declare(provider, effects, has_new_fields=has_new_fields, fee=6)
    with pytest.raises(ReplayError, match="debit is on record with another input"):
        worker_of(other_default, **options).check_replay([paid])

    with Client(module_node.url, without_receipts=[provider]) as client:
        if not has_new_fields:
            client.start_workflow(payout, paid, value, queue=gid)
        with worker_of(payout, **options) as worker:
            assert worker.check_replay([paid, denied]) == 2
            client.workflow(payout, paid).signal(APPROVAL, True)
            client.workflow(payout, denied).signal(APPROVAL, False)
            order = ["loan", "tax"] if writer == "rc.5" else ["tax", "loan"]
            assert client.workflow(payout, paid).result() == order
            with pytest.raises(RolledBackError):
                client.workflow(payout, denied).result()
    assert effects == [("refund", 5, {"tax": 7, "loan": 6})]


def test_rc6_repeats_a_start_and_replays_today_s_records(sources, module_node, provider, gid):
    begin(sources["today"], module_node, provider, gid, gid)
    begin(sources["rc.6"], module_node, provider, gid, gid)


def fingerprint(value):
    return fingerprint_of("code", value, lambda omit: content_of(value, omit), is_keyed=False)


def matches(recorded, value, *, by_rc5=False):
    stored = ":".join(fingerprint(recorded).split(":")[: 2 if by_rc5 else 3])
    return Fingerprint.parse(stored) == Fingerprint.parse(fingerprint(value))


def fee(**defaults):
    return create_model("Fee", **{name: (type(one), one) for name, one in defaults.items()})


def test_a_field_that_was_empty_is_not_taken_for_a_new_one():
    assert not matches(fee(id=1, cents=0)(), fee(id=1, cents=500)())
    assert not matches(fee(id=1, cents=500)(cents=0), fee(id=1, cents=500)())
    assert matches(fee(id=1, cents=0)(), fee(id=1, cents=0, unit="EUR")())


def test_a_new_field_counts_unless_it_has_its_default():
    before, after = fee(id=1)(), fee(id=1, unit="EUR")
    assert not matches(before, after(unit="USD"))
    assert matches(before, after(unit="EUR"))
    assert not matches(before, after(unit="EUR"), by_rc5=True)
    assert matches(before, after(), by_rc5=True)


def test_new_fields_may_be_nested_aliased_or_made_by_a_factory():
    @dataclass
    class Terms:
        days: list[int] = field(default_factory=lambda: [30])

    class After(BaseModel):
        id: int
        terms: Terms = Terms()
        key: str = Field(default_factory=lambda: str(uuid4()), serialization_alias="Key")

    assert matches({"a": [fee(id=1)()]}, {"a": [After(id=1)]})
    assert not matches({"a": [fee(id=1)()]}, {"a": [After(id=2)]})


def test_a_wide_model_has_a_fingerprint_that_fits_and_matches():
    old = {f"a{n}": n % 2 for n in range(100)}
    assert len(fingerprint(fee(**old)())) <= 128
    assert matches(fee(**old)(), fee(**old, unit="EUR")())
    assert matches(fee(**old)(), fee(**old, unit="EUR", rate=2, days=3)())
