"""Issues certificates and passwords, and follows the Secrets that resources refer to."""
