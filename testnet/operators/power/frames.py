"""Reads the frames of a vote journal without Synod's code. ledger/log/src/layout.rs defines the format."""

import struct
import zlib
from pathlib import Path
from typing import NamedTuple

FRAMES_START = 8192
FRAME_HEADER_BYTES = 104
SECTOR_BYTES = 512


class Frame(NamedTuple):
    """One write to the journal, identified by its contents."""

    number: int
    checksum: int


def read_frames(journal: Path) -> set[Frame]:
    frames = set()
    for path in journal.glob("*"):
        segment = path.read_bytes()
        if not segment.startswith(b"SYNODSEG"):
            continue
        salt = segment[24:40]
        offset = FRAMES_START
        # A reused segment ends with stale frames, which have another salt.
        while segment.startswith(b"SYNF", offset) and segment.startswith(salt, offset + 16):
            length, number = struct.unpack_from(">IQ", segment, offset + 4)
            end = offset + FRAME_HEADER_BYTES + length
            frames.add(Frame(number, zlib.crc32(segment[offset:end])))
            offset = end + -end % SECTOR_BYTES
    return frames
