"""Access to S3, Azure Blob Storage and Google Cloud Storage through the obstore library.

Credentials are requested from a cloud's metadata service only if the user has explicitly configured that.
"""
