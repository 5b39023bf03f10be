"""Keeps the balance of each account in a state store and publishes every change."""

from quixstreams import Application


def add_payment(payment, state):
    balance = state.get("balance", 0) + payment["cents"]
    state.set("balance", balance)
    return {"balance": balance}


def create_app(servers, bank, state_dir, guarantee="exactly-once"):
    app = Application(
        broker_address=servers,
        consumer_group=f"{bank}.balances",
        auto_offset_reset="earliest",
        processing_guarantee=guarantee,
        state_dir=state_dir,
    )
    payments, balances = app.topic(f"{bank}.payments"), app.topic(f"{bank}.balances")
    app.dataframe(payments).apply(add_payment, stateful=True).to_topic(balances)
    return app
