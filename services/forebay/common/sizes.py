"""Units of size, in bytes."""

KIBIBYTE = 1024
MEBIBYTE = 1024**2
GIBIBYTE = 1024**3
