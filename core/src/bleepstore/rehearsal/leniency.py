"""Whether a server for tests accepts the keys, clocks and names that tests invent (``server.lenient``)."""

from __future__ import annotations

from dataclasses import dataclass

from bleepstore.admin_calls import AdminError, Call, Json


@dataclass(slots=True)
class Leniency:
    """It is in ``Services.shared`` only if the server was started with ``server.lenient``."""

    is_on: bool = True


async def set_leniency(call: Call) -> Json:
    leniency, lenient = call.services.shared.get(Leniency), call.content["lenient"]
    if leniency is None:
        raise AdminError("NotImplemented", "This server was not started with server.lenient.")
    if not isinstance(lenient, bool):
        raise AdminError("InvalidArgument", "lenient must be true or false.")
    leniency.is_on = lenient
    return {"lenient": lenient}
