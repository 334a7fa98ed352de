"""Sends concurrent Acquire, Renew and Release calls over one SessionService stream.

A Multiplexer chooses between a session and a unary call. A Session owns one stream's lifetime, and its
CallTable the calls on it. Subclasses add asyncio or threads. Retries and failover stay in Rpc.
"""
