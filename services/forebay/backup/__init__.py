"""Online backup and verified restore of a service's data directory."""
