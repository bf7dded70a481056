"""Certificate directories and TLS contexts."""
