"""The memory of a running process, as root or a dump of the machine would see it."""

import contextlib
import mmap
import os
import pathlib
import re
import unittest

from harness import UNABLE

KEY_BYTES = 32


class Memory:
    def __init__(self, process):
        self.folder = pathlib.Path("/proc", str(process.popen.pid))

    def locked_keys(self):
        """Each is at the start of a page of its own, which is left out of dumps (`crypto::LockedKey`)."""
        pages = (
            content[at : at + mmap.PAGESIZE]
            for _, content in self.contents(flag="dd")
            for at in range(0, len(content), mmap.PAGESIZE)
        )
        return {page[:KEY_BYTES] for page in pages if any(page[:KEY_BYTES]) and not any(page[KEY_BYTES:])}

    def find(self, secrets):
        """Each that is there with its address and what stands around it, which tell whose it is."""
        return {
            secret: (hex(address + at), content[max(at - 64, 0) : at + 128])
            for address, content in self.contents()
            for secret in secrets
            if (at := content.find(secret)) >= 0
        }

    def contents(self, flag="wr"):
        """Of its own writable mappings that have this among their `VmFlags` (proc_pid_smaps(5))."""
        try:
            memory = open(self.folder / "mem", "rb", buffering=0)
        except PermissionError:
            raise unittest.SkipTest(f"{UNABLE} read the memory of a process: not root") from None
        mappings = re.findall(r"^(\w+)-(\w+) (\S+).*?^VmFlags:(.*?)$", (self.folder / "smaps").read_text(), re.M | re.S)
        with memory, open(self.folder / "pagemap", "rb", buffering=0) as pagemap:
            for begin, end, rights, flags in mappings:
                if rights == "rw-p" and flag in flags.split():
                    for address, length in used(pagemap, int(begin, 16), int(end, 16)):
                        # Where it was unmapped meanwhile.
                        with contextlib.suppress(OSError):
                            yield address, os.pread(memory.fileno(), length, address)


def used(pagemap, begin, end):
    """Address and length of what is present or swapped: an allocator sets gigabytes aside.

    These are the highest two of a page's 64 bits in proc_pid_pagemap(5).
    """
    entries = os.pread(pagemap.fileno(), (end - begin) // mmap.PAGESIZE * 8, begin // mmap.PAGESIZE * 8)
    for pages in re.finditer(rb"[\x40-\xff]+", entries[7::8]):
        yield begin + pages.start() * mmap.PAGESIZE, len(pages[0]) * mmap.PAGESIZE
