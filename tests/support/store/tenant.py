"""Adds a virtual host with limits and a user to a Store under test."""

SHOP = ("shop", "shop")


async def add_shop(server, **limits):
    server.spec["virtualHosts"] = [{"name": "shop", "limits": limits}]
    server.user(*SHOP, permissions=[{"virtualHost": "shop", "write": ".*", "read": ".*"}])
    await server.applied()
