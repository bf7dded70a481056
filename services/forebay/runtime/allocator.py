"""Tunes the C library's allocator for processes that move large batches."""

LARGEST_BATCH_BYTES = 8 << 20


def reuse_large_buffers() -> None:
    """Make glibc keep large freed buffers for reuse, so that each new message batch causes no page faults.

    This allocates and frees one block of `LARGEST_BATCH_BYTES`. glibc then raises its mmap and trim thresholds to fit
    that block, unless the user has set them; see mallopt(3). From then on, it keeps up to twice that size of freed
    memory per heap.

    The block is never written, so it uses no physical memory. Other allocators are not affected.
    """
    bytes(LARGEST_BATCH_BYTES)
