"""The announcer service: a BitTorrent tracker that forwards announces to upstream trackers."""
