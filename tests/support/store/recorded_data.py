"""Unpacks the recorded data of queues."""

import tarfile

from support.common.archives import extract_all
from support.common.environment import DATA


def extract(name, directory):
    with tarfile.open(DATA / name) as archive:
        extract_all(archive, directory)
