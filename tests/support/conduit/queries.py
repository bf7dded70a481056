"""Runs a query through a ConduitNode."""


async def run_query(server, uri, deadline=20.0):
    """Return the replies, and the peers that did not answer."""
    async with server.client() as client:
        responses = [response async for response in client.query(uri, b"?", deadline=deadline)]
    replies = [(reply.uri, reply.payload) for response in responses for reply in response.replies]
    return sorted(replies), list(responses[-1].unanswered)
