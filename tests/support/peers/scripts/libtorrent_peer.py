"""`libtorrent_peer.py TORRENT DIRECTORY PORT [TRACKER]` seeds or downloads a torrent until it is killed.

It listens on loopback, and finds peers only through the tracker. Debian's Python runs it, because libtorrent has no
wheels for ours.
"""

import signal
import sys

import libtorrent

torrent, directory, port, *trackers = sys.argv[1:]
session = libtorrent.session(
    {
        "listen_interfaces": f"127.0.0.1:{port}",
        "enable_dht": False,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        "allow_multiple_connections_per_ip": True,
        "min_announce_interval": 1,
        # libtorrent reuses connection IDs across trackers with the same address, and then stalls.
        "udp_tracker_token_expiry": 1,
        "tracker_completion_timeout": 6,
        "tracker_receive_timeout": 3,
        "alert_mask": 0,
    }
)
params = libtorrent.add_torrent_params()
params.ti = libtorrent.torrent_info(torrent)
params.save_path = directory
params.trackers = trackers
handle = session.add_torrent(params)
if trackers:
    handle.replace_trackers([{"url": tracker} for tracker in trackers])
signal.pause()
