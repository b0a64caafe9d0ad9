import shop
from flask import Flask, request
from sqlalchemy.orm import scoped_session

from assent import UNVERIFIED, Call
from assent.flask import Handlers

app = Flask(__name__)
session = scoped_session(shop.Sessions)
handlers = Handlers(verifier=UNVERIFIED, barrier=shop.barrier, session=session)
app.before_request(lambda: shop.use_tenant(session, request.view_args.get("tenant", "public")))
app.teardown_appcontext(lambda _: session.remove())
app.get("/visit")(shop.visit)


@app.route("/<tenant>/book")
@handlers.handler
def book(move: shop.Move, call: Call) -> None:
    shop.book(session, move, call)
