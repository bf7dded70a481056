"""Code that may run in any program, including those of users. Importing it needs only the client's dependencies.

The exception is `object_storage`, which the Spark jobs share with the services.
"""
