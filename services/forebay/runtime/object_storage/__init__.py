"""Access to S3, Azure and Google Cloud Storage through obstore. A metadata service is asked only by choice."""
