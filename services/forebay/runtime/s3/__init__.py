"""Access to S3 through obstore. Credentials are always explicit, so nothing asks a cloud's metadata service."""
