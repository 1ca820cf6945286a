"""Accepts connections, parses their requests, and limits their number, time and memory.

``uvicorn_server`` listens, ``protocol`` serves one connection, and ``cycle`` one request and its reply.
``server_state`` has what all connections share.
"""
