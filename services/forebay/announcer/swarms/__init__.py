"""In-memory swarms: the peers of each torrent, both local and learned from upstream trackers. No I/O."""
