"""The protocol of the control socket, shared by the blocking and the asyncio client; not a public API.

`stream` frames requests and responses without any I/O. The steps above it are coroutines that wait only
through a `Driver`. The blocking driver never suspends them, so they need no event loop.
"""
