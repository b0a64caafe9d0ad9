from typing import Annotated

from pydantic import BaseModel, Field

StripeId = Annotated[str, Field(pattern=r"^[A-Za-z0-9_]{1,64}$")]


class Amount(BaseModel):
    seller: StripeId
    cents: Annotated[int, Field(strict=True, gt=0, lt=2**31)]


class Order(Amount):
    card: StripeId


Batch = Annotated[list[Amount], Field(max_length=100)]
