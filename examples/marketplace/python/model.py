from typing import Annotated, Literal

from pydantic import BaseModel, Field

StripeId = Annotated[str, Field(pattern=r"^[A-Za-z0-9_]{1,64}$")]
CENTS_MAX = 2**31 - 1


class Amount(BaseModel):
    seller: StripeId
    cents: Annotated[int, Field(strict=True, gt=0, le=CENTS_MAX)]


class Order(Amount):
    card: StripeId


Batch = Annotated[list[Amount], Field(max_length=1_000)]

Outcome = Literal["paid", "none", "unknown"]


class PayRun(BaseModel):
    """How far a pay run has got."""

    last_seller: str = ""
    counts: dict[Outcome, int] = {}
    paid_cents: int = 0
