from typing import Annotated

import shop
from fastapi import Depends, FastAPI
from sqlalchemy.orm import Session

from assent import UNVERIFIED, Call
from assent.fastapi import BranchRouter


def tenant_session(tenant: str):
    with shop.Sessions() as session:
        shop.use_tenant(session, tenant)
        yield session


steps = BranchRouter(verifier=UNVERIFIED, barrier=shop.barrier)


@steps.handler("/{tenant}/book")
def book(move: shop.Move, session: Annotated[Session, Depends(tenant_session)], call: Call) -> None:
    shop.book(session, move, call)


app = FastAPI()
app.include_router(steps)
app.get("/visit")(shop.visit)
