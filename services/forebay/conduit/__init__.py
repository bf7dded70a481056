"""The conduit service: reliable publish/subscribe over UDP unicast and multicast, for lossy networks."""
